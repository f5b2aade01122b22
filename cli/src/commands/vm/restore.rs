//! `holm vm restore`: creates the VM of a backup, off; gives it its disk; and starts it.

mod fit;
mod images;

use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use bytes::Bytes;
use holm_api::{CreateVm, Deleted, Vm, VmStatus};
use hyper::Method;
use tokio::sync::mpsc;

use super::backup::catalog::Catalog;
use super::backup::kept::{DISK, Kept, join};
use super::backup::{blocking, cannot};
use super::wait::{self, Goal};
use crate::args::vm_backup::Restore;
use crate::client::path;
use crate::client::upload::counted;
use crate::commands::Context;
use crate::error::Error;
use crate::output::{self, text};
use crate::progress::Progress;
use crate::store::{self, Store};

/// Bytes in one read.
const CHUNK: usize = 1 << 20;
/// Chunks that may wait for the network.
const AHEAD: usize = 8;

/// A backup that was found.
struct Found {
    /// The place with the images, if it is there.
    root: Option<String>,
    store: Arc<dyn Store>,
    folder: String,
    kept: Kept,
}

pub async fn run(cx: &Context, typed: &Restore) -> Result<(), Error> {
    let begin = Instant::now();
    let from = typed.from.clone();
    let found = blocking(move || find(&from)).await?;
    let backup = &found.kept.backup;
    if backup.project != cx.project && typed.replace_disk && !cx.is_project_chosen {
        let detail = format!(
            "the backup is of VM `{}` in project `{}`, not in `{}`",
            backup.vm.name, backup.project, cx.project
        );
        let hint = format!("`--project {}` puts the disk back there", backup.project);
        return Err(Error::Failed { detail, hint: Some(hint) });
    }
    if backup.project != cx.project {
        output::note(&format!(
            "the VM was in project {}, and is restored in project {}: --project chooses another",
            backup.project, cx.project
        ));
    }
    let name = typed.name.as_ref().unwrap_or(&backup.vm.name);
    let (target, look) = (path::of("vms", name, "")?, format!("holm vm show {name}"));
    let existing: Option<Vm> = cx.client.find(&target).await?;
    let (vm, is_new) = match (existing, typed.replace_disk) {
        (Some(_), true) if found.kept.disk.is_none() => {
            return Err(Error::failed("there is no disk in the backup: the VM had none"));
        }
        (Some(vm), true) => (vm, false),
        (None, true) => {
            let hint = "leave out --replace-disk to create the VM again".to_owned();
            return Err(Error::Failed { detail: format!("there is no VM `{name}`"), hint: Some(hint) });
        }
        (Some(vm), false) => return Err(taken(&vm, typed)),
        (None, false) => (create(cx, typed, &found, name).await?, true),
    };
    let (limit, id) = (typed.wait.limit(), vm.id.to_string());
    let off = match is_new {
        true => wait::until(cx, vm, Goal::Off, limit.unwrap_or(wait::PLACING)).await,
        false => off(vm),
    };
    let given = match off {
        Ok(vm) => give_disk(cx, &found, vm).await,
        Err(error) => Err(error),
    };
    let vm = match given {
        Ok(vm) => vm,
        Err(error) if is_new => return Err(undo(cx, &id, name, error).await),
        Err(error) => return Err(error),
    };
    let took = |vm: &Vm| {
        let node = vm.node.as_deref().unwrap_or("?");
        let age = &backup.taken_at;
        format!(
            "VM {} restored as of {age}; it is {} on {node} after {}",
            vm.name,
            vm.status,
            text::short(begin.elapsed())
        )
    };
    if typed.off || !backup.was_on {
        return cx.output.done(&vm, &took(&vm));
    }
    let start = path::of("vms", name, "/start")?;
    let vm: Vm = cx.client.write(Method::POST, &start, &(), &look).await?;
    output::warn(&vm.warnings);
    let vm = match limit {
        Some(limit) => wait::until(cx, vm, Goal::Running, limit).await?,
        None => vm,
    };
    cx.output.done(&vm, &took(&vm))
}

/// Opens the backup at `place`, or the latest in it.
fn find(place: &str) -> Result<Found, Error> {
    let store = store::open(place)?;
    let catalog = Catalog::read(&*store, "").map_err(cannot("read", &*store, ""))?;
    let (latest, warnings) = catalog.latest(&*store, |_| true);
    warnings.iter().for_each(|warning| output::note(&format!("warning: {warning}")));
    let Some(latest) = latest else {
        let hint = match catalog.deeper.first() {
            Some(one) => format!("name the VM's folder: `holm vm restore {}`", store.show(group(one))),
            None => "`holm vm backup NAME --to PLACE` makes one; a folder without `vm.json` is incomplete"
                .to_owned(),
        };
        let usable = if warnings.is_empty() { "" } else { " that can be restored" };
        return Err(Error::Failed {
            detail: format!("there is no backup in {place}{usable}"),
            hint: Some(hint),
        });
    };
    let root = store::above(place, if latest.folder.is_empty() { 2 } else { 1 });
    Ok(Found { root, store, folder: latest.folder.clone(), kept: latest.kept.clone() })
}

fn group(folder: &str) -> &str {
    folder.split('/').next().unwrap_or(folder)
}

fn taken(vm: &Vm, typed: &Restore) -> Error {
    let name = &vm.name;
    let hint = match (&typed.name, &vm.node) {
        (Some(_), _) => "choose another name".to_owned(),
        (None, None) => format!(
            "--name gives the new VM another name. `{name}` is on no node and has no disk: `holm vm delete {name}`, then this command \
             creates it again"
        ),
        (None, Some(_)) => format!(
            "--name gives the new VM another name; --replace-disk puts the disk back into `{name}`, which must be off, and whose present \
             disk is lost then"
        ),
    };
    Error::Failed { detail: format!("there is a VM `{name}` already"), hint: Some(hint) }
}

/// The VM, if it is off.
fn off(vm: Vm) -> Result<Vm, Error> {
    let name = &vm.name;
    let no_disk = match (&vm.node, vm.node_up) {
        (None, _) => Some(format!("`holm vm delete {name}`, then restore it without --replace-disk")),
        (Some(node), Some(false)) => Some(format!(
            "start that machine; if it is gone for good, `holm node replace {node}`, `holm vm delete {name}`, and restore it without \
             --replace-disk"
        )),
        _ => None,
    };
    if let Some(hint) = no_disk {
        let place = vm
            .node
            .as_ref()
            .map_or_else(|| "no node".to_owned(), |node| format!("node `{node}`, which is down"));
        return Err(Error::Failed { detail: format!("VM `{name}` is on {place}"), hint: Some(hint) });
    }
    if vm.task_state.is_none() && matches!(vm.status, VmStatus::Shutoff | VmStatus::Error) {
        return Ok(vm);
    }
    let hint = Some(format!("`holm vm stop {}` first", vm.name));
    Err(Error::Failed { detail: format!("VM `{}` is {}", vm.name, vm.status), hint })
}

/// Creates the VM of the backup, off. What its cluster had and this one has not is left out, with a warning.
async fn create(cx: &Context, typed: &Restore, found: &Found, name: &str) -> Result<Vm, Error> {
    let backup = &found.kept.backup;
    let mut images = Vec::new();
    for image in &backup.images {
        images.push(images::ensure(cx, found.root.as_deref(), image).await?);
    }
    let mut images = images.into_iter();
    let Some(image) = images.next() else {
        return Err(Error::failed("the backup does not say from which image the VM was made"));
    };
    let mut body = CreateVm {
        name: name.to_owned(),
        image,
        kernel: images.next(),
        node: match &typed.node {
            Some(node) => Some(node.clone()),
            None => fit::node_that_is_up(cx, backup.vm.node.as_deref()).await?,
        },
        off: true,
        ..backup.vm.clone()
    };
    loop {
        match cx.client.write::<Vm>(Method::POST, "/v1/vms", &body, &format!("holm vm show {name}")).await {
            Ok(vm) => {
                output::warn(&vm.warnings);
                return Ok(vm);
            }
            // What was typed is no setting of a former cluster.
            Err(Error::Problem(problem))
                if problem.field.as_deref() == Some("node") && typed.node.is_some() =>
            {
                return Err(Error::Problem(problem));
            }
            Err(Error::Problem(problem)) => match fit::without(&mut body, &problem) {
                Some(left_out) => output::note(&format!("warning: {left_out}")),
                None => return Err(Error::Problem(problem)),
            },
            Err(error) => return Err(error),
        }
    }
}

/// Deletes the VM that did not get its disk.
async fn undo(cx: &Context, id: &str, name: &str, error: Error) -> Error {
    let delete = async {
        let target = path::of("vms", id, "")?;
        cx.client.write::<Deleted>(Method::DELETE, &target, &(), "holm vm list").await
    };
    output::note(&match delete.await {
        Ok(_) => format!("VM {name} did not get its disk, and was deleted again"),
        Err(_) => format!("warning: VM {name} did not get its disk: `holm vm delete {name}`"),
    });
    error
}

/// Sends the disk to the node of the VM, which checks its digest.
async fn give_disk(cx: &Context, found: &Found, vm: Vm) -> Result<Vm, Error> {
    let Some(disk) = &found.kept.disk else { return Ok(vm) };
    let (store, name) = (Arc::clone(&found.store), join(&found.folder, DISK));
    let file = blocking(move || store.open(&name).map_err(cannot("read", &*store, &name))).await?;
    let sent = Arc::new(AtomicU64::new(0));
    let target = path::of("vms", &vm.id.to_string(), "/disk")?;
    let sending =
        cx.client.put(&target, &disk.sha256, &sent, disk.bytes, counted(chunks(file), Arc::clone(&sent)));
    let mut sending = std::pin::pin!(sending);
    let progress = Progress::new();
    let mut tick = tokio::time::interval(std::time::Duration::from_millis(200));
    loop {
        tokio::select! {
            done = &mut sending => break done?,
            _ = tokio::signal::ctrl_c() => {
                return Err(Error::failed(format!("interrupted: VM {} did not get its disk", vm.name)));
            }
            _ = tick.tick() => progress.bar("restoring the disk", sent.load(Ordering::Relaxed), disk.bytes),
        }
    }
    cx.client.get(&path::of("vms", &vm.id.to_string(), "")?).await
}

fn chunks(mut file: Box<dyn Read + Send>) -> impl futures::Stream<Item = std::io::Result<Bytes>> + Send {
    let (sender, mut receiver) = mpsc::channel(AHEAD);
    tokio::task::spawn_blocking(move || {
        loop {
            let mut chunk = Vec::with_capacity(CHUNK);
            let read = file.by_ref().take(CHUNK as u64).read_to_end(&mut chunk).map(|_| Bytes::from(chunk));
            let is_end = read.as_ref().is_ok_and(Bytes::is_empty);
            let is_error = read.is_err();
            if is_end || sender.blocking_send(read).is_err() || is_error {
                return;
            }
        }
    });
    futures::stream::poll_fn(move |cx| receiver.poll_recv(cx))
}
