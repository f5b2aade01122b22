//! The usage history of a VM or a node, from the node that recorded it.

use std::time::Duration;

use holm_api::{Code, UsageHistory, UsageHistoryQuery, UsageState};
use holm_model::node::Node;
use holm_model::vm::Vm;
use holm_model::{State, Timestamp};
use holm_node_base::app::App;
use holm_node_base::host::clock;
use holm_node_base::usage::series::{self, HOST};
use uuid::Uuid;

use super::current::{cores, is_simulated, node_of};
use super::remote;
use crate::{Failure, Result, node_name, timestamp};

const TIMEOUT: Duration = Duration::from_secs(3);
const MINUTE_S: u32 = 60;
const HOUR_S: u32 = 60 * MINUTE_S;
const DAY_S: u32 = 24 * HOUR_S;
const LAST_MAX_S: u32 = 31 * DAY_S;

/// A validated period that ends now, and the length of its intervals.
#[derive(Clone, Copy)]
pub struct Period {
    last_s: u32,
    step_s: u32,
}

impl Period {
    /// # Errors
    /// When the history has no such period or step.
    pub fn new(query: &UsageHistoryQuery) -> Result<Self> {
        let last_s = query.last_s.unwrap_or(HOUR_S);
        if !(MINUTE_S..=LAST_MAX_S).contains(&last_s) {
            return Err(Failure::invalid_query("last_s", "must be between 1 minute and 31 days"));
        }
        let (unit_s, rule) = match last_s > DAY_S {
            true => (HOUR_S, "must be one or more whole hours for a period of more than a day"),
            false => (MINUTE_S, "must be one or more whole minutes"),
        };
        match query.step_s.unwrap_or(unit_s) {
            step_s if step_s == 0 || !step_s.is_multiple_of(unit_s) => {
                Err(Failure::invalid_query("step_s", rule))
            }
            step_s if step_s > last_s => {
                Err(Failure::invalid_query("step_s", "must not be longer than the period"))
            }
            step_s => Ok(Self { last_s, step_s }),
        }
    }
}

/// The history of `vm` on its current node.
///
/// # Errors
/// When the VM has no node, or the node does not provide its history.
pub async fn of_vm(app: &App, state: &State, vm: &Vm, period: Period) -> Result<UsageHistory> {
    let node = node_of(state, vm).ok_or_else(|| {
        let detail = format!("VM `{}` has no usage history, because it is not placed on a node", vm.name);
        Failure::new(Code::WrongState, detail)
            .hint(format!("run `holm vm explain {}` to see the reason", vm.name))
    })?;
    let history = read(app, node, Some(vm.id.0), period).await?;
    Ok(UsageHistory { simulated: is_simulated(node), ..history })
}

/// The history that `node` has of `vm`, or of its host.
///
/// # Errors
/// When the node does not provide its history.
pub async fn read(app: &App, node: &Node, vm: Option<Uuid>, period: Period) -> Result<UsageHistory> {
    if node.id == app.raft.node_id() {
        return own(app, vm, period).await;
    }
    let vm = vm.map(|vm| format!("&vm={vm}")).unwrap_or_default();
    let rest = format!("usage/history?last_s={}&step_s={}{vm}", period.last_s, period.step_s);
    remote::read(app, node, &rest, TIMEOUT).await.map_err(|missing| {
        let detail = format!("cannot read the usage history, because {}", missing.reason);
        match missing.state {
            UsageState::Unsupported => {
                Failure::new(Code::WrongState, detail).hint(format!("upgrade holmd on node `{}`", node.name))
            }
            _ => Failure::new(Code::NodeUnreachable, detail)
                .hint(format!("`holm node show {}` shows the node's last known state", node.name)),
        }
    })
}

/// The history that this node has of `vm`, or of its host.
///
/// # Errors
/// When the disk of this node does not respond.
pub async fn own(app: &App, vm: Option<Uuid>, Period { last_s, step_s }: Period) -> Result<UsageHistory> {
    let node = node_name(&app.raft.state().state, app.raft.node_id());
    let Some(recorded) = app.usage.read(vm.map_or(HOST, |vm| vm.as_u128()), last_s > DAY_S).await else {
        let detail = format!("node `{node}` could not read its usage history in time");
        let hint = format!("try again, and run `holm node show {node}` to see whether its disk hangs");
        return Err(Failure::new(Code::NodeUnreachable, detail).hint(hint));
    };
    let (now_minute, count) = (clock::now().0 / 60_000, last_s.div_ceil(step_s));
    let points = series::window(&recorded.points, now_minute, (step_s / MINUTE_S).into(), count.into());
    let times_s: Vec<u64> = points.iter().map(|point| point.minute * 60).collect();
    let restarted =
        recorded.restarted.filter(|(at_s, _)| times_s.first().is_some_and(|start_s| at_s >= start_s));
    let restarted = restarted.map(|(at_s, reason)| {
        let at = timestamp(Timestamp(at_s.saturating_mul(1000)));
        format!("node `{node}` deleted its usage history at {at} and started a new one, because {reason}")
    });
    let error = recorded.error.map(|error| format!("node `{node}` cannot use its history on disk: {error}"));
    let column = |at: usize| -> Vec<_> { points.iter().map(|point| point.figures[at]).collect() };
    Ok(UsageHistory {
        node,
        simulated: false,
        warnings: restarted.into_iter().chain(error).collect(),
        step_s,
        times_s,
        cpu_cores: column(series::CPU_MILLICORES).into_iter().map(cores).collect(),
        cpu_wait_cores: column(series::CPU_WAIT_MILLICORES).into_iter().map(cores).collect(),
        memory_bytes: column(series::MEMORY_BYTES),
        disk_used_bytes: column(series::DISK_USED_BYTES),
        disk_read_bytes_per_s: column(series::READ_BYTES_PER_S),
        disk_write_bytes_per_s: column(series::WRITE_BYTES_PER_S),
        network_receive_bytes_per_s: column(series::RECEIVE_BYTES_PER_S),
        network_transmit_bytes_per_s: column(series::TRANSMIT_BYTES_PER_S),
    })
}
