//! A daemon is killed before each step of a migration in turn, until one migration has no more steps.

use std::time::{Duration, Instant};

use holm_testing::Sweep;
use serde_json::json;

use crate::daemon::{Daemon, PATIENCE};
use crate::killed_at_steps::{FEWEST, let_live};
use crate::migration::site::{N2, N3, Site};

/// A boot that is not this host's.
const EARLIER_BOOT: &str = "00000000-0000-0000-0000-000000000001";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Victim {
    Source,
    Destination,
    /// The destination's guest is lost with its daemon, as in a power cut.
    DestinationHost,
}

/// Kills the victim before every `stride`th step.
async fn kill_at_steps(victim: Victim, cold: bool, stride: u32) {
    let mut site = Site::on(Daemon::three_by_steps().await, json!({"node": "n2"})).await;
    site.add_volume().await;
    let (mut from, mut to, mut run) = (N2, N3, 1);
    let attempt = async |step: u32| {
        let letters = format!("{step:03}");
        site.write(from, &letters);
        let killed = if victim == Victim::Source { from } else { to };
        let operation = site.begin(site.request(to, cold)).await;
        site.nodes[killed].kill_before_step(step);
        let (began, mut was_killed) = (Instant::now(), false);
        let ended = loop {
            // Once the destination runs the guest, the source never may again.
            assert!(!(site.runs(to) && site.runs(from)), "step {step}: the VM runs twice");
            if site.nodes[killed].ended().is_some() {
                was_killed = true;
                if victim == Victim::DestinationHost {
                    site.change_guest(to, "boot_id", EARLIER_BOOT);
                }
                site.nodes[killed].restart().await;
            }
            let now = site.api().get(&operation).await.json;
            // The clean-up belongs to the steps.
            let left = if now["result"]["code"] == "migration_failed" { to } else { from };
            if now["state"] != "running" && !site.path(left, "epoch.json").exists() {
                break now;
            }
            assert!(began.elapsed() < PATIENCE, "step {step}: {now}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        };
        let_live(&mut site.nodes[killed]).await;
        let has_guest = async |_: &Daemon| {
            site.guest(to).is_none_or(|guest| guest["boot_id"] != EARLIER_BOOT).then_some(())
        };
        site.api().until("a lost guest has booted again", has_guest).await;
        let code = ended["result"]["code"].as_str().unwrap_or_default();
        eprintln!("step {step}: {code}");
        let may_lose_guest = victim == Victim::DestinationHost;
        match code {
            "succeeded" => (from, to) = (to, from),
            "guest_restarted" if may_lose_guest => (from, to) = (to, from),
            "migration_failed" if !cold => {}
            _ => panic!("step {step}: {ended}"),
        }
        run += u64::from(cold || code == "guest_restarted");
        assert_eq!(site.until_only_on(from, "ACTIVE").await["run"], run, "step {step}: {ended}");
        site.assert_disks(from, &letters);
        was_killed || code != "succeeded"
    };
    // The count of steps begins after the request, so a sample relies only on the first one.
    Sweep::of_at_least(if stride == 1 { FEWEST } else { 1 }).every(stride).run(attempt).await;
}

#[tokio::test]
async fn live_migration_survives_its_source_at_some_steps() {
    kill_at_steps(Victim::Source, false, 5).await;
}

#[tokio::test]
#[ignore = "slow: repeats a migration with kills"]
async fn cold_migration_survives_its_destination_at_some_steps() {
    kill_at_steps(Victim::Destination, true, 13).await;
}

macro_rules! at_every_step {
    ($($name:ident: $victim:ident, $cold:literal;)*) => {$(
        #[tokio::test]
        #[ignore = "slow: repeats a migration with a kill at each step"]
        async fn $name() {
            kill_at_steps(Victim::$victim, $cold, 1).await;
        }
    )*};
}

at_every_step! {
    live_migration_survives_its_source_at_every_step: Source, false;
    live_migration_survives_its_destination_at_every_step: Destination, false;
    live_migration_survives_a_power_cut_of_its_destination_at_every_step: DestinationHost, false;
    cold_migration_survives_its_source_at_every_step: Source, true;
    cold_migration_survives_its_destination_at_every_step: Destination, true;
}
