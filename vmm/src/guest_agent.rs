//! The protocol of `qemu-guest-agent`, which listens on a vsock port in the guest. Its replies are untrusted. Their size is limited, and
//! only numbers, addresses and short plain texts are taken from them.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use holm_model::port::Mac;
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// The guest's address. Each VM has its own vsock device, so all can have the same one.
pub const CID: u32 = 3;
pub const PORT: u32 = 1234;
/// A freeze first writes all cached data of the guest.
pub const FREEZE_PATIENCE: Duration = Duration::from_secs(30);
pub const REPLY_BYTES_MAX: usize = 128 << 10;
const INTERFACES_MAX: usize = 64;
const ADDRESSES_MAX: usize = 32;

/// A network interface, as the guest describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GuestInterface {
    pub name: String,
    pub mac: Option<Mac>,
    pub addresses: Vec<IpAddr>,
}

/// The socket on which Cloud Hypervisor accepts connections to the guest. Landlock lets the VMM write to its whole directory, so it
/// is not next to the sockets of the shim.
pub fn socket(run_dir: &Path) -> PathBuf {
    run_dir.join("agent/vsock")
}

/// The reply to a command.
#[derive(Deserialize)]
enum Reply<T> {
    #[serde(rename = "return")]
    Value(T),
    #[serde(rename = "error")]
    Error { desc: String },
}

/// Why a reply has no value.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplyError {
    #[error("the guest agent reports: {0}")]
    Refused(String),
    #[error("the reply of the guest agent is not valid")]
    Malformed,
}

pub fn parse<T: DeserializeOwned>(reply: &str) -> Result<T, ReplyError> {
    match serde_json::from_str(reply).map_err(|_| ReplyError::Malformed)? {
        Reply::Value(value) => Ok(value),
        Reply::Error { desc } => Err(ReplyError::Refused(plain(&desc, 200))),
    }
}

/// Reads the reply to `guest-network-get-interfaces`.
pub fn interfaces(reply: &str) -> Result<Vec<GuestInterface>, String> {
    #[derive(Deserialize)]
    #[serde(rename_all = "kebab-case")]
    struct Interface {
        name: String,
        hardware_address: Option<String>,
        #[serde(default)]
        ip_addresses: Vec<Address>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "kebab-case")]
    struct Address {
        ip_address: String,
    }
    let convert = |it: Interface| {
        // Windows appends the zone to a link-local address.
        let addresses =
            it.ip_addresses.iter().filter_map(|address| address.ip_address.split('%').next()?.parse().ok());
        GuestInterface {
            name: plain(&it.name, 64),
            mac: it.hardware_address.and_then(|mac| mac.parse().ok()),
            addresses: addresses.take(ADDRESSES_MAX).collect(),
        }
    };
    let reported: Vec<Interface> = parse(reply).map_err(|error| error.to_string())?;
    Ok(reported.into_iter().take(INTERFACES_MAX).map(convert).collect())
}

/// Replaces everything that could control a terminal.
fn plain(text: &str, length_max: usize) -> String {
    text.chars().take(length_max).map(|c| if c == ' ' || c.is_ascii_graphic() { c } else { '?' }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_addresses_and_plain_names_are_taken() {
        let reply = r#"{"return": [{"name": "eth0\u001b[2J", "hardware-address": "x", "statistics": {}, "ip-addresses":
            [{"ip-address": "10.0.0.2", "prefix": 24}, {"ip-address": "<b>"}, {"ip-address": "fe80::1%4"}]}]}"#;
        let addresses = vec!["10.0.0.2".parse().unwrap(), "fe80::1".parse().unwrap()];
        assert_eq!(
            interfaces(reply),
            Ok(vec![GuestInterface { name: "eth0?[2J".into(), mac: None, addresses }])
        );
    }

    #[test]
    fn other_replies_are_errors() {
        let error = r#"{"error": {"class": "GenericError", "desc": "no\nfreeze"}}"#;
        assert_eq!(parse::<u64>(error), Err(ReplyError::Refused("no?freeze".into())));
        for reply in ["", "{}", r#"{"return": -1}"#, r#"{"return": "1"}"#, &"[".repeat(100_000)] {
            assert_eq!(parse::<u64>(reply), Err(ReplyError::Malformed));
        }
    }
}
