//! `defaults`: runs random documented commands without any option that discards data, also on nearly full disks.
//!
//! The daemons and their files are real. The VMs are simulated, and the tester writes for their guests.

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::statvfs::statvfs;
use rand::seq::SliceRandom;
use serde::{Deserialize, Serialize};

use super::stored::StoredRun;
use super::{TestContext, TestResult};
use crate::checker::{kept_markers, no_leftovers};
use crate::harness::{binary, wait_for};
use crate::history::defaults::{Kind, Step};
use crate::report::Counts;
use crate::seed;
use crate::workload::disks::Cli;
use crate::workload::disks::defaults::Workload;
use crate::workload::disks::files::Storage;

/// Holm reserves this part of a small file system.
const RESERVED_SHARE: u64 = 10;
/// The space above that reserve on a nearly full disk. It suffices for markers, but not for a copy of a disk.
const MARGIN_BYTES: u64 = 3 << 20;
/// Time limit for files to arrive in the trash.
const LIMIT: Duration = Duration::from_secs(15);
/// The steps that a run may add until each kind of command has succeeded.
const EXTRA_STEPS: usize = 40;

#[derive(Serialize, Deserialize)]
pub(super) struct Evidence {
    steps: Vec<Step>,
    ended: Vec<String>,
    left: Vec<String>,
}

/// A round has each kind of command once. In every second round, the disks are nearly full.
pub(super) async fn run(context: &mut TestContext) -> Result<Evidence> {
    let (cluster, seed) = (&context.cluster, context.options.seed);
    let endpoints = Vec::from_iter(cluster.daemons.iter().map(|daemon| daemon.addresses.api.to_string()));
    let mut workload = Workload {
        cli: Cli { program: binary::holm()?, endpoints: endpoints.join(",") },
        storage: Storage(
            context.nodes().into_iter().zip(cluster.scratch.disks.iter().map(|it| it.bound_dir())).collect(),
        ),
        backups: cluster.scratch.path().join("backups"),
        rng: seed::stream(seed, "commands", 0),
        steps: Vec::new(),
    };
    workload.prepare(cluster.daemons[0].client()).await?;
    let mut planned = vec![(Kind::Create, false); 3];
    for round in 0..context.options.rounds {
        let mut kinds = Kind::ALL;
        kinds.shuffle(&mut seed::stream(seed, "kinds", round));
        planned.extend(kinds.map(|kind| (kind, round % 2 == 1)));
    }
    for number in 0..planned.len() + EXTRA_STEPS {
        let lacking = kept_markers::never_succeeded(&workload.steps).map(|kind| (kind, false));
        let Some((kind, is_nearly_full)) = planned.get(number).copied().or(lacking) else { break };
        cluster.scratch.disks.iter().try_for_each(|disk| set_ballast(disk.mount_point(), is_nearly_full))?;
        let mut step = workload.step(kind, is_nearly_full).await?;
        let is_complete =
            || async { Ok(workload.markers().ok().filter(|it| (1..=step.written).all(|n| it.contains(&n)))) };
        let found = wait_for("all markers", LIMIT, is_complete).await;
        step.found = found.or_else(|_| workload.markers())?;
        context.journal.write(&serde_json::json!({"type": "step", "commands": step.commands}));
        let has_lost = !step.missing().is_empty();
        workload.steps.push(step);
        if has_lost {
            break;
        }
    }
    Ok(Evidence {
        steps: workload.steps,
        ended: context.cluster.revive()?,
        left: context.cluster.shut_down(),
    })
}

/// Leaves only the margin above Holm's reserve, or frees that space again.
fn set_ballast(dir: &Path, is_nearly_full: bool) -> Result<()> {
    let file = File::options().create(true).append(true).open(dir.join("ballast"))?;
    if !is_nearly_full {
        return Ok(file.set_len(0)?);
    }
    let space = statvfs(dir)?;
    let [total, free] =
        [space.blocks(), space.blocks_available()].map(|blocks| blocks * space.fragment_size());
    let (length, wanted) = (file.metadata()?.len(), total / RESERVED_SHARE + MARGIN_BYTES);
    match free.checked_sub(wanted) {
        Some(more @ 1..) => fallocate(&file, FallocateFlags::empty(), length.try_into()?, more.try_into()?)?,
        _ => file.set_len(length.saturating_sub(wanted - free))?,
    }
    Ok(())
}

pub(super) fn judge(stored: &StoredRun<Evidence>) -> TestResult {
    let Evidence { steps, ended, left } = &stored.evidence;
    let ok = steps.iter().filter(|it| it.has_succeeded()).count() as u64;
    TestResult {
        verdicts: vec![kept_markers::check(steps), no_leftovers::check(ended, left)],
        figures: vec![format!("steps: {}", steps.len())],
        counts: Counts { ok, fail: steps.len() as u64 - ok, ..Counts::default() },
    }
}
