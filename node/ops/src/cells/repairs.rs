//! Reads and repairs a machine of a cell over its own line. A call is sent at once, or fails.

use std::sync::Arc;
use std::time::Duration;

use holm_api::Code;
use holm_api::cell_node::{NodeLogs, RebootCellNode, RecoverCellNode, RepairReport};
use holm_api::support::SupportBundle;
use holm_model::access::{AccessMode, AccessRole};
use holm_model::cell::Cell;
use holm_model::command::TopLinkChange;
use holm_model::line::RecoveryGrant;
use holm_model::lines::{Line, Statement};
use holm_model::{Command, Kind, codes};
use holm_node_base::app::App;
use holm_node_base::diagnostics::host_logs::printable;
use holm_node_base::peer::line::{CALL_TIMEOUT, Call, Repair, Reply};
use holm_node_base::peer::lines::{Connection, for_top};
use holm_wording::Worded;

use super::nodes::{is_beside_original, roster};
use super::takeover;
use crate::{Basis, Caller, Failure, Intent, Project, READ_TIMEOUT, Result, perform};

const LOG_LINES: u32 = 100;
/// The time for a large reply on a narrow link.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(300);

/// A machine with a line, which the caller may repair.
pub struct Machine {
    cell: Cell,
    line: Line,
    connection: Arc<Connection>,
}

impl Machine {
    /// `name` is the name or the id of a node, or the id of a line.
    pub async fn find(app: &App, caller: &Caller, cell: &str, name: &str) -> Result<Self> {
        caller.require(AccessRole::Administrator, "this request")?;
        let published = app.raft.read(READ_TIMEOUT).await?;
        let (state, project) = (&published.state, Project::new(caller, None)?);
        let cell = project.find_cell(state, cell).ok_or_else(|| Failure::not_found(Kind::Cell, cell))?;
        if app.raft.trust().mode() != AccessMode::Closed {
            let detail = "an open top does not verify its callers, so it cannot read or repair the machines of its cells";
            return Err(Failure::new(Code::Forbidden, detail)
                .hint("run `holm access close` while the cells have their links"));
        }
        let node = roster(state, cell)?.find(name);
        let mut found = Vec::from_iter(app.lines.connections(cell.id).into_iter().map(|it| (it.line(), it)));
        found.retain(|(line, _)| node.is_some_and(|it| it.id == line.node) || line.id.to_string() == name);
        let (site, list) = (&cell.name, format!("`holm cell node list {}`", cell.name));
        Err(match (found.pop(), node) {
            (Some((line, _)), Some(_)) if is_beside_original(cell, &line) => Failure::new(
                Code::WrongState,
                format!("cell `{site}` reports over its link that node `{name}` is up, so the machine with the line may be a copy"),
            )
            .hint(format!("try again in a minute, or address that machine by the id of its line, {}", line.id)),
            (Some((line, connection)), _) if found.is_empty() => {
                return Ok(Self { cell: cell.clone(), line, connection });
            }
            (Some(_), _) => Failure::new(
                Code::WrongState,
                format!("several machines have a line as node `{name}`, so one of them is a copy"),
            )
            .hint(format!(
                "after a reboot, wait a minute. To address one machine, use the id of its line from {list}"
            )),
            (None, None) => Failure::new(Code::NotFound, format!("cell `{site}` has no node `{name}`"))
                .hint(format!("run {list}")),
            (None, Some(node)) if cell.up && node.up => Failure::new(
                Code::WrongState,
                format!("node `{name}` has no line, because its cell reports for it"),
            )
            .hint(format!("run `holm --in-cell {site} check` or `holm support-bundle --cell {site}`")),
            (None, Some(_)) => Failure::new(
                Code::CellUnreachable,
                format!("node `{name}` of cell `{site}` has no line to the top"),
            )
            .hint("the request is not queued. Have the machine's power and network checked"),
        })
    }

    pub async fn logs(&self, lines: Option<u32>) -> Result<NodeLogs> {
        match self.call(Call::Logs { lines: lines.unwrap_or(LOG_LINES) }).await? {
            Reply::Logs(logs) => Ok(NodeLogs {
                files: logs.files.iter().map(|(name, text)| (printable(name), printable(text))).collect(),
            }),
            other => Err(self.failure(other)),
        }
    }

    pub async fn support_bundle(&self) -> Result<SupportBundle> {
        match self.call(Call::SupportBundle).await? {
            Reply::SupportBundle(bundle) => Ok(SupportBundle { cluster: self.cell.name.clone(), ..bundle }),
            other => Err(self.failure(other)),
        }
    }

    /// The machine cannot know of a recovery without it, and would then understate the cost of its own.
    pub async fn describe_recovery(&self) -> Result<RepairReport> {
        let (text, generation) = match self.call(Call::DescribeRecovery).await? {
            Reply::Described { text, generation } => (text, generation),
            other => return Err(self.failure(other)),
        };
        let (cell, node) = (&self.cell, &self.line.name);
        let refusal = match cell.recoveries.iter().find(|it| it.group == generation.group && it.node != *node)
        {
            _ if cell.roster().is_some_and(|it| it.generation > generation.number) => {
                codes::recovery_outdated(&cell.name, node)
            }
            Some(earlier) => codes::recovery_granted(&cell.name, &earlier.node, node),
            None => return self.report(Reply::Done(text)),
        };
        Err(Failure::new(Code::WrongState, refusal.worded()))
    }

    pub async fn reboot(&self, app: &App, intent: &Intent, body: &RebootCellNode) -> Result<RepairReport> {
        let unstated = Line { statement: Statement::default(), ..self.line.clone() };
        let vms = unstated.affected_vms(&app.raft.state().state, &self.cell);
        if !vms.is_empty() && !body.allow_restart {
            let detail = format!("a reboot stops the VMs of node `{}`: {}", self.line.name, vms.join(", "));
            return Err(Failure::new(Code::WrongState, detail).hint(
                "they start again only if holmd runs afterwards. To accept that, add `--allow-restart`",
            ));
        }
        self.repair(app, intent, Repair::Reboot).await
    }

    pub async fn recover(&self, app: &App, intent: &Intent, body: RecoverCellNode) -> Result<RepairReport> {
        if body.follow != body.confirm_node_off.is_empty() {
            return Err(Failure::invalid(
                "confirm_node_off",
                "must be given unless `follow` is, and not together with it",
            ));
        }
        self.repair(app, intent, Repair::Recover(body)).await
    }

    pub async fn repair(&self, app: &App, intent: &Intent, repair: Repair) -> Result<RepairReport> {
        intent.refuse_if_match()?;
        let key = format!("{} {}", intent.key().key, intent.key().fingerprint);
        let granted = self.cell.recoveries.iter().map(|it| it.ticket).collect();
        let (ticket, ends, issued) =
            match self.call(Call::Prepare { key, repair: repair.clone(), granted }).await? {
                Reply::Prepared { ticket, ends, issued } => (ticket, ends, issued),
                other => return self.report(other),
            };
        let (cell, node) = (self.cell.id, &self.line.name);
        match &repair {
            Repair::Restart | Repair::Reboot => {}
            Repair::ConfirmHardware => takeover::check(app, cell, &self.connection, &[]).await?,
            Repair::Recover(it) => takeover::check(app, cell, &self.connection, &it.confirm_node_off).await?,
        }
        let recovery = ends.map(|it| RecoveryGrant {
            generation: it.number,
            group: it.group,
            node: node.clone(),
            ticket,
            replaces: self
                .cell
                .recoveries
                .iter()
                .find(|earlier| earlier.group == it.group)
                .map(|it| it.ticket)
                .filter(|it| issued.contains(it)),
        });
        let permit = TopLinkChange::PermitRepair {
            cell,
            node: node.clone(),
            repair: repair.name().to_owned(),
            recovery,
        };
        if perform(&app.raft, intent, Basis::Local, |_| Ok(Command::ChangeTopLink(permit.clone())))
            .await?
            .duplicate
        {
            return Err(self
                .outcome_unknown("this request was permitted before, but the machine has no result of it"));
        }
        let reply = self.call(Call::Perform { ticket, actor: intent.caller.name.clone() }).await;
        self.report(
            reply
                .map_err(|_| self.outcome_unknown("the line ended before the machine reported its result"))?,
        )
    }

    async fn call(&self, call: Call) -> Result<Reply> {
        let reply = tokio::time::timeout(CALL_TIMEOUT + TRANSFER_TIMEOUT, self.connection.call(call)).await;
        reply.ok().flatten().ok_or_else(|| {
            let detail =
                format!("node `{}` of cell `{}` did not respond on its line", self.line.name, self.cell.name);
            Failure::new(Code::CellUnreachable, detail).hint("the request is not queued. Try again")
        })
    }

    fn report(&self, reply: Reply) -> Result<RepairReport> {
        match reply {
            Reply::Done(text) => {
                Ok(RepairReport { node: self.line.name.clone(), text: for_top(&text, &self.cell.name) })
            }
            Reply::Unfinished(why) => Err(self.outcome_unknown(&printable(&why))),
            other => Err(self.failure(other)),
        }
    }

    fn failure(&self, reply: Reply) -> Failure {
        let why = if let Reply::Failed(why) = &reply { why } else { "its reply does not fit the request" };
        Failure::new(
            Code::WrongState,
            format!("node `{}`: {}", self.line.name, for_top(why, &self.cell.name)),
        )
    }

    fn outcome_unknown(&self, why: &str) -> Failure {
        Failure::new(Code::OutcomeUnknown, why).hint(format!(
            "the repair may have taken effect. Check with `holm cell node list {}`",
            self.cell.name
        ))
    }
}
