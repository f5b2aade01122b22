//! Brings a VM to the wanted hardware. Each call begins with `vm.info` and makes only the missing changes, so a call
//! that was interrupted can be repeated. An obstacle to one change does not prevent the others.

use std::path::PathBuf;

use holm_model::vm::{AttachedVolume, Hardware, Obstacle};
use holm_model::{VmId, VolumeId};

use super::hotplug::{Guest, Setback};
use super::interfaces::Interfaces;
use super::{CloudHypervisor, give_up_volumes};
use crate::confinement::{self, shared_devices};
use crate::durable::{self, Sync};
use crate::hypervisor::{Error, LocalVolume, Reconfigured, SharedVolume, StartSpec, WantedHardware};
use crate::storage::Storage;
use crate::vm_dir::VmDir;
use crate::vm_files::{self, io_error};
use crate::vmm_process::config::RunSpec;
use crate::vmm_process::disks::{self, Disk};
use crate::vmm_process::info::Info;
use crate::{device_nodes, nic, volume, volume_links};

/// The specification of the present run, or `None` if the VM is not running.
pub(super) fn present_run(dir: &VmDir) -> Result<Option<RunSpec>, Error> {
    let unreadable = || io_error("cannot read", dir.path());
    if !dir.is_locked().map_err(unreadable())? {
        return Ok(None);
    }
    let run = durable::read_json(&dir.file("spec.json")).map_err(unreadable())?;
    run.map(Some).ok_or_else(|| Error::Unknown("the VM is starting".to_owned()))
}

impl CloudHypervisor {
    pub(super) async fn reconfigure_vm(
        &self,
        vm: VmId,
        wanted: WantedHardware,
    ) -> Result<Reconfigured, Error> {
        let dir = self.dir(vm);
        let Some(run) = present_run(&dir)? else { return self.reconfigure_files(&dir, vm, wanted).await };
        let record = dir.shim().map_err(io_error("cannot read", dir.path()))?.ok_or(Error::NotHere)?;
        self.refuse_migrating(vm, record.epoch)
            .map_err(|_| Error::NotYet("the VM is migrating".to_owned()))?;
        let mut change = Change {
            storage: self.storage(),
            guest: Guest::new(record.control_socket, &dir, run.vmm_user),
            run_dir: self.run_dir(vm),
            dir: &dir,
            has: run.hardware(),
            has_disk_limits: false,
            interfaces: Interfaces::new(&run.start.nics),
            run: &run,
            obstacle: None,
            awaited_device: None,
        };
        let outcome = change.apply(&wanted).await;
        change.note(outcome)?;
        let Change { mut has, obstacle, awaited_device, interfaces: Interfaces { nics }, .. } = change;
        has.interfaces = nic::macs(&nics);
        if has != run.hardware()
            || !nics.iter().map(|nic| &nic.tap).eq(run.start.nics.iter().map(|nic| &nic.tap))
        {
            give_up_volumes(&dir, &has).await;
            let path = dir.file("spec.json");
            let run = RunSpec { changed: Some(has.clone()), start: StartSpec { nics, ..run.start }, ..run };
            durable::write_json(&path, &run, Sync::Yes).map_err(io_error("cannot write", &path))?;
        }
        if let Some(reason) = awaited_device {
            return Err(Error::NotYet(reason));
        }
        Ok(match obstacle {
            Some(Obstacle::StartedByEarlierRelease) if wanted.is_met_by(&has) => {
                Reconfigured { has, obstacle: None }
            }
            obstacle => Reconfigured { has, obstacle },
        })
    }

    async fn reconfigure_files(
        &self,
        dir: &VmDir,
        vm: VmId,
        wanted: WantedHardware,
    ) -> Result<Reconfigured, Error> {
        let has = wanted.as_hardware();
        keep_links(dir, &[])?;
        // A killed shim has left its devices.
        keep_devices(self.run_dir(vm), Vec::new()).await?;
        give_up_volumes(dir, &has).await;
        if dir.has_copy() {
            return Ok(Reconfigured { has, obstacle: None });
        }
        let (storage, dir) = (self.storage(), dir.clone());
        blocking(move || {
            vm_files::settle_disks(&dir)?;
            storage.provide(vm, &wanted).map_err(Error::from)
        })
        .await??;
        Ok(Reconfigured { has, obstacle: None })
    }
}

/// One attempt to change a running guest.
struct Change<'a> {
    storage: Storage,
    guest: Guest,
    dir: &'a VmDir,
    run_dir: PathBuf,
    run: &'a RunSpec,
    has: Hardware,
    has_disk_limits: bool,
    interfaces: Interfaces,
    /// The first obstacle that was found.
    obstacle: Option<Obstacle>,
    /// The reason why the first disk is not ready.
    awaited_device: Option<String>,
}

impl Change<'_> {
    async fn apply(&mut self, wanted: &WantedHardware) -> Result<(), Setback> {
        let info = self.guest.info().await?;
        if info.has_numbered_volumes {
            return Err(Obstacle::StartedByEarlierRelease.into());
        }
        self.adopt(&info);
        self.guest.withdraw_reminders(&info).await;
        // Disks are added after the vCPUs, so that they get a queue for each.
        let outcome = self.resize_vcpus(wanted.vcpus).await;
        self.note(outcome)?;
        let outcome = self.resize_memory(wanted.memory_mib).await;
        self.note(outcome)?;
        let outcome = self.grow_root(info.has_root, wanted.disk_gib).await;
        self.note(outcome)?;
        let all = wanted.as_hardware();
        // A request to release a volume cannot be withdrawn. If it is wanted again, it is added after it has left.
        let mut leaving = info.volumes;
        leaving.retain(|id| !all.has_volume(*id) || info.leaving.contains(id));
        let outcome = self.detach(&leaving).await;
        self.note(outcome)?;
        leaving.retain(|id| self.has.has_volume(*id));
        // The caller's next attempt names the volume.
        if wanted.missing_volumes.iter().any(|id| !self.has.has_volume(*id)) {
            self.awaited_device.get_or_insert("the guest has released a missing volume".to_owned());
        }
        for volume in &wanted.shared_volumes {
            let outcome = self.attach_shared(volume).await;
            self.note(outcome)?;
        }
        for volume in wanted.provided_volumes().filter(|volume| !leaving.contains(&volume.id)) {
            let outcome = self.attach_or_grow(volume).await;
            self.note(outcome)?;
        }
        let outcome = self.interfaces.change(&self.guest, wanted).await;
        self.note(outcome)?;
        let attached: Vec<_> = self.has.volumes.iter().map(|volume| volume.id).collect();
        keep_links(self.dir, &attached)?;
        Ok(keep_devices(self.run_dir.clone(), attached).await?)
    }

    /// Remembers an obstacle, and passes on an error.
    fn note(&mut self, outcome: Result<(), Setback>) -> Result<(), Error> {
        match outcome {
            Ok(()) => {}
            Err(Setback::Obstacle(obstacle)) => drop(self.obstacle.get_or_insert(obstacle)),
            Err(Setback::Error(error)) => return Err(error),
        }
        Ok(())
    }

    /// Takes over the hardware that the VMM reports. It reports no disk sizes. A size that was not recorded is zero,
    /// which makes the guest be notified of the real size again.
    fn adopt(&mut self, info: &Info) {
        (self.has.vcpus, self.has.memory_mib) = (info.vcpus, info.memory_mib);
        self.has_disk_limits = info.has_disk_limits;
        self.has.volumes.retain(|volume| info.volumes.contains(&volume.id));
        for &id in &info.volumes {
            if !self.has.has_volume(id) {
                self.has.volumes.push(AttachedVolume { id, size_gib: 0 });
            }
        }
    }

    async fn resize_vcpus(&mut self, vcpus: u32) -> Result<(), Setback> {
        if vcpus != self.has.vcpus {
            self.run.headroom().check_vcpus(self.has.vcpus, vcpus)?;
            self.guest.set_vcpus(vcpus).await?;
            self.has.vcpus = vcpus;
        }
        Ok(())
    }

    async fn resize_memory(&mut self, memory_mib: u64) -> Result<(), Setback> {
        if memory_mib != self.has.memory_mib {
            self.run.headroom().check_memory(self.has.memory_mib, memory_mib)?;
            self.guest.set_memory(memory_mib).await?;
            self.has.memory_mib = memory_mib;
        }
        Ok(())
    }

    async fn grow_root(&mut self, has_root: bool, disk_gib: u64) -> Result<(), Setback> {
        if disk_gib > self.has.disk_gib {
            if !has_root {
                return Err(Obstacle::NoHeadroom.into());
            }
            if self.grow(disks::ROOT, Disk::root(&self.run.start, self.dir), disk_gib).await? {
                self.has.disk_gib = disk_gib;
            }
        }
        Ok(())
    }

    /// Gives the guest's disk `id` at least `size_gib`. Returns false if its replicated device is not ready.
    async fn grow(&mut self, id: &str, disk: Disk, size_gib: u64) -> Result<bool, Setback> {
        if !self.run.start.is_replicated {
            self.guest.grow_disk(id, &disk.path, size_gib).await?;
        } else if let Some(bytes) = self.device_bytes(&disk, size_gib).await? {
            self.guest.resize_disk(id, bytes).await?;
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    /// The size of a replicated device that has at least `size_gib`. Any other device is remembered as awaited.
    async fn device_bytes(&mut self, disk: &Disk, size_gib: u64) -> Result<Option<u64>, Error> {
        let path = disk.path.clone();
        match blocking(move || device_nodes::usable_bytes(&path, size_gib)).await? {
            Ok(bytes) => Ok(Some(bytes)),
            Err(reason) => {
                self.awaited_device.get_or_insert(reason);
                Ok(None)
            }
        }
    }

    async fn detach(&mut self, volumes: &[VolumeId]) -> Result<(), Setback> {
        if volumes.is_empty() {
            return Ok(());
        }
        let ids: Vec<_> = volumes.iter().map(|id| disks::device_id(*id)).collect();
        let info = self.guest.remove_devices(&ids).await?;
        self.adopt(&info);
        if info.leaving.is_empty() { Ok(()) } else { Err(Obstacle::GuestKeepsDevice.into()) }
    }

    /// Attaches a shared volume if the VMM can open it. Only a starting shim may take a reservation (FENCING.md, rule 22).
    async fn attach_shared(&mut self, volume: &SharedVolume) -> Result<(), Setback> {
        if self.has.has_volume(volume.id) {
            return Ok(());
        }
        let mut disk = Disk::shared(volume);
        let needs_link = self.run.vm_config.landlock_enable && self.run.vmm_user.is_none();
        if volume.reserved || needs_link && volume.is_direct() {
            return Err(Obstacle::VolumeNeedsRestart.into());
        }
        let (checked, epoch) = ([volume.clone()], self.run.start.epoch);
        let prepared = blocking(move || volume::prepare(&checked, epoch)).await?;
        prepared.map_err(|refusal| Obstacle::Failed { reason: refusal.why })?;
        if let Some(user) = self.run.vmm_user {
            let (run_dir, wanted) = (self.run_dir.clone(), volume.clone());
            let created = blocking(move || shared_devices::create(&run_dir, &wanted, user, false)).await?;
            created.map_err(|error| Obstacle::Failed { reason: volume::told(&volume.name, &error) })?;
            disk.use_private_device(&self.run_dir, volume.id);
        } else if needs_link {
            // Only a file on the VM's own file system can be linked.
            let file = volume.path.canonicalize().ok().filter(|file| file.is_file());
            let link = file.and_then(|file| volume_links::create(self.dir, volume.id, &file).ok());
            disk.path = link.ok_or(Obstacle::VolumeNeedsRestart)?;
        }
        self.add(disk, AttachedVolume { id: volume.id, size_gib: 0 }).await
    }

    async fn attach_or_grow(&mut self, volume: &LocalVolume) -> Result<(), Setback> {
        let LocalVolume { id, size_gib, .. } = *volume;
        let disk = Disk::local(&self.run.start, self.dir, volume);
        if let Some(position) = self.has.volumes.iter().position(|attached| attached.id == id) {
            if self.has.volumes[position].size_gib < size_gib
                && self.grow(&disks::device_id(id), disk, size_gib).await?
            {
                self.has.volumes[position].size_gib = size_gib;
            }
            return Ok(());
        }
        if self.run.start.is_replicated {
            if self.device_bytes(&disk, size_gib).await?.is_none() {
                return Ok(());
            }
            confinement::grant(&disk.path, self.run.vmm_user, true)
                .map_err(|error| failed(volume, &error))?;
            return self.add(disk, AttachedVolume { id, size_gib }).await;
        }
        let storage = self.storage.clone();
        let created = blocking(move || storage.ensure_volume(id.into(), size_gib)).await?;
        created.map_err(|error| failed(volume, &error))?;
        let file = self.storage.volume_path(id.into());
        confinement::link_volume(self.dir, id, &file, self.run.vmm_user)
            .map_err(|error| failed(volume, &error))?;
        self.add(disk, AttachedVolume { id, size_gib }).await
    }

    async fn add(&mut self, disk: Disk, volume: AttachedVolume) -> Result<(), Setback> {
        let disk = disk.with_queues(self.run.start.profile, self.has.vcpus).limited(self.has_disk_limits);
        self.guest.add_disk(&disk).await?;
        self.has.volumes.push(volume);
        Ok(())
    }
}

fn failed(volume: &LocalVolume, error: &dyn std::error::Error) -> Obstacle {
    Obstacle::Failed { reason: volume::told(&volume.name, error) }
}

fn keep_links(dir: &VmDir, kept: &[VolumeId]) -> Result<(), Error> {
    volume_links::keep_only(dir, kept).map_err(io_error("cannot remove the volume links in", dir.path()))
}

async fn keep_devices(run_dir: PathBuf, kept: Vec<VolumeId>) -> Result<(), Error> {
    blocking(move || {
        shared_devices::keep_only(&run_dir, &kept)
            .map_err(io_error("cannot remove the devices of detached volumes in", &run_dir))
    })
    .await?
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Error> {
    crate::task::spawn_blocking(work).await.map_err(|error| Error::Unknown(error.to_string()))
}
