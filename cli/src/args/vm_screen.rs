//! `holm vm screen`, `screenshot` and `insert` as typed.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use clap::Args;

use super::ui::Ui;
use super::value::BoundedWait;
use crate::error::Error;

const VNC_PORT: &str = "5900";

#[derive(Debug, Args)]
pub struct Screen {
    /// The name or id of the VM.
    #[arg(required_unless_present = "listen")]
    vm: Option<String>,
    /// Serve your own VNC viewers on this port or loopback address instead, without a password [default: 127.0.0.1:5900].
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = VNC_PORT)]
    #[arg(conflicts_with_all = ["port", "no_browser", "link"])]
    listen: Option<String>,
    #[command(flatten)]
    pub page: Ui,
}

impl Screen {
    /// The VM and the address for viewers. In `--listen till`, clap takes the VM for the option's value.
    pub fn target(&self) -> Result<(&str, Option<SocketAddr>), Error> {
        let hint = "for example, run `holm vm screen VM --listen 5901`";
        let (vm, address) = match (self.vm.as_deref(), self.listen.as_deref()) {
            (Some(vm), address) => (vm, address),
            (None, Some(vm)) if !vm.contains(':') && loopback(vm).is_err() => (vm, Some(VNC_PORT)),
            (None, _) => return Err(Error::usage("the name of the VM is missing", hint)),
        };
        let address = address.map(loopback).transpose();
        Ok((vm, address.map_err(|why| Error::usage(format!("--listen {why}"), hint))?))
    }
}

#[derive(Debug, Args)]
pub struct Screenshot {
    /// The name or id of the VM.
    pub vm: String,
    /// The PNG file to create or replace. Use `-` for standard output.
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
}

#[derive(Debug, Args)]
pub struct Insert {
    /// The name or id of the VM.
    pub vm: String,
    /// A file, a URL or an imported image. A file or a URL is imported first.
    #[arg(value_name = "ISO")]
    pub image: String,
    /// The CD drive.
    #[arg(long, value_name = "1|2", default_value = "1", value_parser = drive)]
    pub drive: u8,
    #[command(flatten)]
    pub wait: BoundedWait,
}

pub fn drive(text: &str) -> Result<u8, &'static str> {
    text.parse().ok().filter(|number| matches!(number, 1 | 2)).ok_or("must be 1 or 2")
}

fn loopback(text: &str) -> Result<SocketAddr, &'static str> {
    let address = match text.strip_prefix("localhost:").unwrap_or(text).parse::<u16>() {
        Ok(port) => SocketAddr::from((Ipv4Addr::LOCALHOST, port)),
        Err(_) => text.parse().map_err(|_| "must be a port, or an address such as 127.0.0.1:5900")?,
    };
    if !address.ip().is_loopback() {
        return Err(
            "must be a loopback address, because viewers need no password. Run this command on the viewer's machine",
        );
    }
    Ok(address)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::args::{Cli, Noun, vm};

    #[test]
    fn vm_can_follow_listen() {
        for (line, port) in [
            ("--listen till", Some(5900)),
            ("till --listen", Some(5900)),
            ("--listen 1 till", Some(1)),
            ("--listen", None),
            ("--listen 1", None),
            ("till --listen 0.0.0.0:1", None),
        ] {
            let cli = Cli::try_parse_from(format!("holm vm screen {line}").split(' ')).unwrap();
            let Noun::Vm(vm::Verb::Screen(typed)) = cli.noun else { panic!("{line}") };
            let found = typed.target().ok().map(|(name, address)| (name, address.unwrap().port()));
            assert_eq!(found, port.map(|port| ("till", port)), "{line}");
        }
    }

    #[test]
    fn viewers_are_served_only_on_loopback() {
        for (typed, expected) in [
            ("5901", Some("127.0.0.1:5901")),
            ("localhost:0", Some("127.0.0.1:0")),
            ("[::1]:5900", Some("[::1]:5900")),
            ("0.0.0.0:5900", None),
            ("[::]:5900", None),
            ("192.0.2.1:5900", None),
            ("65536", None),
        ] {
            assert_eq!(loopback(typed).ok().map(|it| it.to_string()).as_deref(), expected, "{typed}");
        }
    }
}
