//! The seal of an epoch: the durable mark that its VM may have been handed over to another node (FENCING.md, rule 21).
//! A sealed epoch neither starts nor continues. The seal has its own file, so a change of the epoch mark cannot lose it.

use holm_model::Epoch;

use crate::hypervisor::Error;
use crate::vm_dir::VmDir;
use crate::vm_files::io_error;

/// The reservation for which `epoch` is sealed.
pub fn of(dir: &VmDir, epoch: Epoch) -> Result<Option<Epoch>, Error> {
    dir.sealed_for(epoch).map_err(io_error("cannot read the seal in", dir.path()))
}

/// Refuses an epoch that is not sealed.
pub fn require(dir: &VmDir, epoch: Epoch) -> Result<(), Error> {
    of(dir, epoch)?.map(drop).ok_or_else(|| Error::Refused(format!("epoch {epoch} is not sealed")))
}

/// Seals `epoch` for the reservation `to`. An epoch that never came here is sealed too, so that it does not start.
pub fn write(dir: &VmDir, epoch: Epoch, to: Epoch) -> Result<(), Error> {
    let unwritable = || io_error("cannot write the seal in", dir.path());
    match dir.epoch().map_err(io_error("cannot read the epoch of", dir.path()))? {
        None => dir.set_epoch(epoch, false).map_err(unwritable())?,
        Some(mark) if mark.epoch == epoch => {}
        Some(mark) => return Err(Error::Refused(format!("this host has epoch {} of the VM", mark.epoch))),
    }
    // An outdated replica must not replace the seal of a committed hand-over, and then remove it.
    if let Some(later) = of(dir, epoch)?.filter(|sealed| *sealed > to) {
        return Err(Error::Refused(format!("epoch {epoch} is already sealed for the later epoch {later}")));
    }
    dir.set_seal(epoch, to).map_err(unwritable())
}

pub fn remove(dir: &VmDir) -> Result<(), Error> {
    dir.remove_seal().map_err(io_error("cannot remove the seal in", dir.path()))
}
