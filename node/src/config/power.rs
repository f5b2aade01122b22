//! The settings for a shutdown of the cluster, and for a UPS.

use holm_model::shutdown::{LIMIT_S_MAX, LIMIT_S_MIN};
use serde::{Deserialize, Serialize};

use super::error::Error;
use crate::ups::Address;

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
    /// Makes the UPS switch its outlets off, and on again when it has power. It runs just before the host is powered off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cycle_command: Vec<String>,
}

fn default_timeout_s() -> u32 {
    120
}

impl UpsConfig {
    pub(super) fn check(&self) -> Result<(), Error> {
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

/// An error quotes its line and its value. Those of the section `[ups]` can hold a password, which must not reach the journal.
pub(super) fn without_password(text: &str, error: toml::de::Error) -> toml::de::Error {
    let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
    let is_header = |line: &&str| line.starts_with('[') && !line.contains(',');
    if before.lines().map(str::trim).rfind(is_header).is_none_or(|header| !header.starts_with("[ups]")) {
        return error;
    }
    let cause = match error.message().split_once(", expected") {
        Some((found, expected)) if found.contains('"') => format!("expected{expected}"),
        _ => error.message().to_owned(),
    };
    serde::de::Error::custom(format!("line {}: {cause}", before.matches('\n').count() + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_in_the_ups_section_does_not_quote_the_password() {
        for line in [
            "cycle_command = 'upscmd -p sesame'",
            "cycle-command = ['sesame']",
            "cycle_command = ['-p' 'sesame']",
        ] {
            let text = format!("[ups]\nname = 'ups'\n{line}\n");
            let error = toml::from_str::<std::collections::BTreeMap<String, UpsConfig>>(&text).unwrap_err();
            let message = without_password(&text, error).to_string();
            assert!(message.starts_with("line 3: ") && !message.contains("sesame"), "{message}");
        }
    }
}
