//! The part of `partial` with a top. Each fault gets a site of its own, and the seed chooses the first fault.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Result;
use futures::{StreamExt, TryStreamExt, stream};
use holm_api::Health;
use tokio::task::block_in_place;
use tokio_util::task::AbortOnDropHandle;

use super::TestResult;
use crate::checker::top_knows::{self, expected_words, outcome};
use crate::harness::real::StandIn;
use crate::history::small_site::{Episode, Fault, Phase};
use crate::nemesis::small_site::Site;
use crate::workload::small_site::Administrator;

const AT_ONCE: usize = 3;
/// The time that Holm has for an alert, or for its end.
const LIMIT: Duration = Duration::from_secs(180);

pub(super) async fn run(seed: u64, rounds: u64, stand_in: &StandIn, store: &Path) -> Result<Vec<Episode>> {
    let faults = Fault::ALL.into_iter().cycle().skip(seed.wrapping_sub(1) as usize % Fault::ALL.len());
    let tasks = (1..=rounds).zip(faults).map(|(number, fault)| {
        let episode = record(fault, stand_in.search_path(), store.join(format!("site-{number}")));
        AbortOnDropHandle::new(tokio::spawn(Box::pin(episode)))
    });
    stream::iter(tasks).buffer_unordered(AT_ONCE).try_collect::<Vec<_>>().await?.into_iter().collect()
}

async fn record(fault: Fault, search_path: String, logs: PathBuf) -> Result<Episode> {
    std::fs::create_dir(&logs)?;
    let mut site = Site::prepare(fault, search_path)?;
    let mut episode = Episode { fault, observations: Vec::new(), refusals: Vec::new(), failure: None };
    episode.failure = Box::pin(play(&mut site, &mut episode)).await.err().map(|error| format!("{error:#}"));
    site.cluster.save_logs(&logs)?;
    Ok(episode)
}

async fn play(site: &mut Site, episode: &mut Episode) -> Result<()> {
    let fault = episode.fault;
    if fault.is_from_the_start() {
        block_in_place(|| site.inject(0))?;
    }
    let mut administrator = Administrator::set_up(site, &mut episode.refusals).await?;
    if !fault.is_from_the_start() {
        if !watch(site, &mut administrator, episode, Phase::Before).await? {
            return Ok(());
        }
        let health: Health = site.cluster.daemons[0].client().get("/health").await?;
        block_in_place(|| site.inject(usize::from(health.leader != Some(health.node))))?;
    }
    if !watch(site, &mut administrator, episode, Phase::Broken).await?
        || expected_words(fault, Phase::Broken).is_none()
    {
        return Ok(());
    }
    block_in_place(|| site.repair())?;
    let repaired = tokio::select! {
        repaired = administrator.repair(fault) => repaired,
        failed = supervise(site) => return failed,
    };
    match repaired {
        // The alert about an unsteady link ends only after minutes.
        Ok(()) if fault == Fault::Dropouts => {}
        Ok(()) => _ = watch(site, &mut administrator, episode, Phase::Repaired).await?,
        Err(error) => episode.refusals.push(format!("{error:#}")),
    }
    Ok(())
}

/// The systemd unit restarts a daemon that exits.
async fn supervise(site: &mut Site) -> Result<()> {
    loop {
        site.cluster.revive()?;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// Observes the site until the rule holds, and returns whether it does.
async fn watch(
    site: &mut Site,
    administrator: &mut Administrator,
    episode: &mut Episode,
    phase: Phase,
) -> Result<bool> {
    let least = Duration::from_secs(match (phase, episode.fault) {
        // The alert must outlast the one about the node's new address.
        (Phase::Broken, Fault::NewRouter) => 50,
        (Phase::Broken, Fault::Dropouts) => 180,
        _ => 0,
    });
    let (began, mut holds, with_commands) =
        (Instant::now(), false, expected_words(episode.fault, phase).is_none());
    while began.elapsed() < if holds { least } else { least + LIMIT } {
        site.cluster.revive()?;
        if phase == Phase::Broken {
            site.continue_at(began.elapsed());
        }
        episode.observations.push(administrator.observe(site, phase, began, with_commands).await?);
        holds = outcome(episode, phase).is_ok();
    }
    Ok(holds)
}

pub(super) fn judge(episodes: &[Episode], result: &mut TestResult) {
    result.verdicts.push(top_knows::check(episodes));
    for Episode { fault, observations, failure, .. } in episodes {
        let phases = observations.chunk_by(|a, b| a.phase == b.phase).filter_map(<[_]>::last);
        let times =
            Vec::from_iter(phases.map(|seen| format!("{:?} {} s", seen.phase, seen.after_ms / 1_000)));
        result.counts.faults += usize::from(observations.iter().any(|it| it.phase == Phase::Broken));
        result.figures.push(format!(
            "small site with {fault:?}: {}",
            failure.clone().unwrap_or_else(|| times.join(", "))
        ));
    }
}
