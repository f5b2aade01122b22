//! `holm vm screen`, `screenshot` and `insert` as typed.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use clap::Args;

use super::ui::Ui;
use super::value::BoundedWait;

#[derive(Debug, Args)]
pub struct Screen {
    /// The name or id of the VM.
    pub vm: String,
    /// Serve VNC viewers on this port or loopback address instead, without a password [default: 127.0.0.1:5900].
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "5900", value_parser = loopback)]
    #[arg(conflicts_with_all = ["port", "no_browser", "link"])]
    pub listen: Option<SocketAddr>,
    #[command(flatten)]
    pub page: Ui,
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
    use super::*;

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
