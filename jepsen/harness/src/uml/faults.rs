//! Faults inside a host. Each function returns an error unless the fault has verifiably taken effect or ended.

use anyhow::Result;

use super::{Host, SHELL_PORT, VM_ROOT};

impl Host {
    /// Fills the file system with the VMs' files.
    pub async fn fill_disk(&self) -> Result<()> {
        // The guest allocates blocks meanwhile, so `fallocate` leaves some for `cat`.
        self.check(&format!(
            "cd {VM_ROOT}; fallocate -l $(($(stat -f -c %a .) * 4096 - 2097152)) .fill
             cat /dev/zero >.rest || sync -f .; cat /dev/zero >>.rest || [ $(stat -f -c %a .) -lt 16 ]"
        ))
        .await
    }

    /// Ends [`fill_disk`](Self::fill_disk).
    pub async fn free_disk(&self) -> Result<()> {
        self.check(&format!("cd {VM_ROOT}; rm .fill .rest; sync -f .")).await
    }

    /// Holds every access to the disk with the VMs' files.
    pub async fn hang_disk(&self) -> Result<()> {
        self.check("dmsetup suspend --nolockfs --noflush vms").await
    }

    /// Ends [`hang_disk`](Self::hang_disk).
    pub async fn release_disk(&self) -> Result<()> {
        self.check("dmsetup resume vms").await
    }

    /// Makes every access to the disk with the VMs' files fail. After a power cut, the disk works again with its old data.
    pub async fn fail_disk(&self) -> Result<()> {
        self.check("dmsetup wipe_table --force --nolockfs --noflush vms").await
    }

    /// Sends SIGKILL to the daemon, and waits for its end.
    pub async fn kill_daemon(&self) -> Result<()> {
        self.check("read pid </run/holmd.pid; kill -9 $pid; while [ -e /run/holmd.pid ]; do sleep 0.1; done")
            .await
    }

    /// Sends SIGKILL to the parent of the VMM with this pid.
    pub async fn kill_shim(&self, vmm: u32) -> Result<()> {
        self.check(&format!("read _ _ _ shim _ </proc/{vmm}/stat; [ $shim != 1 ]; kill -9 $shim")).await
    }

    /// Succeeds if this host cannot connect to `other`.
    pub async fn cannot_reach(&self, other: &Host) -> Result<()> {
        self.check(&format!("! socat -u /dev/null TCP:{}:{SHELL_PORT},connect-timeout=0.3", other.address))
            .await
    }

    async fn check(&self, script: &str) -> Result<()> {
        self.run(script).await.map(drop)
    }
}
