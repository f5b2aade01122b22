//! Runs a backup schedule before, during and after a fault, and then tries to restore every backup that it has made.
//!
//! Each fault gets a new cluster of one node, because the peers of a rewound node would bring it up to date. The commands also
//! work with releases that have no grace period.

mod bucket;
mod site;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

use self::site::Site;
use super::files;
use crate::history::backup_faults::{BackupFault, Episode, Witnessed};
use crate::seed;

/// The size of the data at the start of the disk, which the backups before the fault share.
const SHARED_BYTES: usize = 256 << 10;
/// The place of the block that differs in each backup.
const CHANGING_OFFSET: u64 = 6 << 20;

/// Runs `count` episodes, and repeats a fault only after all others. Their repositories and logs stay in `dir`.
pub async fn run(seed: u64, count: u64, dir: &Path) -> Vec<Episode> {
    let (mut faults, mut episodes) = (BackupFault::ALL, Vec::new());
    faults.shuffle(&mut seed::stream(seed, "backup faults", 0));
    for (number, fault) in (0..count).zip(faults.into_iter().cycle()) {
        // Two runs follow the fault. They fill all places after the loss of a disk, and otherwise leave one.
        let keep_last = if fault == BackupFault::RecreatedDisk { 1 } else { 3 };
        let mut episode = Episode {
            fault,
            keep_last,
            took_hold: false,
            backups: Vec::new(),
            refusals: Vec::new(),
            failure: None,
        };
        let (dir, rng) = (dir.join(format!("episode-{number}")), seed::stream(seed, "backup guest", number));
        let result = Box::pin(run_episode(&mut episode, &dir, rng)).await;
        episode.failure = result.err().map(|error| format!("{error:#}"));
        episodes.push(episode);
    }
    episodes
}

async fn run_episode(episode: &mut Episode, dir: &Path, rng: StdRng) -> Result<()> {
    let site = Box::pin(Site::start(dir, rng)).await?;
    let mut tester = Tester { site, episode, disk: 0, aside: dir.join("aside") };
    let result = Box::pin(tester.run()).await;
    result.and(tester.site.cluster.save_logs(dir))
}

struct Tester<'a> {
    site: Site,
    episode: &'a mut Episode,
    disk: u32,
    /// The place of the file that is away, or of the older data directory.
    aside: PathBuf,
}

impl Tester<'_> {
    async fn run(&mut self) -> Result<()> {
        let fault = self.episode.fault;
        self.site.prepare(fault == BackupFault::ShortListing, self.episode.keep_last).await?;
        self.site.write(0, SHARED_BYTES).await?;
        self.back_up().await?;
        let packs = files::list(&self.site.store.join("data"), "data");
        let (pack, _) = packs.into_iter().max_by_key(|(_, bytes)| *bytes).context("the store has no pack")?;
        if fault == BackupFault::RewoundNode {
            self.site.copy_node(&self.aside).await?;
        }
        let id = self.back_up().await?;
        let victim = if fault == BackupFault::SnapshotAway { format!("snapshots/{id}") } else { pack };

        self.inject(&victim).await?;
        // Otherwise the next backup would repair the earlier ones.
        self.site.write(0, SHARED_BYTES).await?;
        self.back_up().await?;
        for command in ["backup prune", "backup repository scan nas", "backup prune"] {
            self.attempt(command).await?;
        }
        self.episode.took_hold = fault != BackupFault::ShortListing || self.site.bucket.has_omitted();
        self.undo(&victim).await?;

        self.attempt("backup check --read-all").await?;
        self.back_up().await?;
        self.attempt("backup prune").await?;
        for (at, backup) in self.episode.backups.iter_mut().enumerate() {
            let vm = format!("restored-{at}");
            let result =
                self.site.attempt(&format!("backup restore {} --name {vm} --off", backup.id)).await?;
            backup.restored = Some(match result {
                Ok(_) => Ok(self.site.fingerprint(&vm).await?),
                Err(error) => Err(error),
            });
        }
        Ok(())
    }

    async fn inject(&mut self, victim: &str) -> Result<()> {
        let file = self.site.store.join(victim);
        match self.episode.fault {
            BackupFault::ShortListing => self.site.bucket.omit(Some(victim)),
            BackupFault::PackAway | BackupFault::SnapshotAway => fs::rename(file, &self.aside)?,
            BackupFault::ChangedByte => flip_byte(&file)?,
            BackupFault::RewoundNode => {
                self.site.rewind_node(&self.aside).await?;
                ensure!(self.site.backups().await?.len() == 1, "the rewound node lists a later backup");
            }
            BackupFault::RecreatedDisk => {
                self.site.run("vm stop db").await?;
                fs::remove_file(self.site.disk_file("db").await?)?;
                self.site.run("vm rebuild db").await?;
                self.disk += 1;
            }
        }
        Ok(())
    }

    async fn undo(&mut self, victim: &str) -> Result<()> {
        let file = self.site.store.join(victim);
        match self.episode.fault {
            BackupFault::ShortListing => self.site.bucket.omit(None),
            BackupFault::PackAway | BackupFault::SnapshotAway => {
                fs::create_dir_all(file.parent().context("the file has no folder")?)?;
                fs::rename(&self.aside, file)?;
            }
            // A file that Holm has deleted does not come back.
            BackupFault::ChangedByte if file.exists() => flip_byte(&file)?,
            BackupFault::RewoundNode => self.attempt("backup repository take-over nas").await?,
            BackupFault::ChangedByte | BackupFault::RecreatedDisk => {}
        }
        Ok(())
    }

    /// Runs the schedule with its check, expiry and prune. Returns the id of the new backup.
    async fn back_up(&mut self) -> Result<String> {
        self.site.write(CHANGING_OFFSET, files::BLOCK_BYTES as usize).await?;
        let saved = self.site.fingerprint("db").await?;
        self.site.run("backup schedule run nightly").await?;
        let listed = self.site.backups().await?;
        let id = listed.into_iter().find(|id| self.episode.backups.iter().all(|it| it.id != *id));
        let id = id.context("the run succeeded, but its backup is not listed")?;
        self.episode.backups.push(Witnessed { id: id.clone(), disk: self.disk, saved, restored: None });
        Ok(id)
    }

    async fn attempt(&mut self, command: &str) -> Result<()> {
        let refusal = self.site.attempt(command).await?.err();
        self.episode.refusals.extend(refusal.map(|error| format!("{command}: {error}")));
        Ok(())
    }
}

/// A second call undoes the first.
fn flip_byte(file: &Path) -> std::io::Result<()> {
    let mut bytes = fs::read(file)?;
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(file, bytes)
}
