//! Decides whether the acceptance of a risk still applies. The scheduler assesses the risks, because that needs placement.

use crate::records::accepted_risk::{AcceptedRisk, DataAtRisk, Exposure, LossKind, Weakness};
use crate::records::vm::Vm;
use crate::state::replicated::State;

/// The recorded acceptance, which may have lapsed.
pub fn acceptance<'a>(state: &'a State, vm: &Vm, loss: LossKind) -> Option<&'a AcceptedRisk> {
    state.accepted_risks.get(&vm.id)?.get(&loss)
}

/// Whether the `present` risk of `vm` is in any respect worse than the accepted one.
pub fn has_lapsed(accepted: &AcceptedRisk, vm: &Vm, present: &Exposure) -> bool {
    let known = &accepted.exposure;
    // A weak backup is not worse than no backup.
    let counts = |weakness: &Weakness| {
        known.data != DataAtRisk::All || matches!(weakness, Weakness::NoFailover | Weakness::MissingUsbDevice)
    };
    present.data > known.data
        || present.weaknesses.difference(&known.weaknesses).any(counts)
        || has_new_volume(accepted, vm)
}

/// Whether an administrator has accepted that `vm` has no backup, or only an old one. A later backup ends this, because it shows
/// that backups are wanted again. The loss of the old backup and a new volume end it too.
pub fn accepts_no_backup(state: &State, vm: &Vm) -> bool {
    acceptance(state, vm, LossKind::Site).is_some_and(|accepted| {
        let Exposure { data, weaknesses } = &accepted.exposure;
        (*data == DataAtRisk::All || weaknesses.contains(&Weakness::OldBackup))
            && accepted.last_backup_at == state.backups.get(&vm.id).copied()
            && !has_new_volume(accepted, vm)
    })
}

fn has_new_volume(accepted: &AcceptedRisk, vm: &Vm) -> bool {
    vm.spec.volumes.iter().any(|volume| !accepted.volumes.contains(volume))
}
