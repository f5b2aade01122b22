//! The directories and devices that a VMM needs in its run directory, and the jail that shows them to a confined one.

use std::io;
use std::path::{Path, PathBuf};

use crate::confinement::{Jail, grant, shared_devices, sockets};
use crate::device_nodes::device_dir;
use crate::vm_dir::VmDir;
use crate::vmm_process::config::RunSpec;
use crate::{guest_agent, screen, volume};

const JAIL: &str = "root";

/// Returns the jail if the VMM is confined. Blocks while shared volumes are opened.
pub fn prepare(dir: &VmDir, spec: &RunSpec, run_dir: &Path) -> Result<Option<Jail>, String> {
    let failed = |path: &Path, error: io::Error| format!("cannot create {}: {error}", path.display());
    let create = |path: PathBuf, is_writable: bool| {
        let created = std::fs::create_dir_all(&path).and_then(|()| grant(&path, spec.vmm_user, is_writable));
        created.map_err(|error| failed(&path, error)).map(|()| path)
    };
    let mut dirs = vec![dir.path().to_owned()];
    if spec.vm_config.has_agent_device() {
        dirs.push(create(agent_dir(run_dir), true)?);
    }
    let Some(user) = spec.vmm_user else { return Ok(None) };
    dirs.push(create(sockets::relay_dir(run_dir), spec.incoming.is_some())?);
    let mut device_dirs = vec![create(shared_devices::directory(run_dir), false)?];
    device_dirs.extend(spec.start.is_replicated.then(|| device_dir(spec.start.vm)));
    // A receiver gets its volumes only when the source has stopped writing.
    for volume in spec.start.volumes.iter().filter(|_| spec.incoming.is_none()) {
        shared_devices::create(run_dir, volume, user, false)
            .map_err(|error| volume::told(&volume.name, &error))?;
    }
    // The sockets of viewers are in the same directory, so these are mounted one by one.
    let screen_sockets = spec.vm_config.screen_sockets();
    let files =
        spec.start.extras.isos().into_iter().flatten().filter(|_| !spec.vm_config.has_display()).collect();
    dirs.extend(screen_sockets);
    Ok(Some(Jail {
        user,
        root: create(run_dir.join(JAIL), false)?,
        dirs,
        device_dirs,
        files,
        firmware: spec.vm_config.firmware().map(Path::to_owned),
        vfio_groups: spec.vfio_groups.clone(),
        optional: Vec::new(),
    }))
}

/// The daemon removes whatever remains.
pub fn remove(run_dir: &Path) {
    match shared_devices::keep_only(run_dir, &[]) {
        Ok(()) => drop(std::fs::remove_dir(shared_devices::directory(run_dir))),
        Err(error) => super::setup::note(&format!("cannot release the shared volumes: {error}")),
    }
    screen::remove_sockets(run_dir);
    let _ = std::fs::remove_dir(run_dir.join(JAIL));
    for dir in [agent_dir(run_dir), sockets::relay_dir(run_dir)] {
        let _ = std::fs::remove_dir_all(dir);
    }
}

fn agent_dir(run_dir: &Path) -> PathBuf {
    guest_agent::socket(run_dir).parent().expect("the socket has a directory of its own").to_owned()
}
