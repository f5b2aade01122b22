//! The timer that restores the previous files. It is not in the set, and needs no daemon, because the new files may start none.

use std::fs;
use std::path::{Path, PathBuf};

use super::set::UNIT_DIRS;
use crate::error::{Error, failed};
use crate::host::{if_present, replace, sync_parent};

const TIMER: (&str, &str) = (
    "holm-host-files.timer",
    "[Unit]\nDescription=Holm host files: the time that a boot has to prove them\n\n[Timer]\nOnBootSec=10min\n",
);
const SERVICE: (&str, &str) = (
    "holm-host-files.service",
    "[Unit]\nDescription=Holm host files: restores the previous ones unless this boot has proved them\n\n\
     [Service]\nType=oneshot\nExecStart=@BIN@holmd restore-host-files --if-unproven\n",
);

/// The service, the timer, and the link that starts the timer at each boot.
fn paths(root: &Path) -> [PathBuf; 3] {
    let dir = root.join(UNIT_DIRS[0]);
    [dir.join(SERVICE.0), dir.join(TIMER.0), dir.join("timers.target.wants").join(TIMER.0)]
}

pub fn arm(root: &Path, program_dir: &str) -> Result<(), Error> {
    let [service, timer, link] = paths(root);
    let wants = link.parent().expect("the link is in a directory");
    fs::create_dir_all(wants).map_err(failed("create", wants))?;
    replace(&service, SERVICE.1.replace("@BIN@", program_dir).as_bytes(), true)?;
    replace(&timer, TIMER.1.as_bytes(), true)?;
    if !link.is_symlink() {
        std::os::unix::fs::symlink(Path::new("..").join(TIMER.0), &link).map_err(failed("create", &link))?;
    }
    sync_parent(&link)
}

pub fn disarm(root: &Path) -> Result<(), Error> {
    let remove = |path: &PathBuf| if_present(fs::remove_file(path)).map(drop).map_err(failed("remove", path));
    paths(root).iter().rev().try_for_each(remove)
}
