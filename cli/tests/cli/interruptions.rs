//! Kills the client, the serving node and the leader during each kind of operation, and compares the result with an undisturbed run.
//!
//! Each run has a new cluster. `HOLM_TEST_FULL=1` runs all kinds, and `HOLM_TEST_KINDS=drain,move` runs the named ones.

mod cases;
mod hold;
mod outcome;
mod site;
mod supervised;

use std::process::Stdio;
use std::thread;

use holm_api::operation::OperationKind;
use holm_testing::{is_full_run, skip, until_some};
use parking_lot::Mutex;
use serde_json::Value;

use self::cases::{Begin, Case, case};
use self::outcome::Outcome;
use self::site::{Process, Site, WORKER};
use crate::dev::Dev;

#[derive(Clone, Copy, Debug)]
enum Victim {
    Client,
    ServingNode,
    Leader,
}

type Selection = (OperationKind, &'static [Victim]);

const VICTIMS: &[Victim] = &[Victim::Client, Victim::ServingNode, Victim::Leader];
const SAMPLE: [Selection; 3] = [
    (OperationKind::Restore, &[Victim::Client]),
    (OperationKind::Download, &[Victim::ServingNode]),
    (OperationKind::Drain, &[Victim::Leader]),
];

fn selection() -> Vec<Selection> {
    let named = |name: &str| {
        let kind = OperationKind::ALL.iter().find(|kind| kind.as_str() == name);
        (*kind.unwrap_or_else(|| panic!("HOLM_TEST_KINDS: `{name}` is not a kind of operation")), VICTIMS)
    };
    match std::env::var("HOLM_TEST_KINDS") {
        Ok(names) => names.split(',').map(named).collect(),
        Err(_) if is_full_run() => OperationKind::ALL.iter().map(|kind| (*kind, VICTIMS)).collect(),
        Err(_) => SAMPLE.to_vec(),
    }
}

#[test]
fn every_kind_of_operation_survives_interruptions() {
    // Only the test's own thread waits until the machine has capacity for more daemons.
    let Some(_slot) = Dev::new() else { return };
    let (queue, failed) = (Mutex::new(selection()), Mutex::new(Vec::new()));
    let next = || queue.lock().pop();
    thread::scope(|scope| {
        for _ in 0..if is_full_run() { 3 } else { 2 } {
            scope.spawn(|| {
                while let Some((kind, victims)) = next() {
                    if let Err(run) = check(kind, victims) {
                        failed.lock().push(run);
                    }
                }
            });
        }
    });
    assert_eq!(failed.into_inner(), [""; 0]);
}

/// The error names the first run that has failed. Its panic is in the test's output.
fn check(kind: OperationKind, victims: &[Victim]) -> Result<(), String> {
    let name = kind.as_str();
    if let Some(run) = supervised::case(kind) {
        return victims.iter().try_for_each(|victim| {
            std::panic::catch_unwind(|| run(*victim)).map_err(|_| format!("{name}, {victim:?} killed"))
        });
    }
    let Ok(case) = case(kind).inspect_err(|why| skip(format!("interruptions of {name}"), why)) else {
        return Ok(());
    };
    let expected =
        std::panic::catch_unwind(|| undisturbed(name, &case)).map_err(|_| format!("{name}, undisturbed"))?;
    victims.iter().try_for_each(|victim| {
        std::panic::catch_unwind(|| interrupted(name, &case, *victim, &expected))
            .map_err(|_| format!("{name}, {victim:?} killed"))
    })
}

fn prepared(case: &Case) -> Site {
    let mut site = Site::new(case.nodes);
    (case.prepare)(&mut site);
    site.demote_worker();
    site
}

fn undisturbed(kind: &str, case: &Case) -> Outcome {
    let mut site = prepared(case);
    let ended = run(&mut site, kind, case, None);
    assert_eq!(ended["state"], "succeeded", "{ended}");
    (case.reveal)(&site);
    Outcome::until(&site, &case.vms, |outcome| outcome.vms == case.vms)
}

fn interrupted(kind: &str, case: &Case, victim: Victim, expected: &Outcome) {
    let mut site = prepared(case);
    let before = case.remains.map(|remains| (remains, Outcome::until(&site, &"any result", |_| true)));
    let ended = run(&mut site, kind, case, Some(victim));
    if ended["state"] == "succeeded" {
        (case.reveal)(&site);
        Outcome::until(&site, expected, |outcome| outcome == expected);
    } else {
        let Some((remains, before)) = before else { panic!("{ended}") };
        let message = ended["result"]["message"].as_str().unwrap();
        assert!(ended["state"] == "failed" && message.contains(remains), "{ended}");
        Outcome::until(&site, &before, |outcome| outcome.vms == before.vms && outcome.disks == before.disks);
    }
}

/// Begins the operation, kills `victim` while the operation cannot end, and returns its final record.
fn run(site: &mut Site, kind: &str, case: &Case, victim: Option<Victim>) -> Value {
    until_some("the preparation has ended", || {
        site.cluster.list("operation list --state running").is_empty().then_some(())
    });
    let leader = site.leader();
    let serving = if leader == 1 { 2 } else { 1 };
    site.connect(serving);
    let held = case.hold.begin(site);
    let (mut client, id) = begin(site, kind, case.begin);
    held.until_reached(site);
    let show = format!("operation show {id}");
    let operation = site.cluster.json(&show);
    assert_eq!(operation["state"], "running", "{operation}");
    client.assert_running();
    let killed = match victim {
        None => None,
        Some(Victim::Client) => {
            client.kill();
            None
        }
        Some(Victim::ServingNode) => Some(serving),
        Some(Victim::Leader) => Some(site.leader()),
    };
    if let Some(node) = killed {
        site.kill(node);
    }
    held.release(site);
    if let Some(node) = killed.filter(|_| case.needs_all_nodes) {
        site.start(node);
    }
    site.connect(WORKER);
    let ended = until_some(&format!("the {kind} has ended"), || {
        site.read(&show).filter(|it| it["state"] != "running")
    });
    if victim.is_none() {
        // REST and the CLI end together: no step is left for the client to wait for.
        let is_last_step = |it: &&Value| it["task_state"] == "powering-on" || it["kind"] == "migration";
        let records =
            [site.cluster.list("vm list"), site.cluster.list("operation list --state running")].concat();
        assert_eq!(records.iter().find(is_last_step), None);
        client.assert_success();
    }
    ended
}

/// Returns the waiting client, and the id under which `holm operation list` shows the operation.
fn begin(site: &Site, kind: &str, how: Begin) -> (Process, String) {
    let client = |line: &str| Process::start(site.cluster.command(line).stderr(Stdio::piped()));
    let mut waiting = match how {
        Begin::Command(line) => Some(client(line)),
        Begin::Request(send) => {
            send(site);
            None
        }
    };
    let id = until_some(&format!("a running {kind} is listed"), || {
        waiting.iter_mut().for_each(Process::assert_running);
        let running = site.cluster.list("operation list --state running");
        running.iter().find(|it| it["kind"] == kind)?["id"].as_str().map(str::to_owned)
    });
    (waiting.unwrap_or_else(|| client(&format!("operation wait {id}"))), id)
}
