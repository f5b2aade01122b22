//! Reads the output of `apt-get --simulate`.

use serde::{Deserialize, Serialize};

use crate::error::Error;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub name: String,
    pub from: Option<String>,
    pub to: String,
    /// The sources that offer it, such as `Debian:13.1/stable, Debian-Security:13/stable-security`.
    pub(super) origins: String,
}

impl Change {
    pub fn is_security(&self) -> bool {
        self.origins.to_ascii_lowercase().contains("security")
    }

    /// Whether it belongs to another release of the distribution. A private mirror may not say so, but `base-files` reveals it.
    pub(super) fn leaves_release(&self, release: &str) -> bool {
        let is_other = |origin: &str| {
            origin.split_once(':').is_some_and(|(label, version)| {
                let is_same =
                    version.strip_prefix(release).is_some_and(|rest| rest.starts_with(['.', '/', '-']));
                let is_known = version.starts_with(|c: char| c.is_ascii_digit())
                    || ["testing", "unstable"].contains(&version);
                ["Debian", "Debian-Security", "Ubuntu"].contains(&label) && is_known && !is_same
            })
        };
        let major = |version: &str| String::from_iter(version.chars().take_while(char::is_ascii_digit));
        self.origins.split(", ").all(is_other)
            || self.name == "base-files"
                && self.from.as_ref().is_some_and(|from| major(from) != major(&self.to))
    }

    /// The argument that selects this version.
    pub(super) fn selector(&self) -> String {
        format!("{}={}", self.name, self.to)
    }
}

pub fn parse(output: &str) -> Result<Vec<Change>, Error> {
    let lines = output.lines().filter_map(|line| line.strip_prefix("Inst "));
    let unknown =
        |line| Error::Program { program: "apt-get".into(), cause: format!("unknown output `{line}`") };
    lines.map(|line| change(line).ok_or_else(|| unknown(line))).collect()
}

/// The updates whose dependencies cannot be met. apt prints only their names.
pub fn kept_back(output: &str) -> impl Iterator<Item = &str> {
    let lines = output
        .lines()
        .skip_while(|line| !line.ends_with("kept back:"))
        .skip(1)
        .take_while(|line| line.starts_with(' '));
    lines.flat_map(str::split_whitespace)
}

/// The form is `NAME [FROM] (TO ORIGINS [ARCHITECTURE])`.
fn change(line: &str) -> Option<Change> {
    let (old, new) = line.split_once(" (")?;
    let (name, from) =
        old.split_once(" [").map_or((old, None), |(name, from)| (name, from.strip_suffix(']')));
    let (to, rest) = new.split_once(' ')?;
    let origins = rest.split_once('[')?.0.trim();
    Some(Change { name: name.into(), from: from.map(Into::into), to: to.into(), origins: origins.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origins_show_security_updates_and_other_releases() {
        for (release, line, is_security, leaves) in [
            (
                "12",
                "libc6 [2.36-9] (2.36-9+deb12u7 Debian:12.6/stable, Debian-Security:12/stable-security [amd64]) []",
                true,
                false,
            ),
            ("13", "sudo [1] (2 Debian-Security:trixie-security [amd64])", true, false),
            ("13", "sudo [1] (2 Debian:unstable [amd64])", false, true),
            ("12", "tzdata [1] (2 Debian:12-updates/oldstable-updates [all])", false, false),
            ("12", "qemu (1:10 Debian Backports:oldstable-backports [amd64])", false, false),
            ("12", "libc6 [2.36-9] (2.41-12 Debian:13.1/stable [amd64]) [libc-bin:amd64 ]", false, true),
            ("12", "base-files [12.4+deb12u5] (13.8 mirror.example [amd64])", false, true),
            (
                "24.04",
                "sudo [1] (2 Ubuntu:24.04/noble-updates, Ubuntu:24.04/noble-security [amd64])",
                true,
                false,
            ),
            ("24.04", "sudo [1] (2 Ubuntu:24.10/oracular [amd64])", false, true),
        ] {
            let change = change(line).unwrap();
            assert_eq!(
                (change.is_security(), change.leaves_release(release)),
                (is_security, leaves),
                "{line}"
            );
        }
    }
}
