//! `copies`: injects faults into the two hosts of a VM with two copies, while its guest writes.
//!
//! The daemons, shims and DRBD are real. The hosts are User-Mode Linux, and the VMM and its guest are `stand-in-vmm`.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufReader, Read};
use std::sync::Arc;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::measure::counts;
use super::stored::StoredRun;
use super::{Options, TestResult};
use crate::checker::equal_copies::{self, Comparison};
use crate::checker::{flushed_writes, no_leftovers, runs_once, self_repair};
use crate::harness::Scratch;
use crate::harness::site::Site;
use crate::harness::uml::VM_ROOT;
use crate::history::Journal;
use crate::history::witness::{Stint, Witness};
use crate::nemesis::copies::{Attack, Round, aims};
use crate::seed;
use crate::workload::copies::Workload;
use crate::workload::migration::Call;

const PAGE_BYTES: usize = 4096;

#[derive(Serialize, Deserialize)]
pub(super) struct Evidence {
    rounds: Vec<Round>,
    stints: Vec<Stint>,
    files: Option<Comparison>,
    /// Daemons and kernels that ended without a fault.
    ended: Vec<String>,
}

/// Starts the cluster. One of its nodes is the witness.
pub(super) async fn start(options: &Options) -> Result<(Site, Witness)> {
    let scratch = Scratch::new()?;
    let witness = Witness::create(scratch.path())?;
    Ok((Site::start(scratch, options.nodes - 1, &witness.path()).await?, witness))
}

pub(super) async fn run(
    site: &mut Site,
    witness: Witness,
    options: &Options,
    journal: &Arc<Journal>,
) -> Result<Evidence> {
    let aims = aims(seed::stream(options.seed, "aims", 0), options.rounds, site.hosts.len() > 2);
    let workload = Workload::create(site, witness, journal.clone()).await?;
    let mut attack = Attack::new(site, &workload, journal, seed::stream(options.seed, "nemesis", 0)).await?;
    let (mut rounds, mut is_intact) = (Vec::new(), true);
    for (number, aim) in aims.iter().enumerate() {
        eprintln!("after {} s: round {number} of {}, {aim:?}", journal.now_ns() / 1_000_000_000, aims.len());
        let round = attack.round(*aim).await.with_context(|| format!("round {number} ({aim:?})"))?;
        journal.write(&serde_json::json!({"type": "round", "round": round}));
        is_intact = round.failure.is_none() && flushed_writes::check(&workload.stints()?, &[]).is_valid();
        rounds.push(round);
        if !is_intact {
            break;
        }
    }
    let (members, mut files) = (attack.members(), None);
    if is_intact {
        let vm = workload.status().await?.id;
        workload.stop().await?;
        files = Some(compare(site, members, vm).await?);
    }
    Ok(Evidence { rounds, stints: workload.stints()?, files, ended: site.ended_by_themselves() })
}

/// Fetches the raw files from the hosts, and reads them here.
async fn compare(site: &Site, members: [usize; 2], vm: Uuid) -> Result<Comparison> {
    let (mut comparison, mut files, mut bytes) = (Comparison::default(), Vec::new(), 0);
    for (node, (name, _)) in members.into_iter().zip(&mut comparison.complete_to) {
        let host = &site.hosts[node];
        host.run(&format!(
            "cp --sparse=always {VM_ROOT}/copies/{vm}/root.img /run/host/; sync /run/host/root.img"
        ))
        .await?;
        let file = File::open(host.dir().join("root.img"))?;
        bytes = file.metadata()?.len().max(bytes);
        files.push(BufReader::with_capacity(1 << 20, file));
        name.clone_from(&host.name);
    }
    let mut pages = [[0; PAGE_BYTES]; 2];
    for number in 0..bytes / PAGE_BYTES as u64 {
        for ((file, page), (node, complete_to)) in
            files.iter_mut().zip(&mut pages).zip(&mut comparison.complete_to)
        {
            file.read_exact(page)
                .with_context(|| format!("cannot read page {number} of the copy on {node}"))?;
            let expected = || [*b"stand-in", number.to_le_bytes()].concat().repeat(PAGE_BYTES / 16);
            if *complete_to + 1 == number && *page == *expected() {
                *complete_to = number;
            }
        }
        comparison.differing_pages += u64::from(pages[0] != pages[1]);
    }
    Ok(comparison)
}

pub(super) fn judge(stored: &StoredRun<Evidence>) -> Result<TestResult> {
    let (operations, faults) = (stored.operations::<Call, Uuid>()?, stored.faults()?);
    let Evidence { rounds, stints, files, ended } = &stored.evidence;
    let verdicts = vec![
        runs_once::check(stints),
        // No fence excuses an empty disk.
        flushed_writes::check(stints, &[]),
        equal_copies::check(stints, files.as_ref()),
        self_repair::check(rounds),
        no_leftovers::check(ended, &[]),
    ];
    let mut by_kind = BTreeMap::new();
    faults.iter().for_each(|fault| *by_kind.entry(fault.kind).or_insert(0) += 1);
    let by_kind: Vec<_> = by_kind.iter().map(|(kind, count)| format!("{count} × {kind:?}")).collect();
    let mut figures = vec![
        "STAND-IN: the hosts are User-Mode Linux, and the VMM and its guest are stand-in-vmm".to_owned(),
        format!("faults: {}", by_kind.join(", ")),
    ];
    figures.extend(spread(
        "from a fault to a flush on the other host",
        rounds.iter().filter_map(|round| round.failover_ms),
    ));
    figures.extend(spread(
        "from the end of a fault to protection",
        rounds.iter().filter_map(|round| round.recovery_ms),
    ));
    Ok(TestResult { verdicts, figures, counts: counts(&faults, &operations, 0) })
}

fn spread(what: &str, times_ms: impl Iterator<Item = u64>) -> Option<String> {
    let mut times_ms: Vec<_> = times_ms.collect();
    times_ms.sort_unstable();
    let (median, longest) = (times_ms.get(times_ms.len() / 2)?, times_ms.last()?);
    Some(format!("{what}: {median} ms at the median, {longest} ms at most ({} times)", times_ms.len()))
}
