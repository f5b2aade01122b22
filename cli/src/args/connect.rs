//! `holm vm ssh`, `port-forward` and `tunnel` as typed: ways into a guest that go through any node's API.

use std::net::IpAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::Args;

use super::value::duration;

#[derive(Debug, Args)]
pub struct Ssh {
    /// The name or id of the VM.
    pub vm: String,
    /// The user to log in as [default: the image's `os_admin_user` property].
    #[arg(short, long, value_name = "NAME")]
    pub user: Option<String>,
    /// The private key to log in with [default: the keys that ssh normally uses].
    #[arg(short, long, value_name = "FILE")]
    pub identity: Option<PathBuf>,
    /// The port of the guest's SSH server.
    #[arg(short, long, default_value_t = 22, value_parser = super::value::between(1, u16::MAX))]
    pub port: u16,
    /// How long to wait for a guest that is still booting.
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = "5m")]
    pub timeout: Duration,
    /// A command to run instead of a shell. `holm` exits with the command's exit code.
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<String>,
}

#[derive(Debug, Args)]
pub struct PortForward {
    /// The name or id of the VM.
    pub vm: String,
    /// The ports as LOCAL:GUEST, or one number for both. If LOCAL is 0, a free port is chosen.
    #[arg(required = true, value_name = "PORTS")]
    pub ports: Vec<Ports>,
    /// The local address to listen on. With an address other than loopback, other machines can connect too.
    #[arg(long, default_value = "127.0.0.1")]
    pub address: IpAddr,
    /// Let every user of this machine connect to a loopback address. Otherwise, only you and root can.
    #[arg(long)]
    pub any_user: bool,
}

#[derive(Debug, Args)]
pub struct Tunnel {
    /// The name or id of the VM.
    pub vm: String,
    /// A TCP port of the guest.
    #[arg(default_value_t = 22, value_parser = super::value::between(1, u16::MAX))]
    pub port: u16,
    /// How long to wait for a guest that is still booting.
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = "0s")]
    pub timeout: Duration,
}

/// A port of this machine and the one of the guest that it leads to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ports {
    pub local: u16,
    pub guest: u16,
}

impl FromStr for Ports {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (local, guest) = text.split_once(':').unwrap_or((text, text));
        let port = |text: &str| text.parse::<u16>().ok();
        match (port(local), port(guest)) {
            (Some(local), Some(guest @ 1..)) => Ok(Self { local, guest }),
            _ => Err(format!(
                "`{text}` is not in the form LOCAL:GUEST. Use ports up to 65535, for example 8080:80"
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_read_as_people_write_them() {
        let cases = [("8080:80", (8080, 80)), ("443", (443, 443)), ("0:22", (0, 22))];
        for (text, (local, guest)) in cases {
            assert_eq!(text.parse(), Ok(Ports { local, guest }), "{text}");
        }
        for text in ["", "0", "80:0", "80:65536", "a:80", "1:2:3", "80:"] {
            assert!(text.parse::<Ports>().expect_err(text).contains("8080:80"), "{text}");
        }
    }
}
