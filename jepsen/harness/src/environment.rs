//! The place of a node's processes: its own network namespace, with only its own disk mounted, and with a boot id that
//! is the node's, so that a power cut looks like one to the daemon.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use uuid::Uuid;

/// Script that runs a program in a mount namespace of its own. Disks of other nodes must not be kept busy there: their
/// power is cut and they are unmounted while this node keeps running.
const ENTER: &str = r#"
own=$1; boot=$2; shift 2
for at in $(sed -n 's|^/dev/loop[0-9]* \([^ ]*\) .*|\1|p' /proc/self/mounts); do
    [ "${at%/vms}" = "$own" ] || umount "$at" 2>/dev/null || umount --lazy "$at" 2>/dev/null
done
mount --bind "$boot" /proc/sys/kernel/random/boot_id && exec "$@"
"#;

/// The place of one node.
#[derive(Clone, Debug)]
pub struct NodeEnvironment {
    namespace: String,
    /// Mount point of its disk.
    disk: PathBuf,
    boot_id: PathBuf,
    /// Replaces `/sys/class` as the source of the hardware's identity.
    pub hardware: PathBuf,
}

impl NodeEnvironment {
    /// Makes a place in the network namespace `namespace`, with the disk at `disk`; `dir` holds the boot id.
    ///
    /// # Errors
    /// When the boot id cannot be written.
    pub fn new(namespace: String, disk: PathBuf, dir: &Path) -> Result<Self> {
        let place = Self { namespace, disk, boot_id: dir.join("boot-id"), hardware: dir.join("hardware") };
        std::fs::create_dir_all(place.hardware.join("dmi/id"))?;
        std::fs::write(place.hardware.join("dmi/id/product_uuid"), format!("{}\n", Uuid::new_v4()))?;
        place.boot()?;
        Ok(place)
    }

    /// Boots the node anew: programs that start from now on see another boot id.
    ///
    /// # Errors
    /// When the boot id cannot be written.
    pub fn boot(&self) -> Result<()> {
        std::fs::write(&self.boot_id, format!("{}\n", Uuid::new_v4())).context("cannot write a boot id")
    }

    /// Prepares `program` for a start in this place, under the pid of the command; arguments may be added.
    pub fn command(&self, program: &Path) -> Command {
        let mut command = Command::new("nsenter");
        command
            .env("HOLMD_HARDWARE_DIR", &self.hardware)
            .env("HOLMD_ADDRESS_WAIT", "3s")
            // No proxy can be reached from the namespace.
            .envs([("no_proxy", "*"), ("NO_PROXY", "*")])
            .arg(format!("--net=/run/netns/{}", self.namespace))
            .args(["--", "unshare", "--mount", "--propagation", "private", "--", "sh", "-c", ENTER, "sh"])
            .arg(&self.disk)
            .arg(&self.boot_id)
            .arg(program);
        command
    }
}
