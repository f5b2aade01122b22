//! Adopts a machine that has dialled this top. [`holm_node_base::spare::order`] describes the steps.

mod backups;
pub mod progress;
mod request;

use std::time::Duration;

use holm_api::cell_adoption::{AdoptCellSpare, CellAdoption, CellAdoptionPlan, FleetSettings};
use holm_api::spare::{Spare, SpareState};
use holm_api::{Code, CreateJoinToken, JoinToken};
use holm_model::access::AccessRole;
use holm_model::cell::CellSummary;
use holm_model::command::AdoptionChange;
use holm_model::names::qualified_name;
use holm_model::secret::Digest;
use holm_model::version::Feature;
use holm_model::volume::Volume;
use holm_model::workflow::{self, Purpose};
use holm_model::{ClusterId, Command, Outcome, State};
use holm_node_base::app::{App, Shared};
use holm_node_base::diagnostics::host_logs::printable;
use holm_node_base::spare::order::{INCOMPLETE, Order};
use holm_node_base::spare::{Connection, Request};
use holm_node_cells::client::CellClient;
use holm_release::{Installation, launch};
use holm_trust::pairing::PairingCode;

use self::backups::{note_later_changes, stolen_keys};
use super::takeover;
use crate::placement::trial_state::state_after;
use crate::spares::failures::{lost, refused};
use crate::spares::release;
use crate::spares::verdict::JOIN_MAX_S;
use crate::{Basis, Failure, Intent, READ_TIMEOUT, Result, join_tokens, perform, require_feature};

const CELL_TIMEOUT: Duration = Duration::from_secs(30);
const REMOVED: &str = "the cell was removed from this top, which therefore cannot name VMs and volumes that are younger than \
    the backups, or report an old machine that still runs";

pub fn settings(app: &App, state: &State) -> Result<FleetSettings> {
    if let Some(top) = &state.top {
        let detail = format!("this cluster is a cell of `{}`, so it cannot have cells", top.name);
        return Err(Failure::new(Code::WrongState, detail).hint("run the command on the top"));
    }
    let keys =
        Installation::any().keys().map_err(|error| Failure::new(Code::WrongState, error.to_string()))?;
    Ok(FleetSettings { top: join_tokens::top_contact(app, state), release_keys: keys.keys })
}

/// The best repository for a replacement. A new machine reaches a store without any set-up, unlike a share.
pub(super) fn repository_for_top(state: &State) -> Option<String> {
    let used =
        state.vault.repositories.values().filter(|it| it.writer.is_some() || it.saved_vms.sequence > 0);
    let best = used.filter(|it| it.trusted_after_theft.is_none()).max_by_key(|it| {
        (
            it.saved_vms.sequence > 0,
            it.writer.is_some(),
            it.location.endpoint().is_some(),
            it.off_site == Some(true),
            state.vault.in_repository(it.id).map(|backup| backup.content.taken_at).max(),
        )
    });
    best.map(|it| it.location.place())
}

/// The local volumes that have or had data on a node.
pub fn volumes_with_data(state: &State) -> impl Iterator<Item = &Volume> {
    state.volumes.values().filter(|it| state.disk_of_volume(it.id).is_some_and(|disk| !disk.nodes.is_empty()))
}

pub(super) fn volumes_for_top(state: &State) -> Vec<(holm_model::VolumeId, String)> {
    let is_of_drill = |it: &Volume| {
        !state.vault.drill_vms.is_empty()
            && state.users_of_volume(it.id).any(|vm| state.vault.drill_vms.contains_key(&vm.id))
    };
    let mut all = Vec::from_iter(volumes_with_data(state).filter(|it| !is_of_drill(it)));
    all.sort_by_key(|it| std::cmp::Reverse(it.created_at));
    all.iter()
        .take(CellSummary::VOLUMES_MAX)
        .map(|it| (it.id, qualified_name(&it.project, &it.name)))
        .collect()
}

pub fn is_being_replaced(state: &State, id: ClusterId) -> bool {
    state
        .workflows
        .cell_adoptions()
        .any(|(_, it)| matches!(it.purpose, Purpose::Replacement { cell, .. } if cell == id))
}

pub async fn adopt(app: &Shared, intent: &Intent, body: &AdoptCellSpare) -> Result<CellAdoption> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    if body.dry_run {
        holm_node_base::audit::notes::dry_run();
    }
    let code: PairingCode = body.code.parse().map_err(|error| Failure::invalid("code", error))?;
    let state = &intent.read(&app.raft).await?.state.clone();
    require_feature(state, Feature::CellAdoptions, "adopting a machine")?;
    refuse_repetition(state, &code)?;
    let FleetSettings { top, release_keys: keys } = settings(app, state)?;
    let (mut purpose, mut order) = request::read(state, body, &code, top)?;
    if !body.is_rehearsal() {
        state_after(state, intent.actor(), begin(&code, &purpose, &order, &[]))?;
    }

    let (spare, mut connection) = connect(app, &code).await?;
    let is_current = body.image.is_none() && spare.release == launch::running_release();
    let release = match release::find_image(state, intent, body.image.as_deref())?.filter(|_| !is_current) {
        Some(image) => release::install_once(app, &mut connection, image, &keys).await?,
        None => release::keep_release(&spare)?,
    };
    let mut plan = plan(&mut connection, state, &mut order).await?;
    order.warnings.extend(release::difference(&release));
    // The machine reads the repository again, and a thief may still write to it.
    order.request.expected_digest = plan.restore.as_ref().map(|it| it.digest.clone()).filter(|_| body.stolen);
    if let (Purpose::Replacement { cell, .. }, None, Some(found)) = (&mut purpose, order.cell, &plan.restore)
    {
        *cell = ClusterId(found.cell_id);
        order.cell = Some(*cell);
        order.warnings.push(REMOVED.to_owned());
    }
    plan.warnings.extend(order.warnings.clone());
    // The checks can have taken an hour.
    let now = app.raft.read(READ_TIMEOUT).await?;
    let stolen_keys = match order.cell.zip(plan.restore.as_ref()) {
        Some((cell, backups)) => stolen_keys(&now.state, cell, body, backups)?,
        None => Vec::new(),
    };
    if let Purpose::Replacement { cell, is_stolen: false } = purpose
        && let Some(cell) = now.state.cells.cells.get(&cell)
    {
        match takeover::check_silent(app, &now.state, cell).await {
            Err(failure) if body.is_rehearsal() => plan.warnings.push(failure.with_hint()),
            checked => checked?,
        }
    }
    let adoption = CellAdoption { cell: order.top.cell.clone(), spare, plan, operation: None };
    if body.dry_run {
        return Ok(adoption);
    }
    if let Purpose::FurtherNode(cell) = purpose {
        order.join_token = Some(join_token(app, cell).await?);
    }
    // The fingerprint of the request is derived from its secrets, and stays out of the log.
    let own = Intent::new(intent.caller.clone(), intent.project.clone(), &[]);
    let accepted =
        perform(&app.raft, &own, Basis::Local, |_| Ok(begin(&code, &purpose, &order, &stolen_keys))).await?;
    let Outcome::Operation(id) = accepted.done.outcome else { return Err(Failure::unexpected(&accepted)) };
    let sent = connection.call(&Request::Adopt { input: encode(&order), keys }, tokio::io::empty()).await;
    sent.map_err(|error| error.to_string()).flatten().map_err(|why| {
        Failure::new(Code::OutcomeUnknown, format!("the machine has not confirmed its order: {why}")).hint(
            format!("if `holm operation show {id}` shows no progress in a few minutes, repeat the command"),
        )
    })?;
    Ok(CellAdoption { operation: Some(id.0), ..adoption })
}

/// A machine that has not reported may have missed its order.
fn refuse_repetition(state: &State, code: &PairingCode) -> Result<()> {
    match state.workflows.cell_adoptions().find(|(_, it)| it.spare_id == code.id() && !it.step.is_empty()) {
        Some((workflow, it)) => Err(Failure::new(
            Code::WrongState,
            format!("cell `{}` is already adopting this machine", it.name),
        )
        .hint(format!("follow it with `holm operation wait {}`", workflow.id))),
        None => Ok(()),
    }
}

fn begin(code: &PairingCode, purpose: &Purpose, order: &Order, stolen_keys: &[Digest]) -> Command {
    Command::ChangeAdoption(AdoptionChange::BeginOfCell(Box::new(workflow::CellAdoption {
        spare_id: code.id(),
        name: order.top.cell.clone(),
        purpose: purpose.clone(),
        secret: Digest::of(order.top.secret.reveal()),
        stolen_keys: stolen_keys.to_vec(),
        step: String::new(),
        warnings: Vec::new(),
    })))
}

fn encode(order: &Order) -> String {
    serde_json::to_string(order).expect("an order is plain data")
}

async fn connect(app: &App, code: &PairingCode) -> Result<(Spare, Connection)> {
    let (spare, upgrade) = app.lobby.next_call(code.ticket()).await.ok_or_else(|| {
        refused("no machine that calls this node has this code".to_owned()).hint(
            "read the code again from the label or the screen, which also shows why the machine cannot connect. `holm cell spares` \
             lists the machines. They must reach each node of the top",
        )
    })?;
    if spare.state == SpareState::Joining {
        return Err(
            refused("it already has an order".to_owned()).hint("follow it with `holm operation list`")
        );
    }
    Ok((spare, Connection::of_caller(upgrade, code).await.map_err(lost)?))
}

async fn plan(connection: &mut Connection, state: &State, order: &mut Order) -> Result<CellAdoptionPlan> {
    let reply =
        connection.call(&Request::Plan { input: encode(order) }, tokio::io::empty()).await.map_err(lost)?;
    let mut plan: CellAdoptionPlan = serde_json::from_str(&reply.map_err(|why| refused(printable(&why)))?)
        .map_err(|error| refused(format!("its report cannot be read ({error})")))?;
    if let Some((restore, cell)) =
        plan.restore.as_mut().zip(order.cell.and_then(|id| state.cells.cells.get(&id)))
        && note_later_changes(state, cell, restore, order)
        && !plan.warnings.iter().any(|it| it == INCOMPLETE)
    {
        order.warnings.push(INCOMPLETE.to_owned());
    }
    Ok(plan)
}

async fn join_token(app: &App, cell: ClusterId) -> Result<String> {
    let request = CreateJoinToken { ttl_s: Some(JOIN_MAX_S), ..CreateJoinToken::default() };
    let created =
        CellClient::new(app, cell).post::<JoinToken>("/v1/join-tokens", &request, CELL_TIMEOUT).await;
    let token = created.and_then(|it| it.token.ok_or_else(|| "its response was lost".to_owned()));
    token.map_err(|why| refused(format!("the cell has issued no join token: {why}")))
}
