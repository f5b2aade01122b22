//! The seal of an epoch: the durable mark that its VM may have been handed over to another node (FENCING.md, rule 21).
//! A sealed epoch neither starts nor continues. The seal has its own file, so a change of the epoch mark cannot lose it.

use std::io;

use holm_model::Epoch;
use serde::{Deserialize, Serialize};

use crate::durable::{self, FORMAT, Sync};
use crate::hypervisor::Error;
use crate::vm_dir::VmDir;
use crate::vm_files::io_error;

const FILE: &str = "sealed.json";

#[derive(Serialize, Deserialize)]
struct Record {
    version: u32,
    epoch: Epoch,
    to: Epoch,
}

/// The reservation for which `epoch` is sealed.
pub fn read(dir: &VmDir, epoch: Epoch) -> io::Result<Option<Epoch>> {
    let record = durable::read_json::<Record>(&dir.file(FILE))?;
    Ok(record.filter(|record| record.epoch == epoch).map(|record| record.to))
}

/// As [`read`], with the error of a driver.
pub fn of(dir: &VmDir, epoch: Epoch) -> Result<Option<Epoch>, Error> {
    read(dir, epoch).map_err(io_error("cannot read the seal in", dir.path()))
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
    durable::write_json(&dir.file(FILE), &Record { version: FORMAT, epoch, to }, Sync::Yes)
        .map_err(unwritable())
}

pub fn remove(dir: &VmDir) -> Result<(), Error> {
    let path = dir.file(FILE);
    let removed = std::fs::remove_file(&path).and_then(|()| durable::sync_parent(&path));
    removed.map_err(io_error("cannot remove", &path))
}

#[cfg(test)]
mod tests {
    use holm_model::Revision;

    use super::*;

    #[test]
    fn seal_of_the_first_version_applies_to_its_epoch_only() {
        let root = tempfile::tempdir().expect("temporary directory");
        let dir = VmDir::at(root.path().to_owned());
        std::fs::write(dir.file("sealed.json"), r#"{"version":1,"epoch":7,"to":9}"#).expect("written");
        let sealed = |epoch| read(&dir, Epoch(Revision(epoch))).expect("readable");
        assert_eq!((sealed(7), sealed(12)), (Some(Epoch(Revision(9))), None));
    }
}
