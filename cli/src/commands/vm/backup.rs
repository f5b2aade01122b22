//! `holm vm backup`: brings VMs from their nodes to a place that this machine reaches, one after another.
//!
//! ```text
//! PLACE/web/2027-01-31T020000.125Z/disk.raw.zst.age      the root disk, if there is one; `web@shop` is VM `web` of project `shop`
//!                                  volume-1.raw.zst.age  the first local volume, if there is one
//!                                  vm.json.age           the record
//!                                  key.age               the key of these files, under the passphrase
//!                                  vm.json               written last: without it, the folder is no backup
//! PLACE/images/                                          what VMs there were made from, for another cluster
//! ```
//!
//! A plain backup has no key and no `.age` in its names, and its `vm.json` is the record.

pub mod catalog;
pub mod images;
pub(super) mod interrupt;
pub mod keys;
mod receive;
pub mod record;
mod report;
mod retention;
mod selection;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use holm_api::Code;
use holm_api::backup::LATEST_FORMAT;

use self::catalog::Catalog;
use self::interrupt::Signals;
use self::keys::Keyring;
use self::receive::Received;
use self::record::{BackupRecord, group_of};
use self::selection::SelectedVm;
use crate::args::vm_backup::Backup;
use crate::client::path;
use crate::commands::Context;
use crate::commands::vm::power::seconds;
use crate::error::Error;
use crate::output;
use crate::output::record::vm_backup::{SavedVm, SavedVolume};
use crate::store::{self, Cipher, Store};

/// The place that a command writes to, and its encryption there.
struct Target {
    store: Arc<dyn Store>,
    keyring: Arc<Keyring>,
    cipher: Cipher,
}

impl Target {
    /// The error beside the result means that the backups are plain.
    fn open(store: Arc<dyn Store>, passphrase_file: Option<&Path>) -> Result<(Self, Option<Error>), Error> {
        let (keyring, unencrypted) = keys::for_backup(&*store, passphrase_file)?;
        let cipher = keyring.for_writing(&*store).map_err(cannot("read", &*store, ""))?;
        Ok((Self { store, keyring: Arc::new(keyring), cipher }, unencrypted))
    }
}

pub async fn run(cx: &Context, typed: &Backup) -> Result<(), Error> {
    let (place, allow_unmounted) = (typed.to.clone(), typed.allow_unmounted);
    let store = blocking(move || store::open_target(&place, allow_unmounted)).await?;
    let (vms, unsaved) = selection::of(cx, typed).await?;
    if vms.is_empty() {
        return unsaved.map_or_else(|| cx.output.nothing("there are no VMs to back up"), Err);
    }
    // A store that cannot be used is reported before any guest is paused.
    let file = typed.passphrase_file.clone();
    let (target, unencrypted) = blocking(move || Target::open(store, file.as_deref())).await?;
    let mut signals = Signals::catch()?;
    let mut failed = unsaved;
    // A VM that cannot be saved keeps no other from it: each error is printed, the last one at the end.
    for vm in &vms {
        let name = &vm.shown;
        let saved = tokio::select! {
            saved = save(cx, &target, vm, typed) => saved,
            () = signals.next() => {
                signals.clean_up(&target.store).await;
                failed.inspect(|earlier| earlier.print(cx.output.format));
                let hint = Some("run the command again".to_owned());
                return Err(Error::Failed { detail: format!("the command was interrupted, and VM {name} was not saved"), hint });
            }
        };
        let error = match saved {
            Ok((saved, not_pruned)) => {
                saved.left_out.iter().for_each(|what| {
                    output::note(&format!("warning: not included in the backup of VM {name}: {what}"))
                });
                cx.output.done(&saved, &saved.sentence())?;
                let Some(error) = not_pruned else { continue };
                error.about(&format!("VM {name} was saved, but --keep failed"))
            }
            Err(error) => error.about(&format!("VM {name} was not saved")),
        };
        if let Some(earlier) = failed.replace(error) {
            earlier.print(cx.output.format);
        }
    }
    if let (Some(unencrypted), Some(_)) = (&unencrypted, &failed) {
        unencrypted.print(cx.output.format);
    }
    failed.or(unencrypted).map_or(Ok(()), Err)
}

/// Saves one VM. The error beside the result is that of `--keep`.
async fn save(
    cx: &Context,
    Target { store, keyring, cipher }: &Target,
    vm: &SelectedVm,
    typed: &Backup,
) -> Result<(SavedVm, Option<Error>), Error> {
    let begin = Instant::now();
    let target = path::of(
        "vms",
        &vm.key,
        &format!("/backup?max_pause_s={}", seconds("--max-pause", typed.max_pause)?),
    )?;
    let response = match cx.client.open(&format!("{target}&format={LATEST_FORMAT}")).await {
        // A node of an earlier release does not know the parameter. A VM with local volumes is refused without it.
        Err(Error::Problem(problem)) if problem.code == Code::InvalidQuery => cx.client.open(&target).await?,
        opened => opened?,
    };
    let received = receive::receive(response, &vm.shown, store, cipher).await?;
    let Received { backup, folder, disk, volume_files, .. } = &received;
    let volumes = backup.volumes.iter().zip(volume_files);
    images::save(cx, store, cipher, &vm.key, &backup.images, selection::has_all_projects(cx, typed)).await?;
    let saved = SavedVm {
        vm: backup.vm.name.clone(),
        place: store.show(folder),
        disk_bytes: backup.disk_bytes,
        saved_bytes: disk.as_ref().map(|disk| cipher.stored_bytes(disk.bytes)),
        volumes: volumes
            .map(|(volume, file)| SavedVolume {
                name: volume.name.clone(),
                size_gib: volume.size_gib,
                saved_bytes: cipher.stored_bytes(file.bytes),
            })
            .collect(),
        took_ms: 0,
        paused_ms: backup.paused_ms,
        frozen: backup.frozen,
        freeze_problem: backup.freeze_problem.clone(),
        left_out: backup.left_out.clone(),
        deleted: Vec::new(),
    };
    let (store, keyring, keep) = (Arc::clone(store), Arc::clone(keyring), typed.keep);
    let id = backup.id.to_string();
    let Pruned { deleted, error } = blocking(move || commit(&*store, &keyring, received, keep)).await?;
    let took_ms = u64::try_from(begin.elapsed().as_millis()).unwrap_or(u64::MAX);
    report::stored(cx, &id, &vm.shown).await;
    Ok((SavedVm { took_ms, deleted, ..saved }, error))
}

/// The result of `--keep`.
#[derive(Debug, Default)]
struct Pruned {
    deleted: Vec<String>,
    error: Option<Error>,
}

/// Writes the record, which completes the backup, and applies `--keep`.
fn commit(
    store: &dyn Store,
    keyring: &Keyring,
    received: Received,
    keep: Option<u32>,
) -> Result<Pruned, Error> {
    let Received { mut backup, folder, disk, volume_files, cipher } = received;
    let others = std::mem::take(&mut backup.other_excluded_serials);
    let group = group_of(&backup);
    // Only backups that existed before this one can be deleted, so two commands never delete each other's result.
    let earlier = Catalog::read(store, &group, keyring).map_err(cannot("read", store, &group))?;
    let kept = BackupRecord { backup, disk, volume_files, order: Some(earlier.next_order()), cipher };
    let files = store.list(&folder).map_err(cannot("read", store, &folder))?;
    if let Some(damage) = catalog::damage(&kept, &folder, &files) {
        let hint = Some("check the store, and run the command again".to_owned());
        return Err(Error::Failed { detail: format!("{}: {damage}", store.show(&folder)), hint });
    }
    kept.write(store, &folder).map_err(cannot("write", store, &folder))?;
    let Some(keep) = keep else { return Ok(Pruned::default()) };
    let mut deleted = Vec::new();
    let pruned = retention::prune(store, &earlier, &kept, &folder, (keep as usize, &others), &mut deleted);
    Ok(Pruned { deleted, error: pruned.map_err(cannot("delete older backups in", store, &group)).err() })
}

/// The `map_err` of work in a store.
pub fn cannot(what: &str, store: &dyn Store, name: &str) -> impl FnOnce(std::io::Error) -> Error + use<> {
    let text = format!("cannot {what} {}", store.show(name));
    move |error| Error::failed(format!("{text}: {error}"))
}

/// Runs work that waits for a disk or a store.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    tokio::task::spawn_blocking(work).await.map_err(|error| Error::failed(error.to_string()))?
}
