//! Finds, restores and deletes the items of the trash.

pub mod quota;
pub mod second_copy;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use holm_api::{Code, RestoreTrash, TrashEmptied};
use holm_model::access::AccessRole;
use holm_model::disk_snapshot::{Snapshot, SnapshotState};
use holm_model::names::split_cell;
use holm_model::node::Node;
use holm_model::reply::Kind;
use holm_model::trash::{Cause, Source, Stage, TrashItem};
use holm_model::trash_removal::{Obstacle, Removal, node_obstacle, obstacle};
use holm_model::version::Feature;
use holm_model::{Command, ImageId, State, TrashId, command};
use holm_node_base::app::{App, Shared};
use holm_raft::Published;
use holm_wording::Worded;
use tokio::time::Instant;

use super::admission::{Admitted, perform_admitted};
use super::vms::project_option;
use super::{
    Accepted, Basis, Caller, Failure, Intent, Project, READ_TIMEOUT, Result, checked_name, images, perform,
    snapshots,
};

/// How long a restore waits for the node to move the files of a new item.
const PENDING_PATIENCE: Duration = Duration::from_secs(5);
/// How long any request waits for the report of replaced or deleted disks. The CLI tries another node after five seconds.
const REPORT_PATIENCE: Duration = Duration::from_secs(2);
/// How long a deletion waits for the end of a hold. A cell learns shortly after its top that a rollout has ended.
const HOLD_PATIENCE: Duration = Duration::from_secs(5);

/// How long the trash keeps new items, if it keeps any.
pub fn keeps_ms(state: &State) -> Option<u64> {
    Some(state.policy.trash_ms).filter(|ms| *ms > 0 && state.has_trash())
}

/// Whether an operation has finished with the disks of `item`, and their node has not yet reported which it has replaced.
fn awaits_report(state: &State, item: &TrashItem) -> bool {
    let Source::Replaced(operation) = item.source else { return false };
    item.stage == Stage::Pending && !state.operations.get(&operation).is_some_and(|it| state.is_at_work(it))
}

/// Reads a state whose trash has the disks of each finished rebuild or restore. A late item remains pending.
pub async fn read(app: &App, caller: &Caller) -> Result<Arc<Published>> {
    let read = app.raft.read(READ_TIMEOUT).await?;
    let state = &read.state;
    let is_awaited = |item: &&TrashItem| {
        awaits_report(state, item)
            && state.nodes.get(&item.node).is_some_and(|node| node.up)
            && is_listed(state, item, caller, None)
    };
    let awaited: Vec<_> = state.trash.values().filter(is_awaited).map(|item| item.id).collect();
    if awaited.is_empty() {
        return Ok(read);
    }
    until_moved(app, &awaited, Instant::now() + REPORT_PATIENCE).await;
    Ok(app.raft.state())
}

async fn until_moved(app: &App, items: &[TrashId], deadline: Instant) {
    let is_moved = |state: &State, id| state.trash.get(id).is_none_or(|item| item.stage != Stage::Pending);
    let mut states = app.raft.watch();
    let moved = states.wait_for(|now| items.iter().all(|id| is_moved(&now.state, id)));
    let _ = tokio::time::timeout_at(deadline, async { moved.await.is_ok() }).await;
}

/// Whether `caller` sees the item, in the list of `project` or in that of all projects. An item without an owner is in every
/// list of an administrator.
pub fn is_listed(state: &State, item: &TrashItem, caller: &Caller, project: Option<&str>) -> bool {
    let is_replacing = item.stage == Stage::Pending
        && matches!(item.cause, Cause::Rebuilt | Cause::Restored)
        && !awaits_report(state, item);
    let is_owner = match item.project.as_str() {
        "" => caller.role == AccessRole::Administrator,
        owner => caller.project.as_deref().or(project).is_none_or(|project| project == owner),
    };
    item.keeps && item.stage != Stage::Deleting && !is_replacing && is_owner
}

/// Finds an item by its id in any project of the caller, or by its name in `project`. Among several items with that name,
/// `prefers_deleted` selects the only one that came from a deletion.
pub fn find<'a>(
    state: &'a State,
    caller: &Caller,
    project: &Project,
    name: &str,
    prefers_deleted: bool,
) -> Result<&'a TrashItem> {
    let name = state.local_name(name);
    let by_id = name.parse::<TrashId>().ok().and_then(|id| state.trash.get(&id));
    if let Some(item) = by_id.filter(|item| is_listed(state, item, caller, None)) {
        return Ok(item);
    }
    let project = project.known(state)?;
    let (project, bare_name) = name.split_once('/').unwrap_or((project, name));
    let mut named: Vec<_> = state
        .trash
        .values()
        .filter(|it| it.name == bare_name && is_listed(state, it, caller, Some(project)))
        .collect();
    named.retain(|item| bare_name == name || item.project == project);
    if prefers_deleted && named.iter().filter(|item| item.cause == Cause::Deleted).count() == 1 {
        named.retain(|item| item.cause == Cause::Deleted);
    }
    match named.as_slice() {
        [] if split_cell(name).1.is_some() => Err(Failure::not_found(Kind::Trash, name).hint(
            "each cell has its own trash. On its top, run `holm trash list @CELL`, or use /v1/cells/CELL/api/v1/trash",
        )),
        [] => Err(Failure::not_found(Kind::Trash, name)),
        [item] => Ok(item),
        several => Err(Failure::new(
            Code::WrongState,
            format!("the trash has {} items named `{name}`", several.len()),
        )
        .hint("use the id of one of them, which `holm trash list` shows")),
    }
}

/// Refuses to drop the trash of a node in a cluster whose apply does not refuse that yet.
pub(crate) fn check_node_removal(state: &State, node: &Node, confirm_node_off: bool) -> Result<()> {
    let refusal =
        node_obstacle(state, node, confirm_node_off).filter(|_| !state.supports(Feature::KeptTrash));
    refusal.map_or(Ok(()), |message| Err(Failure::new(Code::WrongState, message.worded())))
}

/// The role support can bring an item back, but cannot replace disks or choose the system that boots with them.
pub fn check_restore_options(caller: &Caller, body: &RestoreTrash) -> Result<()> {
    let RestoreTrash { replace_disk, discard_snapshots, kernel, initramfs, name: _, off: _, image } = body;
    if *replace_disk {
        caller.require(AccessRole::Operator, "replacing a disk")
    } else if *discard_snapshots {
        caller.require(AccessRole::Operator, "a restore that discards the item's snapshots")
    } else if image.is_some() || kernel.is_some() || initramfs.is_some() {
        caller.require(AccessRole::Operator, "a restore with another image, kernel or initramfs")
    } else {
        caller.require(AccessRole::Support, "a restore from the trash")
    }
}

/// A restore removes the item, and only a VM that returns as itself gets the item's snapshots back.
fn check_snapshots(state: &State, item: &TrashItem, body: &RestoreTrash) -> Result<()> {
    let described = item.vm.as_ref().filter(|_| item.root().is_some());
    let vm = described.and_then(|vm| state.vms.get(&vm.id));
    let returns = described.is_some() && vm.is_none() && !body.replace_disk;
    // Apply refuses these, and names the options that they lack.
    let is_incomplete = item.disks.is_empty() || vm.is_some() && body.name.is_none() && !body.replace_disk;
    let is_only_copy = |it: &&Snapshot| match state.snapshots.get(&it.id) {
        None => it.state == SnapshotState::Ready,
        // A replacement returns the files of the snapshots that the VM still has.
        Some(present) => snapshots::is_missing(state, present) && !body.replace_disk,
    };
    let names: Vec<_> = item.snapshots.iter().filter(is_only_copy).map(|it| it.name.as_str()).collect();
    if body.discard_snapshots || returns || is_incomplete || names.is_empty() {
        return Ok(());
    }
    let detail = format!(
        "this restore would delete the snapshots that only the item `{}` has: {}",
        item.name,
        names.join(", ")
    );
    let first = match keeps_ms(state) {
        Some(_) => "",
        None => "turn the trash on with `holm cluster policy set --trash 24h`, ",
    };
    let keep = vm.map(|vm| {
        format!(
            "to get them back, {first}move the present VM to the trash with `holm vm delete {}{}`, and run `holm trash restore {}`. \
             Otherwise, ",
            vm.name,
            project_option(&vm.project),
            item.id
        )
    });
    let hint = format!("{}add --discard-snapshots to restore only the disks", keep.unwrap_or_default());
    Err(Failure::new(Code::WrongState, detail).hint(hint))
}

/// Begins the restore of an item, in the item's project. `reserved` is the item for which the top has reserved its quota.
pub async fn restore(
    app: &Shared,
    intent: &Intent,
    name: &str,
    body: &RestoreTrash,
    reserved: Option<TrashId>,
) -> Result<(TrashId, Admitted)> {
    check_restore_options(&intent.caller, body)?;
    intent.refuse_if_match()?;
    body.name.as_deref().map(checked_name).transpose()?;
    let (mut in_project, mut id) = (intent.clone(), TrashId::default());
    let deadline = Instant::now() + PENDING_PATIENCE;
    let read = read(app, &intent.caller).await?;
    // A repeated request no longer finds its item, and gets its first response.
    if let Ok(item) = find(&read.state, &intent.caller, &intent.project, name, !body.replace_disk) {
        id = item.id;
        in_project.project = if item.project.is_empty() {
            intent.project.clone()
        } else {
            intent.project.of_record(&item.project)
        };
        until_moved(app, &[id], deadline).await;
        if body.replace_disk && in_project.answered(&read.state)?.is_none() {
            Box::pin(super::restores::space::check_trash(app, &read.state, item)).await?;
        }
    }
    let build = |state: &State| {
        let item = find(state, &intent.caller, &intent.project, name, !body.replace_disk)?;
        // Only a VM with a node can take disks, so the usual advice would not help.
        let vm = item.vm.as_ref().and_then(|vm| state.vms.get(&vm.id)).filter(|_| body.name.is_none());
        vm.map_or(Ok(()), |vm| crate::vms::lost::check_has_no_left_disk(state, vm))?;
        check_snapshots(state, item, body)?;
        let image = |image: &String| {
            images::find_for_vm(state, in_project.project.name(), "image", image).map(|it| it.id)
        };
        let spec =
            item.vm.as_ref().filter(|_| item.root().is_some() && !body.replace_disk).map(|vm| &vm.spec);
        let boot_file = |field: &str, own: Option<ImageId>, given: &Option<String>| match (own, given) {
            (Some(_), Some(given)) => {
                let image = images::find_for_vm(state, in_project.project.name(), field, given)?;
                images::check_use(field, image).map(|()| Some(image.id))
            }
            (None, Some(_)) => {
                Err(Failure::invalid(field, "applies only to the restore of a VM that had one"))
            }
            (Some(own), None) if !state.images.contains_key(&own) => {
                Err(Failure::invalid(field, "is required, because the VM's own was deleted")
                    .hint(format!("import it again, and add `--{field} IMAGE` to `holm trash restore`")))
            }
            (_, None) => Ok(None),
        };
        Ok(Command::RestoreTrash(command::RestoreTrash {
            kernel: boot_file("kernel", spec.and_then(|spec| spec.kernel), &body.kernel)?,
            initramfs: boot_file("initramfs", spec.and_then(|spec| spec.initramfs), &body.initramfs)?,
            item: item.id,
            name: body.name.clone(),
            replaces: body.replace_disk,
            off: body.off,
            image: body.image.as_ref().map(image).transpose()?,
            admitted: None,
            is_reserved: item.from_top && reserved == Some(item.id),
        }))
    };
    Ok((id, perform_admitted(app, &in_project, Basis::Fresh, &build).await?))
}

/// Deletes one item permanently.
pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<(TrashEmptied, Accepted)> {
    let one = |state: &State| {
        let item = find(state, &intent.caller, &intent.project, name, false)?;
        let is_id = state.local_name(name).parse::<TrashId>().is_ok_and(|id| id == item.id);
        Ok(vec![(item.id, if is_id { Removal::ById } else { Removal::ByName })])
    };
    delete_items(app, intent, &one, true).await
}

/// Deletes the items of the request's project, or of all projects, and names those that stay.
pub async fn empty(app: &App, intent: &Intent, all_projects: bool) -> Result<(TrashEmptied, Accepted)> {
    let all = |state: &State| {
        let project = (!all_projects).then_some(intent.project.known(state)?);
        let listed = state.trash.values().filter(|it| is_listed(state, it, &intent.caller, project));
        Ok(listed.map(|item| (item.id, Removal::Emptying)).collect())
    };
    delete_items(app, intent, &all, all_projects).await
}

/// Lists the items that a request is about.
type Choice<'a> = dyn Fn(&State) -> Result<Vec<(TrashId, Removal)>> + Sync + 'a;

async fn delete_items(
    app: &App,
    intent: &Intent,
    choose: &Choice<'_>,
    includes_unowned: bool,
) -> Result<(TrashEmptied, Accepted)> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    read(app, &intent.caller).await?;
    let has_hold = |state: &State| {
        choose(state).unwrap_or_default().iter().any(|(id, removal)| {
            matches!(obstacle(state, &state.trash[id], *removal), Some(Obstacle::Rollout(_)))
        })
    };
    let mut states = app.raft.watch();
    let released = states.wait_for(|now| !has_hold(&now.state));
    let _ = tokio::time::timeout(HOLD_PATIENCE, async { released.await.is_ok() }).await;
    let chosen = parking_lot::Mutex::default();
    let accepted = perform(&app.raft, intent, Basis::Fresh, |state| {
        require_trash(state)?;
        let (mut items, mut warnings) = (Vec::new(), Vec::new());
        for (id, removal) in choose(state)? {
            let item = &state.trash[&id];
            let why = match obstacle(state, item, removal) {
                // Apply refuses this.
                Some(Obstacle::Restoring) if removal != Removal::Emptying => None,
                Some(Obstacle::Restoring) => {
                    warnings.push(format!("`{}` is kept, because it is being restored", item.name));
                    continue;
                }
                Some(Obstacle::Rollout(number)) => {
                    Some(format!("rollout {number} is open and needs it for an undo"))
                }
                Some(Obstacle::OnlyCopy) => Some("it may be the only copy of a disk".to_owned()),
                None => (item.project.is_empty() && !includes_unowned)
                    .then(|| "it belongs to no project".to_owned()),
            };
            match why.map(|why| format!("`{}` is kept, because {why}", item.name)) {
                None => items.push(id),
                Some(kept) if removal == Removal::Emptying => {
                    warnings.push(format!("{kept}. To delete it, run `holm trash empty {id}`"))
                }
                Some(kept) => {
                    let hint = format!("to delete it, run `holm trash empty {id}`");
                    return Err(Failure::new(Code::WrongState, kept).hint(hint));
                }
            }
        }
        let nodes: BTreeSet<_> = items.iter().map(|id| state.trash[id].node).collect();
        let down = nodes.iter().filter_map(|node| state.nodes.get(node)).filter(|node| !node.up);
        warnings.extend(
            down.map(|node| format!("node `{}` is down, so it keeps the files until it returns", node.name)),
        );
        *chosen.lock() = (items.iter().map(|id| id.0).collect(), warnings);
        Ok(Command::EmptyTrash(command::EmptyTrash { items }))
    })
    .await?;
    let (deleted, warnings): (Vec<_>, _) = chosen.into_inner();
    // The next request may need the space.
    let is_freed = |state: &State, id| {
        state
            .trash
            .get(&TrashId(id))
            .is_none_or(|item| state.nodes.get(&item.node).is_none_or(|node| !node.up))
    };
    let freed = states.wait_for(|now| deleted.iter().all(|id| is_freed(&now.state, *id)));
    let _ = tokio::time::timeout(REPORT_PATIENCE, async { freed.await.is_ok() }).await;
    Ok((TrashEmptied { deleted, warnings }, accepted))
}

/// Refuses a request that would otherwise finish an upgrade as its side effect.
pub fn require_trash(state: &State) -> Result<()> {
    if state.has_trash() {
        return Ok(());
    }
    Err(Failure::new(
        Code::WrongState,
        "the cluster has no trash and no list of orphans until its upgrade is finished",
    )
    .hint("upgrade all nodes, and run `holm cluster upgrade`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replaced_disk_is_listed_while_its_node_is_down() {
        let stored = include_bytes!("../../../raft/model/tests/golden/snapshot-trash.mp");
        let mut state = holm_model::snapshot::decode(stored).unwrap();
        let item = TrashItem {
            stage: Stage::Pending,
            cause: Cause::Rebuilt,
            source: Source::Replaced(holm_model::OperationId::default()),
            keeps: true,
            ..state.trash.values().next().unwrap().clone()
        };
        state.nodes.remove(&item.node);
        assert!(is_listed(&state, &item, &Caller::new("anna".into(), AccessRole::Administrator, None), None));
    }

    #[test]
    fn only_an_option_discards_snapshots() {
        let stored = include_bytes!("../../../raft/model/tests/golden/snapshot-trash.mp");
        let mut state = holm_model::snapshot::decode(stored).unwrap();
        let mut item = state.trash.values().next().unwrap().clone();
        item.disks[0].volume = None;
        let copy = RestoreTrash { name: Some("copy".into()), ..RestoreTrash::default() };
        assert!(check_snapshots(&state, &item, &copy).is_err(), "the VM exists, so the item becomes a copy");
        assert!(check_snapshots(&state, &TrashItem { snapshots: Vec::new(), ..item.clone() }, &copy).is_ok());

        state.policy.trash_ms = 0;
        let hint = check_snapshots(&state, &item, &copy).unwrap_err().hint.unwrap();
        assert!(hint.contains("turn the trash on"), "the advised deletion must keep the present VM: {hint}");

        let discarding = RestoreTrash { discard_snapshots: true, ..copy.clone() };
        assert!(check_snapshots(&state, &item, &discarding).is_ok());
        let support = Caller::new("desk".into(), AccessRole::Support, None);
        assert!(check_restore_options(&support, &discarding).is_err());

        state.vms.remove(&item.vm.as_ref().unwrap().id);
        assert!(check_snapshots(&state, &item, &copy).is_ok());
        item.vm = None;
        assert!(check_snapshots(&state, &item, &copy).is_err(), "the item becomes volumes");
    }
}
