//! `partial`: hosts that are half broken. A round is one episode, and several run at once because they mostly wait.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use futures::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use tokio_util::task::AbortOnDropHandle;

use super::{Options, Test, TestResult, small_sites};
use crate::checker::{runs_once, works_or_alerts};
use crate::harness::real::StandIn;
use crate::history::partial::{Defect, Episode, Observation, Step, describe};
use crate::history::small_site;
use crate::nemesis::partial::{Hosts, episodes};
use crate::seed;
use crate::workload::migration::LEASE;
use crate::workload::partial::Guests;

const AT_ONCE: usize = 3;
/// The time that Holm has for a repair or an alert.
const LIMIT: Duration = Duration::from_secs(120);
/// A failover VM leaves a node whose storage or LAN has had a fault for this long.
const LASTING_STORAGE: Duration = Duration::from_millis(4 * LEASE.ttl_ms);
const LASTING_LAN: Duration = Duration::from_millis(20 * LEASE.ttl_ms);

#[derive(Serialize, Deserialize)]
pub(super) struct Evidence {
    clusters: Vec<Episode>,
    sites: Vec<small_site::Episode>,
}

/// Runs the episodes, and saves the logs of each in a numbered directory in `store`. Every second round also has a small site.
pub(super) async fn run(test: Test, options: &Options, store: &Path) -> Result<Evidence> {
    let stand_in = StandIn::install()?;
    let (clusters, sites) = match test {
        Test::SmallSites => {
            (Vec::new(), small_sites::run(options.seed, options.rounds, &stand_in, store).await?)
        }
        _ => tokio::try_join!(
            clusters(options, &stand_in, store),
            small_sites::run(options.seed, options.rounds / 2, &stand_in, store)
        )?,
    };
    Ok(Evidence { clusters, sites })
}

async fn clusters(options: &Options, stand_in: &StandIn, store: &Path) -> Result<Vec<Episode>> {
    let all = episodes(seed::stream(options.seed, "nemesis", 0)).into_iter().cycle();
    let tasks = (1..=options.rounds).zip(all).map(|(number, steps)| {
        let episode = record(steps, stand_in.search_path(), store.join(format!("episode-{number}")));
        AbortOnDropHandle::new(tokio::spawn(async move { (number, Box::pin(episode).await) }))
    });
    let mut done: Vec<_> = stream::iter(tasks).buffer_unordered(AT_ONCE).try_collect().await?;
    done.sort_by_key(|(number, _)| *number);
    done.into_iter().map(|(_, episode)| episode).collect()
}

async fn record(steps: Vec<Step>, search_path: String, logs: PathBuf) -> Result<Episode> {
    std::fs::create_dir(&logs)?;
    let mut hosts = Hosts::prepare(search_path)?;
    let mut episode = Episode { steps, ..Episode::default() };
    let played = Box::pin(play(&mut hosts, &mut episode)).await;
    // The cleanup finds the cgroups of the VMs on the hosts' disks, so all must be mounted.
    if let Err(error) = hosts.cluster.save_logs(&logs).and(hosts.take(Step::Repair)) {
        eprintln!("holm-jepsen: after {}: {error:#}", describe(&episode.steps));
    }
    episode.failure = played.err().map(|error| format!("{error:#}"));
    Ok(episode)
}

/// Takes each step once the rule holds, and gives up if it does not hold in time.
async fn play(hosts: &mut Hosts, episode: &mut Episode) -> Result<()> {
    let mut guests = Guests::create(hosts).await?;
    for steps in 0..=episode.steps.len() {
        let step = episode.steps[..steps].last().copied();
        if let Some(step) = step {
            tokio::task::block_in_place(|| hosts.take(step)).with_context(|| step.to_string())?;
        }
        let (began, mut holds) = (Instant::now(), false);
        let least = match episode.steps[..steps] {
            [.., Step::Break(_, Defect::ReadOnly), Step::Persist] => LASTING_STORAGE,
            [.., Step::Persist] => LASTING_LAN,
            _ => Duration::ZERO,
        };
        while began.elapsed() < if holds { least } else { least + LIMIT } {
            // The systemd unit restarts a daemon that exits.
            hosts.cluster.revive()?;
            let (vmms, alerts) = guests.observe(hosts).await?;
            let after_ms = began.elapsed().as_millis().try_into()?;
            episode.observations.push(Observation { steps, after_ms, vmms, alerts });
            holds = works_or_alerts::violations_after(episode, steps).is_some_and(|found| found.is_empty());
        }
        if !holds {
            break;
        }
    }
    episode.stints = guests.witness.stints()?.to_vec();
    Ok(())
}

pub(super) fn judge(Evidence { clusters, sites }: &Evidence) -> TestResult {
    let mut result = if clusters.is_empty() && !sites.is_empty() {
        TestResult::default()
    } else {
        judge_clusters(clusters)
    };
    if !sites.is_empty() {
        small_sites::judge(sites, &mut result);
    }
    result
}

fn judge_clusters(episodes: &[Episode]) -> TestResult {
    let stints: Vec<_> = episodes.iter().flat_map(|episode| episode.stints.clone()).collect();
    let verdicts = vec![works_or_alerts::check(episodes), runs_once::check(&stints)];
    let mut result = TestResult { verdicts, ..TestResult::default() };
    for (number, Episode { steps, observations, failure, .. }) in (1..).zip(episodes) {
        let phases = observations.chunk_by(|a, b| a.steps == b.steps).skip(1).filter_map(<[_]>::last);
        let times: Vec<_> = phases.map(|seen| format!("{} s", seen.after_ms / 1_000)).collect();
        let taken = steps[..times.len()].iter();
        result.counts.faults += taken.filter(|step| !matches!(step, Step::Persist | Step::Repair)).count();
        let outcome = failure.clone().unwrap_or_else(|| times.join(", "));
        result.figures.push(format!("episode {number}: {}: {outcome}", describe(steps)));
    }
    result
}
