//! `holm node maintenance`: a drain before the work on a host, and the return of its VMs afterwards.

use std::time::{Duration, Instant};

use holm_api::{BeginMaintenance, DisplacedVm, DrainProgress, MigrateVm, Node, Operation};
use hyper::Method;
use tokio::time::sleep;

use super::drain::{self, LIMIT};
use crate::args::node::{Drain, DrainOptions, Maintenance, Switch};
use crate::client::path;
use crate::commands::vm::seconds;
use crate::commands::{Context, operation};
use crate::error::Error;
use crate::output::record::drain::{drain_warning, snapshot_losses};
use crate::output::{text, warn};

/// The pause between two checks of a copy that is catching up.
const PAUSE: Duration = Duration::from_secs(1);

pub async fn run(cx: &Context, typed: &Maintenance) -> Result<(), Error> {
    let how = typed.how;
    let has_options = typed.reason.is_some() || how.timeout.is_some() || how.pinned.is_some() || how.migrate;
    match typed.switch {
        Switch::On if typed.return_vms => Err(Error::usage(
            "--return-vms can be used only with `off`",
            format!("after the work, run `holm node maintenance {} off --return-vms`", typed.node),
        )),
        // Earlier releases have a dry run only for the drain.
        Switch::On if typed.dry_run => {
            let plan =
                Drain { node: typed.node.clone(), how, dry_run: true, cancel: false, wait: typed.wait };
            Box::pin(drain::drain(cx, &plan)).await
        }
        Switch::On => Box::pin(begin(cx, typed)).await,
        Switch::Off if has_options || typed.dry_run => Err(Error::usage(
            "--reason, --timeout, --pinned, --migrate and --dry-run can be used only with `on`",
            format!("run `holm node maintenance {} off` without these options", typed.node),
        )),
        Switch::Off => Box::pin(end(cx, typed)).await,
    }
}

async fn begin(cx: &Context, typed: &Maintenance) -> Result<(), Error> {
    let target = path::of("nodes", &typed.node, "/maintenance")?;
    let look = format!("holm node show {}", typed.node);
    let send = async |how: DrainOptions| {
        let body = BeginMaintenance {
            reason: typed.reason.clone(),
            timeout_s: how.timeout.map(|time| seconds("--timeout", time)).transpose()?,
            pinned: how.pinned.map(drain::pinned),
            migrate: how.migrate.then_some(true),
            allow_cold: how.allow_cold.then_some(true),
            max_pause_ms: how.max_pause,
        };
        cx.client.write::<Node>(Method::PUT, &target, &body, &look).await
    };
    let node = drain::send_with_pinned_choice(cx, &typed.node, typed.how, send).await?;
    let Some(limit) = typed.wait.up_to(LIMIT) else {
        warn(drain_warning(node.switch_off.as_ref()).as_slice());
        return cx.output.done(&node, &format!("node {} is in maintenance, and is being drained", node.name));
    };
    let target = path::of("nodes", &node.id.to_string(), "/drain")?;
    let progress =
        cx.client.find::<DrainProgress>(&target).await?.ok_or_else(|| drain::cancelled(&node.name))?;
    warn(&snapshot_losses(&progress));
    drain::wait(cx, progress, limit).await
}

async fn end(cx: &Context, typed: &Maintenance) -> Result<(), Error> {
    let target = path::of("nodes", &typed.node, "/maintenance")?;
    let look = format!("holm node show {}", typed.node);
    let (sentence, node) = match cx.client.write::<Node>(Method::DELETE, &target, &(), &look).await {
        Ok(node) => {
            let effect = "The node accepts new VMs again, and starts the VMs that the drain stopped";
            (format!("the maintenance of {} has ended. {effect}", node.name), node)
        }
        Err(refusal) if refusal.is_wrong_state() => match read(cx, &typed.node).await? {
            node if node.maintenance.is_none() => (format!("node {} is not in maintenance", node.name), node),
            _ => return Err(refusal),
        },
        Err(error) => return Err(error),
    };
    if typed.return_vms {
        cx.output.tell(&sentence);
        return Box::pin(return_vms(cx, &node)).await;
    }
    let offer = match node.displaced_vms.len() {
        0 => String::new(),
        count => format!("\nTo migrate {} back, run `{}`", text::count(count, "VM"), return_command(&node)),
    };
    cx.output.done(&node, &format!("{sentence}{offer}"))
}

fn return_command(node: &Node) -> String {
    format!("holm node maintenance {} off --return-vms", node.name)
}

async fn read(cx: &Context, node: &str) -> Result<Node, Error> {
    cx.client.get(&path::of("nodes", node, "")?).await
}

/// Gives each VM one attempt, as a rolling reboot does.
async fn return_vms(cx: &Context, node: &Node) -> Result<(), Error> {
    let mut failures = Vec::new();
    for vm in &node.displaced_vms {
        match Box::pin(return_vm(cx, &node.name, vm)).await {
            Ok(()) => {}
            Err(error @ (Error::Failed { .. } | Error::Problem(_))) => {
                failures.push(format!("{}: {error}", vm.name))
            }
            Err(error) => return Err(error),
        }
    }
    if !failures.is_empty() {
        let count = text::count(failures.len(), "VM");
        return Err(Error::Failed {
            detail: format!("{count} did not return to {}:\n  {}", node.name, failures.join("\n  ")),
            hint: Some(format!(
                "to try again, run `{}`. If a VM cannot migrate live, run `holm vm migrate VM --node {} --cold`",
                return_command(node),
                node.name
            )),
        });
    }
    let sentence = match node.displaced_vms.len() {
        0 => format!("the cluster has no record of VMs that could return to {}", node.name),
        count => format!("{} returned to {}", text::count(count, "VM"), node.name),
    };
    cx.output.done(&read(cx, &node.name).await?, &sentence)
}

async fn return_vm(cx: &Context, node: &str, vm: &DisplacedVm) -> Result<(), Error> {
    let when = if vm.awaits_copy { " when its copy has caught up" } else { "" };
    cx.output.tell(&format!("{}: migrating to {node}{when}", vm.name));
    let start = Instant::now();
    loop {
        let displaced = read(cx, node).await?.displaced_vms;
        let Some(now) = displaced.iter().find(|other| other.id == vm.id) else { return Ok(()) };
        if !now.awaits_copy || start.elapsed() >= LIMIT {
            break;
        }
        // The wait for an earlier migration has taken over the signal.
        tokio::select! {
            () = sleep(PAUSE) => {}
            _ = tokio::signal::ctrl_c() => {
                let detail = format!("you interrupted the wait for the copy of VM {}", vm.name);
                return Err(Error::OutcomeUnknown { detail, hint: Some("to continue, repeat the command".into()) });
            }
        }
    }
    let (target, look) =
        (path::of("vms", &vm.id.to_string(), "/migrate")?, format!("holm vm show {}", vm.name));
    let body = MigrateVm {
        node: Some(node.to_owned()),
        cold: false,
        max_pause_ms: None,
        bandwidth_bytes_per_s: None,
    };
    let begun: Operation = cx.client.write(Method::POST, &target, &body, &look).await?;
    operation::wait::until_succeeded(cx, begun, Duration::MAX).await.map(drop)
}
