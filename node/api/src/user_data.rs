//! Checks user data for a guest's cloud-init: repairs a text whose meaning is clear, and refuses one that cloud-init
//! would silently ignore. Pure, so that the command line and REST say the same.
//!
//! <https://docs.cloud-init.io/en/latest/explanation/format/index.html>

mod accounts;

use std::fmt;

use serde::de::IgnoredAny;
use serde_yaml_ng::Value;

pub use self::accounts::{NO_DEFAULT_USER, omits_default_user, password_doubt, password_obstacle};
use crate::ssh_key;

/// Largest user data of a VM.
pub const MAX_BYTES: usize = 64 * 1024;

/// Accepted beginnings of the first line; cloud-init ignores the letter case.
const BEGINNINGS: [&str; 7] = [
    CLOUD_CONFIG,
    "#!",
    "#include",
    "#cloud-boothook",
    "#cloud-config-archive",
    "#cloud-config-jsonp",
    "#part-handler",
];
const CLOUD_CONFIG: &str = "#cloud-config";
const JINJA: &str = "## template: jinja";
/// A message of several parts must name its format within this many bytes.
const MIME_WITHIN: usize = 4096;

/// Top-level keys of a cloud-config that cloud-init 25 knows. `network` is not one: it has a file of its own.
const KEYS: &[&str] = &[
    "allow_public_ssh_keys",
    "ansible",
    "apk_repos",
    "apt",
    "apt_pipelining",
    "apt_reboot_if_required",
    "apt_update",
    "apt_upgrade",
    "authkey_hash",
    "autoinstall",
    "bootcmd",
    "byobu_by_default",
    "ca-certs",
    "ca_certs",
    "chef",
    "chpasswd",
    "cloud_config_modules",
    "cloud_final_modules",
    "cloud_init_modules",
    "create_hostname_file",
    "device_aliases",
    "disable_ec2_metadata",
    "disable_root",
    "disable_root_opts",
    "disk_setup",
    "drivers",
    "fan",
    "final_message",
    "fqdn",
    "fs_setup",
    "groups",
    "growpart",
    "grub-dpkg",
    "grub_dpkg",
    "hostname",
    "keyboard",
    "landscape",
    "launch-index",
    "locale",
    "locale_configfile",
    "lxd",
    "manage_etc_hosts",
    "manage_resolv_conf",
    "mcollective",
    "merge_how",
    "merge_type",
    "migrate",
    "mount_default_fields",
    "mounts",
    "no_ssh_fingerprints",
    "ntp",
    "output",
    "package_reboot_if_required",
    "package_update",
    "package_upgrade",
    "packages",
    "password",
    "phone_home",
    "power_state",
    "prefer_fqdn_over_hostname",
    "preserve_hostname",
    "puppet",
    "random_seed",
    "reporting",
    "resize_rootfs",
    "resolv_conf",
    "rh_subscription",
    "rpi",
    "rsyslog",
    "runcmd",
    "salt_minion",
    "snap",
    "spacewalk",
    "ssh",
    "ssh_authorized_keys",
    "ssh_deletekeys",
    "ssh_fp_console_blacklist",
    "ssh_genkeytypes",
    "ssh_import_id",
    "ssh_key_console_blacklist",
    "ssh_keys",
    "ssh_publish_hostkeys",
    "ssh_pwauth",
    "ssh_quiet_keygen",
    "swap",
    "system_info",
    "timezone",
    "ubuntu_advantage",
    "ubuntu_pro",
    "updates",
    "user",
    "users",
    "vendor_data",
    "vendor_data2",
    "version",
    "wireguard",
    "write_files",
    "yum_repo_dir",
    "yum_repos",
    "zypper",
];

/// User data that cloud-init accepts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserData {
    pub text: String,
    /// Probable mistakes in user data that is used all the same.
    pub warnings: Vec<String>,
}

/// Why user data is refused, and what to write instead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    TooLarge { bytes: usize },
    Utf16,
    NotUtf8 { line: usize },
    Gzip,
    Base64,
    SpaceAfterHash,
    NoMimeVersion,
    UnknownBeginning { first_line: String },
    Tab { line: usize },
    Yaml { line: Option<usize>, why: String },
    NotAMapping,
    PrivateKey,
    AuthorizesPrivateKey,
}

impl std::error::Error for Refusal {}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLarge { bytes } => write!(
                f,
                "has {bytes} bytes, but at most {MAX_BYTES} are allowed. Use `#include URL` to download \
                 the rest in the guest"
            ),
            Self::Utf16 => {
                write!(f, "is encoded as UTF-16, which Windows calls Unicode. Save the file as UTF-8")
            }
            Self::NotUtf8 { line } => write!(f, "line {line} is not valid UTF-8. Save the file as UTF-8"),
            Self::Gzip => write!(f, "is compressed with gzip. Decompress it first with `gunzip`"),
            Self::Base64 => write!(f, "is encoded in base64. Provide the decoded text"),
            Self::SpaceAfterHash => {
                write!(
                    f,
                    "cloud-init requires `{CLOUD_CONFIG}` as the first line, without a space after the #"
                )
            }
            Self::NoMimeVersion => {
                write!(f, "is a multipart message without the line `MIME-Version: 1.0`. Add that line")
            }
            Self::UnknownBeginning { first_line } => write!(
                f,
                "cloud-init does not accept user data that begins with {first_line:?}. Begin with the line \
                 `{CLOUD_CONFIG}` for YAML, or with `#!/bin/sh` for a script"
            ),
            Self::Tab { line } => {
                write!(f, "line {line} is indented with a tab, which YAML does not allow. Use spaces")
            }
            Self::Yaml { line: Some(line), why } => write!(f, "line {line} is not valid YAML: {why}"),
            Self::Yaml { line: None, why } => write!(f, "is not valid YAML: {why}"),
            Self::PrivateKey => {
                write!(f, "is a private key, not user data. Pass the public key with --ssh-key")
            }
            Self::AuthorizesPrivateKey => {
                write!(
                    f,
                    "has a private key in `ssh_authorized_keys`. Use the line from the file that ends in \
                     .pub"
                )
            }
            Self::NotAMapping => {
                write!(f, "has no keys under `{CLOUD_CONFIG}`. Add lines such as `packages: [htop]`")
            }
        }
    }
}

/// Reads a file of user data.
///
/// # Errors
/// Says what the file is instead, or what is wrong in which line.
pub fn read(bytes: &[u8]) -> Result<UserData, Refusal> {
    match bytes {
        [0x1f, 0x8b, ..] => return Err(Refusal::Gzip),
        // UTF-16 with or without its byte order mark: no text has a NUL as one of its first two characters.
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, _, ..] | [_, 0, ..] => return Err(Refusal::Utf16),
        _ => {}
    }
    match std::str::from_utf8(bytes) {
        // Not a part of `check`, which also gets the user data of restored and moved VMs.
        Ok(text) => check(text).and_then(|data| match accounts::authorizes_private_key(&data.text) {
            true => Err(Refusal::AuthorizesPrivateKey),
            false => Ok(data),
        }),
        Err(error) => Err(Refusal::NotUtf8 { line: line_at(bytes, error.valid_up_to()) }),
    }
}

fn line_at(bytes: &[u8], at: usize) -> usize {
    bytes[..at].iter().filter(|byte| **byte == b'\n').count() + 1
}

/// Checks a text, and repairs its line ends and byte order mark. An empty text is accepted: it means no user data.
///
/// # Errors
/// Names the line, and what to write instead.
pub fn check(text: &str) -> Result<UserData, Refusal> {
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");
    if text.len() > MAX_BYTES {
        return Err(Refusal::TooLarge { bytes: text.len() });
    }
    let mut warnings = match kind(&text)? {
        Kind::CloudConfig => check_cloud_config(&text)?,
        Kind::Other => Vec::new(),
    };
    warnings.extend(omits_default_user(&text).then(|| NO_DEFAULT_USER.to_owned()));
    Ok(UserData { text, warnings })
}

enum Kind {
    CloudConfig,
    /// Other formats that cloud-init accepts, and templates, which are YAML only once they are filled in.
    Other,
}

fn kind(text: &str) -> Result<Kind, Refusal> {
    let lower = text.trim_start().to_lowercase();
    let mime: String = lower.chars().take(MIME_WITHIN).collect();
    if lower.is_empty() || mime.contains("mime-version:") || lower.starts_with(JINJA) {
        return Ok(Kind::Other);
    }
    let first = lower.lines().next().unwrap_or_default().trim_end();
    if first == CLOUD_CONFIG {
        return Ok(Kind::CloudConfig);
    }
    if BEGINNINGS.iter().any(|known| first.starts_with(known)) {
        return Ok(Kind::Other);
    }
    Err(match first {
        _ if ssh_key::is_private(text) && (first.starts_with("----") || first.starts_with("putty-")) => {
            Refusal::PrivateKey
        }
        _ if first.starts_with('#') && first.trim_start_matches(['#', ' ']) == "cloud-config" => {
            Refusal::SpaceAfterHash
        }
        _ if first.starts_with("content-type:") => Refusal::NoMimeVersion,
        // "#cloud-" and "#!" in base64.
        _ if ["I2Nsb3Vk", "IyE"].iter().any(|encoded| text.trim_start().starts_with(encoded)) => {
            Refusal::Base64
        }
        _ => {
            let first_line = text.trim_start().lines().next().unwrap_or_default();
            Refusal::UnknownBeginning { first_line: first_line.chars().take(40).collect() }
        }
    })
}

/// Refuses what is not YAML, and names keys that cloud-init would pass over.
fn check_cloud_config(text: &str) -> Result<Vec<String>, Refusal> {
    // Checks the syntax alone: cloud-init takes the last value of a duplicate key.
    if let Err(error) = serde_yaml_ng::from_str::<IgnoredAny>(text) {
        return Err(not_yaml(text, &error));
    }
    let config = match serde_yaml_ng::from_str::<Value>(text) {
        Ok(Value::Mapping(config)) => config,
        Ok(Value::Null) => return Ok(Vec::new()),
        Ok(_) => return Err(Refusal::NotAMapping),
        Err(error) => {
            return Ok(vec![format!("cloud-init uses only the last value of a duplicate key: {error}")]);
        }
    };
    let unknown = config.keys().filter_map(Value::as_str).filter(|key| !KEYS.contains(key) && *key != "<<");
    Ok(unknown.map(|key| format!("cloud-init ignores the unknown key `{key}`")).collect())
}

fn not_yaml(text: &str, error: &serde_yaml_ng::Error) -> Refusal {
    let line = error.location().map(|location| location.line());
    let is_indented_with_tab =
        |line: &str| line[..line.len() - line.trim_start_matches([' ', '\t']).len()].contains('\t');
    // The parser stops at the tab, or at the line after it.
    let before = text.lines().take(line.unwrap_or(usize::MAX));
    match before.enumerate().filter(|(_, line)| is_indented_with_tab(line)).last() {
        Some((number, _)) => Refusal::Tab { line: number + 1 },
        None => Refusal::Yaml { line, why: error.to_string() },
    }
}
