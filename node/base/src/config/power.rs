//! The settings for a shutdown of the cluster, and for a UPS.

use std::path::Path;

use holm_model::power::CycleCommand;
use holm_model::shutdown::{LIMIT_S_MAX, LIMIT_S_MIN};
use serde::{Deserialize, Serialize};

use super::error::Error;
use crate::host::ups::command::InstantCommand;
use crate::host::ups::{Address, Login};

/// Whether and how a shutdown of the cluster may power this host off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ShutdownConfig {
    pub enabled: bool,
    /// The program and its arguments. No shell is involved.
    pub command: Vec<String>,
}

impl Default for ShutdownConfig {
    fn default() -> Self {
        Self { enabled: false, command: vec!["systemctl".to_owned(), "poweroff".to_owned()] }
    }
}

impl ShutdownConfig {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn check(&self) -> Result<(), Error> {
        if self.command.first().is_none_or(String::is_empty) {
            let message = r#"names no program. Use a list such as ["systemctl", "poweroff"]"#.to_owned();
            return Err(Error::Invalid { field: "shutdown.command", message });
        }
        Ok(())
    }
}

/// The UPS that powers this host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UpsConfig {
    /// The UPS in Network UPS Tools, such as `ups@10.0.0.1`.
    pub name: String,
    /// The time limit of a shutdown for a low battery.
    #[serde(default = "default_timeout_s")]
    pub timeout_s: u32,
    /// The time on battery after which the shutdown begins, even if the battery is not low.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_battery_s: Option<u32>,
    /// Makes the UPS switch its outlets off, and on again when it has power. It runs when the guests are off.
    #[serde(default, deserialize_with = "list_or_string", skip_serializing_if = "Vec::is_empty")]
    pub cycle_command: Vec<String>,
    /// A user of the UPS's server. The owner of a UPS waits for the hosts that are logged in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
}

/// A command in one string must not stop the daemon. `holm check` reports it.
fn list_or_string<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "expected a list of strings")]
    enum Written {
        List(Vec<String>),
        Text(String),
    }
    Ok(match Written::deserialize(deserializer)? {
        Written::List(words) => words,
        Written::Text(text) => vec![text],
    })
}

fn default_timeout_s() -> u32 {
    120
}

impl UpsConfig {
    pub fn login(&self) -> Option<Login> {
        Some(Login { username: self.username.clone()?, password: self.password.clone()? })
    }

    pub fn examine_cycle_command(&self) -> Option<CycleCommand> {
        if InstantCommand::parse(&self.cycle_command).is_some() {
            return Some(CycleCommand::Ready);
        }
        let (program, path) = (self.cycle_command.first()?, std::env::var_os("PATH").unwrap_or_default());
        let exists = match program.contains('/') {
            true => Path::new(program).is_file(),
            false => std::env::split_paths(&path).any(|dir| dir.join(program).is_file()),
        };
        Some(match (exists, program.contains(char::is_whitespace)) {
            (true, _) => CycleCommand::Ready,
            (false, true) => CycleCommand::OneString,
            (false, false) => CycleCommand::NoProgram,
        })
    }

    pub(super) fn check(&self) -> Result<(), Error> {
        let wants_login = self.username.is_some() || self.password.is_some();
        for (field, value) in [("ups.username", &self.username), ("ups.password", &self.password)] {
            if wants_login && value.as_ref().is_none_or(|it| it.is_empty() || it.contains(char::is_control)) {
                let message =
                    "must be one line of text. A login needs both a username and a password".to_owned();
                return Err(Error::Invalid { field, message });
            }
        }
        if Address::parse(&self.name).is_none() {
            let message =
                format!("is {:?}. Use the form UPS@HOST or UPS@HOST:PORT, as for `upsc`", self.name);
            return Err(Error::Invalid { field: "ups.name", message });
        }
        if !(LIMIT_S_MIN..=LIMIT_S_MAX).contains(&self.timeout_s) {
            let message =
                format!("is {}, but must be between {LIMIT_S_MIN} and {LIMIT_S_MAX}", self.timeout_s);
            return Err(Error::Invalid { field: "ups.timeout_s", message });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_in_one_string_is_reported_but_not_refused() {
        for command in ["'upscmd -p sesame'", "['upscmd -p sesame']"] {
            let text =
                format!("name = 'ups'\nusername = 'holm'\npassword = 'sesame'\ncycle_command = {command}");
            let ups: UpsConfig = toml::from_str(&text).unwrap();
            assert_eq!(
                (ups.check().is_ok(), ups.examine_cycle_command()),
                (true, Some(CycleCommand::OneString))
            );
        }
    }
}
