//! The files of a support bundle that describe the whole cluster.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Write;

use axum::extract::State;
use holm_model::event::Since;
use holm_node_base::app::Shared;
use holm_node_ops::backups::render;
use holm_node_ops::operations::Renderer;
use holm_node_ops::{self as ops, Result, run_blocking, timestamp};
use holm_wording::Worded;
use serde::Serialize;
use serde_json::{Map, Value};

use crate::check::{self, records::observe};
use crate::cluster::members;

/// The fields of a VM that hold none of its user's own text, except names.
const VM_FIELDS: &str = "id name project status task_state phase node node_up cell epoch flavor pending image iso volumes disks ports \
     availability availability_in_force copies replication last_backup_at restart_policy start_order recovery operation migration power \
     run second_iso screen run_screen fault observed excluded refusals created_at updated_at";
/// The number of backups that are listed for each repository, newest first.
const BACKUPS_MAX: usize = 500;

/// Returns the files, and the parts that are missing.
pub async fn collect(app: &Shared) -> (BTreeMap<String, String>, Vec<String>) {
    let (mut files, mut missing) = (BTreeMap::new(), Vec::new());
    let published = app.raft.state();
    let (report, cluster) = tokio::join!(
        check::check(State(app.clone()), holm_node_ops::Caller::root()),
        members::cluster(app, &published.state)
    );
    files.insert("operations.json".to_owned(), operations(app, &published.state).await);
    let app = app.clone();
    let parts = [
        ("the check", report.map(|report| vec![("check.json", json(&report.0))])),
        ("the members", cluster.map(|cluster| vec![("cluster.json", json(&cluster))])),
        (
            "the records",
            run_blocking(move || records(&app, &published.state)).await.and_then(|records| records),
        ),
    ];
    for (what, part) in parts {
        match part {
            Ok(part) => files.extend(part.into_iter().map(|(name, text)| (name.to_owned(), text))),
            Err(failure) => missing.push(format!("{what}: {}", failure.detail)),
        }
    }
    (files, missing)
}

fn records(app: &Shared, state: &holm_model::State) -> Result<Vec<(&'static str, String)>> {
    let observed = observe(app, state)?;
    let allowed = |vm: &holm_api::Vm| -> Map<String, Value> {
        let vm = serde_json::to_value(vm).expect("a VM is plain data");
        VM_FIELDS
            .split_whitespace()
            .filter_map(|field| Some((field.to_owned(), vm.get(field)?.clone())))
            .collect()
    };
    let mut alerts = String::new();
    for alert in state.alerts.resolved.iter().map(|alert| &**alert).chain(state.alerts.firing.values()) {
        let end = alert
            .resolution
            .as_ref()
            .map_or("firing".to_owned(), |end| format!("until {}", timestamp(end.at)));
        let _ = writeln!(
            alerts,
            "{} {} ({end}) {}",
            timestamp(alert.since),
            alert.kind.as_str(),
            alert.message.worded()
        );
    }
    let mut events = String::new();
    if let Since::Events(all) = state.events.since(state.events.oldest()) {
        for it in all {
            let (at, message) = (timestamp(it.at), it.message.worded());
            let _ = writeln!(
                events,
                "{at} {} {:?} {} {} by {}: {message}",
                it.revision, it.kind, it.name, it.what, it.actor
            );
        }
    }
    let mut files = vec![
        ("nodes.json", json(&observed.nodes)),
        ("cells.json", json(&observed.cells)),
        ("policy.json", json(&observed.policy)),
        ("vms.json", json(&observed.vms.iter().map(allowed).collect::<Vec<_>>())),
        ("backups.json", backups(state, app.raft.now())),
        ("alerts.log", alerts),
        ("events.log", events),
    ];
    files.extend(ops::shutdown::shown(state).ok().map(|shutdown| ("shutdown.json", json(&shutdown))));
    Ok(files)
}

async fn operations(app: &Shared, state: &holm_model::State) -> String {
    let mut all: Vec<_> = state.operations.values().collect();
    all.sort_unstable_by_key(|operation| (operation.began, operation.id));
    let renderer = Renderer::new(&app.raft, state, &all).await;
    json(&all.into_iter().map(|operation| renderer.render(operation)).collect::<Vec<_>>())
}

/// Uses only the cluster state, because a store that hangs is a common reason for a bundle.
fn backups(state: &holm_model::State, now: holm_model::Timestamp) -> String {
    let (mut repositories, mut backups) = (Vec::new(), Vec::new());
    for repository in state.vault.repositories.values() {
        repositories.push(render::repository(state, repository, now));
        let mut all: Vec<_> = state.vault.in_repository(repository.id).collect();
        all.sort_unstable_by_key(|backup| Reverse(backup.sequence));
        backups.extend(all.into_iter().take(BACKUPS_MAX).map(|backup| render::backup(state, backup)));
    }
    let schedules: Vec<_> = state.vault.schedules.values().map(|it| render::schedule(state, it)).collect();
    json(&serde_json::json!({"repositories": repositories, "schedules": schedules, "backups": backups}))
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string_pretty(value).expect("a record is plain data") + "\n"
}
