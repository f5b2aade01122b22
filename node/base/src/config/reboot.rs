//! The settings for rolling reboots.

use holm_model::rolling_reboot::{ALLOWED, NEVER, NO_COMMAND};
use serde::{Deserialize, Serialize};

/// Whether and how `holm cluster reboot` may reboot this host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RebootConfig {
    pub enabled: bool,
    /// The program and its arguments. No shell is involved.
    pub command: Vec<String>,
    /// Whether `holm dev` started the daemon. The file cannot change this.
    #[serde(skip)]
    pub is_development: bool,
}

impl Default for RebootConfig {
    fn default() -> Self {
        Self {
            enabled: false,
            command: vec!["systemctl".to_owned(), "reboot".to_owned()],
            is_development: false,
        }
    }
}

impl RebootConfig {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// The command, if this host may be rebooted.
    pub fn allowed_command(&self) -> Option<&[String]> {
        (self.enabled && !self.is_development).then_some(&self.command)
    }

    /// The value that the node reports as its [capability](holm_model::rolling_reboot::CAPABILITY).
    pub fn capability(&self) -> Option<&'static str> {
        if self.is_development {
            return Some(NEVER);
        }
        let program = self.allowed_command()?.first()?;
        let path = std::env::var_os("PATH").unwrap_or_default();
        let exists = match program.contains('/') {
            true => std::path::Path::new(program).is_file(),
            false => std::env::split_paths(&path).any(|dir| dir.join(program).is_file()),
        };
        Some(if exists { ALLOWED } else { NO_COMMAND })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_enabled_node_outside_development_has_a_command() {
        for (text, is_development, capability, has_command) in [
            ("", false, None, false),
            ("command = ['sh']", false, None, false),
            ("enabled = true\ncommand = ['sh']", false, Some("allowed"), true),
            ("enabled = true\ncommand = ['/no/such/program']", false, Some("command-missing"), true),
            ("enabled = true\ncommand = ['sh']", true, Some("never"), false),
        ] {
            let config = RebootConfig { is_development, ..toml::from_str(text).unwrap() };
            assert_eq!(
                (config.capability(), config.allowed_command().is_some()),
                (capability, has_command),
                "{text}"
            );
        }
        assert!(toml::from_str::<RebootConfig>("is_development = false").is_err());
    }
}
