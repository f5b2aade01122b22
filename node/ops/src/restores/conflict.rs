//! The settings of a description that a new VM does not get.

use holm_api::settings::Setting;

use crate::{Failure, Result};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflict {
    pub setting: Setting,
    pub value: String,
    pub reason: String,
}

impl Conflict {
    pub(super) fn warning(&self, vm: &str) -> String {
        let instead = match self.setting {
            Setting::Flavor => ". The VM keeps its sizes",
            Setting::Node => ". The VM may run on any node",
            Setting::Failover => ". The VM is pinned",
            Setting::Copies => ". The VM is pinned, and has one copy",
            Setting::Mac | Setting::Address | Setting::Smbios => ". The VM gets a new one",
            _ => "",
        };
        let its = if matches!(self.setting, Setting::Node | Setting::Copies | Setting::Smbios) {
            "its "
        } else {
            ""
        };
        format!(
            "VM {vm} is restored without {its}{} ({}){instead}",
            self.setting.describe(&self.value),
            self.reason
        )
    }
}

/// Collects the conflicts of one VM.
pub struct Conflicts {
    /// A move must not change how the VM is placed or connected.
    pub is_strict: bool,
    pub found: Vec<Conflict>,
}

impl Conflicts {
    /// Records that the VM does not get `value`. Returns `cause` if the VM must have it.
    pub fn add(&mut self, setting: Setting, value: &str, cause: Failure) -> Result<()> {
        use Setting::{Address, ExtraAddress, Flavor, Mac, PublishedPort, Usb};
        if self.is_strict && !matches!(setting, Address | ExtraAddress | Flavor | Mac | PublishedPort | Usb) {
            return Err(cause);
        }
        // The user did not type the field.
        let field = format!("{}: ", cause.field.as_deref().unwrap_or_default());
        let reason = cause.detail.strip_prefix(&field).unwrap_or(&cause.detail).to_owned();
        self.found.push(Conflict { setting, value: value.to_owned(), reason });
        Ok(())
    }

    /// Returns those of `values` that pass `check`, and records the others.
    pub fn keep<'a>(
        &mut self,
        setting: Setting,
        values: impl IntoIterator<Item = &'a String>,
        mut check: impl FnMut(&str) -> Result<()>,
    ) -> Result<Vec<String>> {
        let mut kept = Vec::new();
        for value in values {
            match check(value) {
                Ok(()) => kept.push(value.clone()),
                Err(cause) => self.add(setting, value, cause)?,
            }
        }
        Ok(kept)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn move_may_lose_an_address_but_not_a_network() {
        let mut conflicts = Conflicts { is_strict: true, found: Vec::new() };
        assert!(conflicts.add(Setting::Network, "lan", Failure::invalid("networks", "is gone")).is_err());
        conflicts.add(Setting::Address, "10.0.0.7", Failure::invalid("ip", "is taken")).unwrap();
        assert_eq!(
            Vec::from_iter(conflicts.found.iter().map(|it| it.warning("web"))),
            ["VM web is restored without address 10.0.0.7 (is taken). The VM gets a new one"]
        );
    }
}
