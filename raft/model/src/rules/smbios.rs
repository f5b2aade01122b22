//! Keeps the SMBIOS identities of a project's VMs apart.

pub use crate::records::smbios::{Smbios, TEXT_BYTES_MAX};
use crate::records::vm::{Vm, VmStatus};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::VmId;
use crate::values::reply::Reason;

/// Checks that `vm` of `project` can have `identity`, and returns the form that is stored.
///
/// # Errors
/// When a value is invalid, or another VM of the project has the UUID or the serial number.
pub fn available(
    state: &State,
    project: &str,
    vm: VmId,
    identity: &Smbios,
) -> Result<Option<Smbios>, Reason> {
    let Some(wanted) = identity.checked()? else { return Ok(None) };
    let shares = |other: &&Vm| {
        let theirs = other.spec.smbios.as_deref();
        let uuid = || theirs.and_then(|it| it.uuid.clone()).unwrap_or_else(|| other.id.to_string());
        wanted.uuid.as_ref().is_some_and(|it| *it == uuid())
            || wanted.serial.is_some() && theirs.is_some_and(|it| it.serial == wanted.serial)
    };
    match state.vms_of(project).filter(|it| it.id != vm && it.status != VmStatus::Deleting).find(shares) {
        Some(holder) => Err(Reason::WrongState { message: codes::smbios_taken(&holder.name) }),
        None => Ok(Some(wanted)),
    }
}
