//! The requests about the backups of detached volumes. A restore never overwrites data, so it needs a free name or a volume
//! that has none.

use holm_api::Code;
use holm_api::backups::{BackupChoiceQuery, BackupListQuery, RestoreBackup};
use holm_model::access::AccessRole;
use holm_model::backup::{Backup, SavedVolume, VOLUME_PREFIX, VolumeRestore};
use holm_model::backups::newest;
use holm_model::backups::volumes::{best, is_vacant, node_of, position_in};
use holm_model::command::{BackupChange, BackupRequest};
use holm_model::disk_series::of_disk;
use holm_model::node::Node;
use holm_model::reply::Kind;
use holm_model::resources::{Inventory, ResourceClass};
use holm_model::version::Feature;
use holm_model::volume::Volume;
use holm_model::{DiskId, NodeId, State, VolumeId};
use holm_node_base::app::App;
use uuid::Uuid;

use super::{catalog, command};
use crate::{Accepted, Basis, Failure, Intent, Project, Result, perform, require_feature, timestamp};

/// The newest backup of the volume that `word` names. None if it is meant for a VM, or is an id.
pub fn choose<'a>(
    state: &'a State,
    project: &Project,
    word: &str,
    query: &BackupChoiceQuery,
) -> Result<Option<&'a Backup>> {
    let list = |vm: Option<String>| {
        let repository = query.repository.clone();
        let filter = BackupListQuery { all_projects: vm.is_none(), vm, repository, ..Default::default() };
        catalog::list(state, project, &filter)
    };
    let name = match word.strip_prefix(VOLUME_PREFIX) {
        Some(name) => name,
        None if project.find_vm(state, word).is_ok() || !list(Some(word.to_owned()))?.is_empty() => {
            return Ok(None);
        }
        None => word,
    };
    let mut own = Vec::new();
    if let Ok(id) = crate::volumes::find(state, project, name) {
        own = list(None)?;
        own.retain(|it| position_in(state, &state.volumes[&id], it).is_some());
    }
    if own.is_empty() {
        // A VM may have had the volume since its last own backup.
        let named = list(Some(format!("{VOLUME_PREFIX}{name}")))?;
        let series = Vec::from_iter(named.iter().filter_map(|it| Some(it.content.volume.as_ref()?.series)));
        own = list(None)?;
        own.retain(|it| it.content.series.iter().any(|one| series.contains(one)));
    }
    let Some(chosen) = best(state, &own) else { return Ok(None) };
    let newer = newest(state, own.iter().copied()).filter(|it| it.id != chosen.id);
    let dated = |it: &Backup| format!("{} from {}", it.short_id(), timestamp(it.content.taken_at));
    let (detail, hint) = match (&chosen.content.vm, newer) {
        (None, None) => return Ok(Some(chosen)),
        (Some(vm), _) => (
            format!(
                "the newest intact data of volume `{name}` is in backup {} of VM `{}`",
                dated(chosen),
                vm.name
            ),
            format!(
                "to get it with a copy of that VM, run `holm backup restore {} --name COPY`",
                chosen.short_id()
            ),
        ),
        (None, Some(damaged)) => (
            format!("the newest backup {} of volume `{name}` is damaged", dated(damaged)),
            format!("for the older data instead, give the id of backup {}", dated(chosen)),
        ),
    };
    Err(Failure::new(Code::WrongState, detail).hint(hint))
}

/// Begins the restore of the backup of a volume.
pub async fn restore(
    app: &App,
    intent: &Intent,
    backup: &Backup,
    options: &RestoreBackup,
) -> Result<Accepted> {
    let saved = backup.content.volume.as_deref().expect("the backup is of a volume");
    let project =
        Project::new(&intent.caller, Some(options.project.as_ref().unwrap_or(&saved.project).clone()))?;
    let (name, id) = (options.name.as_ref().unwrap_or(&saved.name), backup.short_id());
    if options.salvage {
        return Err(Failure::invalid("salvage", "is not available for the backup of a volume")
            .hint("read its intact files with `holm backup extract`, or restore an earlier backup"));
    }
    let is_for_vm = options.replace_disk || options.stop || !options.only_disks.is_empty();
    begin(app, intent, backup, options.node.as_deref(), &|state| {
        let project = project.known(state)?;
        let existing = state.volumes_of(project).find(|it| it.name == *name);
        if existing.is_some_and(|it| !is_vacant(state, it)) || is_for_vm && existing.is_none() {
            let detail = match existing {
                Some(_) => format!("volume `{name}` exists, and the restore of a volume overwrites no data"),
                None => format!("backup {id} is of a volume, so it cannot replace the disks of a VM"),
            };
            return Err(Failure::new(Code::WrongState, detail).hint(format!(
                "to get a second volume, run `holm backup restore {id} --name {}-copy --project {project}`",
                saved.name
            )));
        }
        Ok((0, target(state, backup, saved, (project, name), existing)))
    })
    .await
}

/// Begins to give a volume without data its part of `backup`, which can be that of a VM.
pub async fn refill(app: &App, intent: &Intent, backup: &Backup, id: VolumeId) -> Result<Accepted> {
    begin(app, intent, backup, None, &|state| {
        let found = state.volumes.get(&id).and_then(|it| Some((it, position_in(state, it, backup)?)));
        let (volume, position) = found.ok_or_else(|| Failure::not_found(Kind::Volume, &id.to_string()))?;
        let saved = backup.content.volume.as_deref().cloned().unwrap_or_else(|| SavedVolume {
            series: backup.content.series[position + 1],
            ..describe(state, volume)
        });
        Ok((position, target(state, backup, &saved, (&volume.project, &volume.name), Some(volume))))
    })
    .await
}

/// The volume as a backup would record it now.
pub fn describe(state: &State, volume: &Volume) -> SavedVolume {
    SavedVolume {
        id: volume.id,
        name: volume.name.clone(),
        project: volume.project.clone(),
        size_gib: state.disk_of_volume(volume.id).map_or(0, |disk| disk.size_gib),
        serial: volume.serial(),
        node: node_of(state, volume).unwrap_or_default(),
        series: of_disk(state, volume.id.into()),
    }
}

/// The position of the data in the backup, and the volume that gets it.
type Plan<'a> = &'a (dyn Fn(&State) -> Result<(usize, SavedVolume)> + Sync);

async fn begin(
    app: &App,
    intent: &Intent,
    backup: &Backup,
    node: Option<&str>,
    plan: Plan<'_>,
) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        require_feature(state, Feature::DetachedBackups, "the restore of a detached volume")?;
        let (position, mut volume) = plan(state)?;
        volume.node = choose_node(state, node, &volume)?;
        let restore = VolumeRestore { backup: backup.id, position: position as u32, volume };
        let request = BackupRequest::RestoreVolume(Box::new(restore));
        Ok(command(BackupChange::BeginRun { repository: backup.repository, request }))
    })
    .await
}

fn target(
    state: &State,
    backup: &Backup,
    saved: &SavedVolume,
    (project, name): (&str, &str),
    existing: Option<&Volume>,
) -> SavedVolume {
    let existing = existing.map(|it| describe(state, it));
    let id = existing.as_ref().map_or_else(|| VolumeId(Uuid::new_v4()), |it| it.id);
    // A copy, or older data, must not displace the later backups of the original.
    let all = state.vault.catalog.values().filter(|it| it.content.series.contains(&saved.series));
    let continues = newest(state, all).is_some_and(|it| it.id == backup.id)
        && saved.project == project
        && state.volumes.keys().all(|it| *it == id || of_disk(state, (*it).into()) != saved.series);
    SavedVolume {
        id,
        name: name.to_owned(),
        project: project.to_owned(),
        size_gib: saved.size_gib.max(existing.map_or(0, |it| it.size_gib)),
        series: if continues { saved.series } else { DiskId(Uuid::new_v4()) },
        ..saved.clone()
    }
}

/// The volume's former node if it is available, or else the one with the most free space.
fn choose_node(state: &State, named: Option<&str>, volume: &SavedVolume) -> Result<NodeId> {
    let free_gib = |node: &Node| {
        let capacity = node.inventory.get(&ResourceClass::DiskGb).map_or(0, Inventory::capacity);
        capacity.saturating_sub(node.allocated.get(&ResourceClass::DiskGb))
    };
    let named = named
        .map(|name| state.find_node(name).ok_or_else(|| Failure::unknown_reference("node", Kind::Node, name)))
        .transpose()?;
    let usable = state.nodes.values().filter(|it| it.up && !it.witness);
    let usable = usable.filter(|it| named.map_or(it.enabled, |named| named.id == it.id));
    let best =
        usable.max_by_key(|it| (it.id == volume.node && free_gib(it) >= volume.size_gib, free_gib(it)));
    best.map(|it| it.id).ok_or_else(|| {
        Failure::new(Code::WrongState, format!("no suitable node is available for volume `{}`", volume.name))
            .hint("choose a node from `holm node list` that is up and runs VMs, and give it with --node")
    })
}
