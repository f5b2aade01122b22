//! Warns when cloud-init treats a restored guest as a new machine.

use holm_api::Vm;
use holm_api::restore::identity::{cause_of_new_id, new_machine_warning};

use super::warn;
use crate::commands::vm::backup::record::BackupRecord;

/// Whether cloud-init may have set the guest up before the backup.
pub fn has_booted(kept: &BackupRecord) -> bool {
    kept.disk.is_some() || kept.backup.was_on
}

/// Warns if `vm` cannot keep the instance id of the backup. `is_new` states that the restore has created it.
pub fn warn_if_new_machine(kept: &BackupRecord, vm: &Vm, is_new: bool) {
    if let Some(cause) = cause_of_new_id(&kept.backup, &vm.into(), is_new) {
        warn_new_machine(kept, &vm.name, cause);
    }
}

pub fn warn_new_machine(kept: &BackupRecord, name: &str, cause: &str) {
    if has_booted(kept) {
        warn(&new_machine_warning(name, cause, kept.backup.vm.password_hash.is_some()));
    }
}
