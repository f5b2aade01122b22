//! The seal of an epoch: the durable mark that its VM may have been handed over to another node (FENCING.md, rule 21).
//! A sealed epoch neither starts nor continues. The seal has its own file, so a change of the epoch mark cannot lose it.

use holm_model::Epoch;

use crate::hypervisor::Error;
use crate::vm_dir::VmDir;
use crate::vm_files::io_error;

/// Held until a write of a seal has ended, even if its caller has given up.
static WRITING: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// The reservation for which `epoch` is sealed.
pub fn of(dir: &VmDir, epoch: Epoch) -> Result<Option<Epoch>, Error> {
    dir.sealed_for(epoch).map_err(io_error("cannot read the seal in", dir.path()))
}

/// Refuses an epoch that is not sealed.
pub fn require(dir: &VmDir, epoch: Epoch) -> Result<(), Error> {
    of(dir, epoch)?.map(drop).ok_or_else(|| Error::Refused(format!("epoch {epoch} is not sealed")))
}

/// Seals `epoch` for the reservation `to`. An epoch that never came here is sealed too, so that it does not start.
/// The guest is paused meanwhile, so a disk that hangs must not keep the caller from giving up.
pub async fn write(dir: VmDir, epoch: Epoch, to: Epoch) -> Result<(), Error> {
    let writing = WRITING.lock().await;
    let written = crate::task::spawn_blocking(move || {
        let _writing = writing;
        write_now(&dir, epoch, to)
    });
    written.await.map_err(|error| Error::Unknown(error.to_string()))?
}

/// Waits for writes whose callers have given up, so that none of them lands after the seal is removed.
pub async fn await_writes() {
    drop(WRITING.lock().await);
}

fn write_now(dir: &VmDir, epoch: Epoch, to: Epoch) -> Result<(), Error> {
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
