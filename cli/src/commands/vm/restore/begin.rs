//! Begins a restore in the cluster, or finds the one that an interrupted command began.

use holm_api::restore::identity::for_disk;
use holm_api::vm::Power;
use holm_api::{BeginRestore, Cluster, Code, Origin, Vm, VmBackup, VmStatus};
use hyper::Method;

use super::choose::{self, Destination};
use super::source::Source;
use super::{abandon, create, has_code, identity, settings, volumes, warn};
use crate::args::vm_backup::Restore;
use crate::client::path;
use crate::commands::Context;
use crate::commands::vm::backup::catalog::Entry;
use crate::commands::vm::wait;
use crate::error::Error;
use crate::output;

/// The cluster stores places of at most this many characters, which have up to four bytes each.
const PLACE_MAX: usize = 256;

/// A VM that is to get the disk of a backup.
pub struct Begun<'a> {
    pub vm: Vm,
    pub entry: &'a Entry,
    /// Whether the restore created the VM.
    pub created_vm: bool,
}

pub async fn run<'a>(cx: &Context, typed: &Restore, source: &'a Source) -> Result<Begun<'a>, Error> {
    let here = destination(cx).await?;
    let name = typed.name.as_ref().unwrap_or(&source.newest().vm.name);
    let step = Step { cx, typed, source, here: &here, name };
    match Box::pin(step.begin()).await {
        // The request of an interrupted command may have arrived after the look-up.
        Err(error) if has_code(&error, Code::NameTaken) => Box::pin(step.begin()).await,
        begun => begun,
    }
}

async fn destination(cx: &Context) -> Result<Destination, Error> {
    let Cluster { id, name, version, upgrade, .. } = cx.client.get("/v1/cluster").await?;
    let possible =
        upgrade.filter(|upgrade| upgrade.waits_for.is_empty()).map_or(version, |upgrade| upgrade.version);
    let tracks_restores = possible >= holm_api::restore::CLUSTER_VERSION;
    Ok(Destination { id, name, project: cx.project.clone(), tracks_restores })
}

/// Whether `restore` reads `backup`.
pub fn is_of(restore: &holm_api::Restore, backup: &VmBackup) -> bool {
    restore.source == backup.id && restore.taken_at == backup.taken_at
}

/// The request that begins a restore of `entry`.
pub fn request(typed: &Restore, source: &Source, entry: &Entry, origin: Origin) -> BeginRestore {
    BeginRestore {
        source: entry.kept.backup.id,
        taken_at: entry.kept.backup.taken_at.clone(),
        place: Some(recorded_place(source)),
        disk_sha256: entry.kept.disk.as_ref().map(|disk| disk.sha256.clone()),
        packed_bytes: entry.kept.packed_bytes(),
        off: typed.off,
        origin,
        volumes: volumes::request(&entry.kept),
        profile: Some(entry.kept.backup.profile.unwrap_or_default()),
        unattended: None,
    }
}

/// The place as the cluster shows it in its advice. One that the cluster cannot store becomes a placeholder.
fn recorded_place(source: &Source) -> String {
    let place = source.place("");
    let is_storable = place.chars().count() <= PLACE_MAX && !place.contains(char::is_control);
    if is_storable { place } else { "BACKUP".to_owned() }
}

struct Step<'a, 'b> {
    cx: &'b Context,
    typed: &'b Restore,
    source: &'a Source,
    here: &'b Destination,
    name: &'b str,
}

impl<'a> Step<'a, '_> {
    async fn begin(&self) -> Result<Begun<'a>, Error> {
        let Self { cx, typed, source, here, name } = *self;
        let mut found = cx.client.find::<Vm>(&path::of("vms", name, "")?).await?;
        // An interrupted command may have deleted its VM in order to create it again.
        if let Some(vm) = found.take_if(|vm| vm.status == VmStatus::Deleting && !typed.replace_disk) {
            wait::until_gone(cx, vm, wait::PLACING).await?;
        }
        let Some(vm) = found else {
            if typed.replace_disk {
                let id = source.newest().id.to_string();
                let hint = match cx.client.find::<Vm>(&path::of("vms", &id, "")?).await? {
                    Some(vm) if vm.name != name => {
                        format!(
                            "the VM of this backup is now named `{0}`. Add `--name {0}` to restore its disk",
                            vm.name
                        )
                    }
                    _ => "omit --replace-disk to create the VM again".to_owned(),
                };
                return Err(Error::Failed { detail: format!("there is no VM `{name}`"), hint: Some(hint) });
            }
            return self.create(choose::for_new_vm(source, here, typed, typed.from_vm)?).await;
        };
        let repeated = self.repeated_backup(&vm);
        let Some(unfinished) =
            vm.awaited_restore().filter(|restore| restore.created_vm && restore.place.is_some())
        else {
            return match repeated {
                Some(entry) => self.resume(vm, entry),
                None if typed.replace_disk => {
                    let entry = choose::for_disk(source, here, typed, &vm)?;
                    warn_if_backup_differs(&vm, entry);
                    self.replace(entry, vm).await
                }
                None => Err(taken(&vm, typed)),
            };
        };
        // An earlier restore created the VM, which holds no data yet.
        let from_vm = typed.from_vm.unwrap_or(unfinished.source);
        let is_offered = source.catalog.backups.iter().any(|entry| entry.kept.backup.id == from_vm);
        let entry = match repeated {
            Some(entry) => entry,
            None if from_vm == unfinished.source && is_offered => {
                choose::for_new_vm(source, here, typed, Some(from_vm))?
            }
            None => return Err(taken(&vm, typed)),
        };
        let is_on_typed_node = typed.node.as_ref().is_none_or(|node| {
            vm.requested_node.as_ref() == Some(node) || vm.node_id.is_some_and(|id| id.to_string() == *node)
        });
        let is_placed = vm.status == VmStatus::Build || vm.node.is_some();
        if repeated.is_some() && is_placed && is_on_typed_node {
            return self.resume(vm, entry);
        }
        check_node_is_up(&vm)?;
        warn_if_backup_differs(&vm, entry);
        output::note(&format!(
            "VM {name} has no data yet and cannot continue its restore, so it is created again"
        ));
        abandon::delete(cx, &vm).await?;
        self.create(entry).await
    }

    /// The backup of the VM's restore, if this command repeats the one that began it.
    fn repeated_backup(&self, vm: &Vm) -> Option<&'a Entry> {
        let Self { typed, source, here, .. } = *self;
        let restore = vm.restore.as_ref()?;
        let backups = &source.catalog.backups;
        let at =
            backups.iter().rposition(|entry| is_of(restore, &entry.kept.backup) && entry.damage.is_none())?;
        let is_same_place = source.is_one_backup() || *restore.place.as_ref()? == recorded_place(source);
        // A VM that was backed up since has been in use, and the user wants a new restore.
        let is_outdated =
            !restore.awaits_disk && backups[at + 1..].iter().any(|entry| entry.kept.backup.id == vm.id);
        // A user who leaves out --from-vm the second time no longer asks for another VM's data.
        let may_overwrite = typed.from_vm.is_some() || here.is_backup_of(vm, &backups[at].kept.backup);
        let is_repeated = (restore.created_vm || typed.replace_disk && is_same_place && may_overwrite)
            && typed.from_vm.is_none_or(|id| id == restore.source)
            && !is_outdated;
        is_repeated.then_some(&backups[at])
    }

    fn resume(&self, vm: Vm, entry: &'a Entry) -> Result<Begun<'a>, Error> {
        let backup = &entry.kept.backup;
        if vm.status != VmStatus::Build {
            check_has_node(&vm)?;
        }
        let progress = match (vm.awaited_restore(), vm.power) {
            (Some(_), _) => "Its disk is sent from the beginning",
            (None, Power::Off) => "Its disk has arrived already",
            (None, Power::On) => "Its disk has arrived already, and the VM has been running on it since",
        };
        output::note(&format!(
            "continuing the restore of VM {} as of {}. {progress}",
            vm.name, backup.taken_at
        ));
        let created_vm = vm.restore.as_ref().is_some_and(|restore| restore.created_vm);
        if created_vm {
            settings::warn_if_lacking(backup, &vm);
        }
        identity::warn_if_new_machine(&entry.kept, &vm, created_vm);
        Ok(Begun { vm, entry, created_vm })
    }

    async fn create(&self, entry: &'a Entry) -> Result<Begun<'a>, Error> {
        let vm = create::run(self.cx, self.typed, self.source, self.here, entry, self.name).await?;
        Ok(Begun { vm, entry, created_vm: true })
    }

    async fn replace(&self, entry: &'a Entry, vm: Vm) -> Result<Begun<'a>, Error> {
        let Self { cx, typed, source, here, name } = *self;
        let backup = &entry.kept.backup;
        check_can_take_disk(&vm, entry)?;
        settings::warn_if_image_differs(cx, backup, &vm).await?;
        let is_own = here.is_backup_of(&vm, backup);
        if !is_own {
            warn(&format!(
                "VM {name} gets the disk of another VM: {} of cluster {}",
                backup.id, backup.cluster
            ));
        }
        let body = request(typed, source, entry, for_disk(backup, &(&vm).into(), is_own));
        let (target, look) =
            (path::of("vms", &vm.id.to_string(), "/restore")?, format!("holm vm show {name}"));
        // A cell has a version of its own.
        if here.tracks_restores || vm.cell.is_some() {
            match cx.client.write(Method::PUT, &target, &body, &look).await {
                Ok(vm) => {
                    identity::warn_if_new_machine(&entry.kept, &vm, false);
                    return Ok(Begun { vm, entry, created_vm: false });
                }
                Err(error) if has_code(&error, Code::NoSuchRoute) => {}
                Err(error) => return Err(error),
            }
        }
        volumes::refuse_untracked(backup)?;
        warn(&format!(
            "{} Until this command has finished, VM {name} keeps its current disk and can be started on it",
            create::UNTRACKED
        ));
        if backup.guest_instance_id() != vm.id {
            warn(&format!(
                "cloud-init will treat VM {name} as a new machine, and run its user data on the restored disk"
            ));
        }
        Ok(Begun { vm, entry, created_vm: false })
    }
}

/// The backup of an unfinished restore may have been deleted since, for example by `--keep`.
fn warn_if_backup_differs(vm: &Vm, entry: &Entry) {
    let backup = &entry.kept.backup;
    if let Some(restore) = vm.awaited_restore().filter(|restore| !is_of(restore, backup)) {
        warn(&format!(
            "the unfinished restore of VM {} used the backup from {}. This command uses the backup from {} instead",
            vm.name, restore.taken_at, backup.taken_at
        ));
    }
}

fn taken(vm: &Vm, typed: &Restore) -> Error {
    let name = &vm.name;
    if let Some(restore) = vm.awaited_restore() {
        let detail = format!("there is a VM `{name}` already, with another restore that is unfinished");
        return Error::Failed { detail, hint: restore.next_step.clone() };
    }
    let hint = match (&typed.name, &vm.node) {
        (Some(_), _) => "choose another name".to_owned(),
        (None, None) => format!(
            "use --name to give the new VM another name. VM `{name}` has no node and no disk, so you can also run `holm vm delete \
             {name}` and repeat this command"
        ),
        (None, Some(_)) => format!(
            "use --name to give the new VM another name. To overwrite the disk of `{name}` instead, stop the VM and add \
             --replace-disk. Its current disk then moves to the trash"
        ),
    };
    Error::Failed { detail: format!("there is a VM `{name}` already"), hint: Some(hint) }
}

fn check_can_take_disk(vm: &Vm, entry: &Entry) -> Result<(), Error> {
    let name = &vm.name;
    let backup = &entry.kept.backup;
    let has_only_volumes = backup.vm.disk_gib == Some(0) && !backup.volumes.is_empty();
    if entry.kept.disk.is_none() && !has_only_volumes {
        let detail = "there is no disk in the backup, because the VM had none".to_owned();
        let hint =
            "a VM gets its disk when it first starts. Name the folder of a backup that was made after that";
        return Err(Error::Failed { detail, hint: Some(hint.to_owned()) });
    }
    check_has_node(vm)?;
    if vm.task_state.is_none() && matches!(vm.status, VmStatus::Shutoff | VmStatus::Error) {
        return Ok(());
    }
    let hint = Some(format!("stop it first with `holm vm stop {name}`"));
    Err(Error::Failed {
        detail: format!("VM `{name}` is {}, so its disk cannot be replaced", vm.status),
        hint,
    })
}

fn check_has_node(vm: &Vm) -> Result<(), Error> {
    let name = &vm.name;
    if vm.node.is_some() {
        return check_node_is_up(vm);
    }
    let hint = Some(format!("run `holm vm delete {name}`, and then restore it without --replace-disk"));
    Err(Error::Failed { detail: format!("VM `{name}` is on no node"), hint })
}

fn check_node_is_up(vm: &Vm) -> Result<(), Error> {
    let (name, Some(node), Some(false)) = (&vm.name, &vm.node, vm.node_up) else { return Ok(()) };
    let hint = format!(
        "start that node. If it is permanently lost, run `holm node replace {node}` and `holm vm delete {name}`, and then \
         restore the VM without --replace-disk"
    );
    Err(Error::Failed { detail: format!("VM `{name}` is on node `{node}`, which is down"), hint: Some(hint) })
}
