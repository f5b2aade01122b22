//! The decisions of release 0.4.0, as far as they differ for the simulated files. Their faults prove the oracle, so do not fix them.
//!
//! The other old rules are still in the product, which follows them at cluster version 7.

use holm_api::site::{LocalEdits, SiteSource};
use holm_model::command::SiteChange;
use holm_model::site::{Progress, Stage, Undo};
use holm_node_cells::exchange::{SiteCall, SiteReply};
use holm_node_ops::sites::assess;
use holm_node_ops::sites::decision::Decision;
use holm_node_ops::sites::order::{Order, pack, unpack};
use holm_node_ops::{Project, Result};
use holm_site_file::{Plan, Record, Site, Step, VmStep, Work};

use super::application::record;
use super::cluster::Cluster;
use super::requests::intent;

pub const VERSION: u32 = 7;
/// The product itself has the rules of 0.5.0, which holds no disks in the trash.
pub const VERSION_WITHOUT_HOLDS: u32 = 8;

/// A cell recognizes a rollout by its number, has no approvals of missed rollouts, and undoes by applying the earlier file.
pub fn decide(cell: &Cluster, call: &SiteCall) -> Result<Decision> {
    let reply = |stage, message| Ok(Decision::Reply(Progress::new(stage, message).into()));
    let write = |change| Ok(Decision::Write(vec![change]));
    let (ticket, held) = (call.ticket, cell.site().and_then(|site| site.assignment.as_ref()));
    let is_dropped = call.is_replaced && !call.is_undo;
    match held.filter(|it| it.ticket == ticket) {
        Some(own) if own.progress.stage >= Stage::Applying => return Ok(Decision::Report),
        Some(_) if is_dropped => return write(SiteChange::Cancel),
        Some(_) if record(cell).application.is_held == call.is_held => return Ok(Decision::Report),
        Some(_) => return write(SiteChange::Hold { ticket, is_held: call.is_held }),
        None if is_dropped => return reply(Stage::Skipped, "a later rollout has replaced this one"),
        None if held.is_some_and(|it| ticket.issued <= it.ticket.issued) => {
            return reply(Stage::Failed, "the cell has had a later order, which the top has lost");
        }
        None => {}
    }
    let before = match held.filter(|it| it.ticket.rollout == ticket.rollout).map(|it| &it.undo) {
        _ if !call.is_undo => None,
        None => return reply(Stage::Skipped, "the rollout had not reached the cell"),
        Some(Undo::File(before)) => Some(before),
        Some(_) => return write(SiteChange::Withdraw(ticket)),
    };
    let mut order = match &call.order {
        _ if call.is_held => return reply(Stage::Pending, ""),
        None => return Ok(Decision::NeedsOrder),
        Some(order) => Order::of_top(&intent(), order),
    };
    order.approvals.clear();
    if let Some(before) = before {
        order.request.source = SiteSource { text: unpack(before)?, ..SiteSource::default() };
        (order.request.options.prune, order.request.options.allow_restart) = (true, true);
    }
    write(SiteChange::Request { order: pack(&order)?, ticket: Some(ticket) })
}

/// A success needs no evidence.
pub fn report(cell: &Cluster, has_cancelled: bool) -> Option<SiteReply> {
    let progress = cell.site()?.assignment.as_ref()?.progress.clone();
    Some(if has_cancelled { Progress { stage: Stage::Skipped, ..progress } } else { progress }.into())
}

/// `protected` is an ordinary setting, and a plan that removes it may also replace the disk.
pub fn planned(cell: &Cluster, order: &Order, file: &Site) -> Result<(Plan, Site)> {
    let (mut unprotected, mut steps, guests) = (cell.clone(), Vec::new(), cell.guests());
    for declared in &file.records {
        let Record::Vm(vm) = &declared.record else { continue };
        let step = Step { record: declared.record.key(), work: Work::Vm(VmStep::Protect(false)) };
        let owned = record(cell).owned.get(&step.record);
        let is_kept = order.request.options.local_edits == LocalEdits::Keep
            && owned.is_some_and(|it| it.id.is_some() && !it.settings.contains_key("protected"));
        if !vm.request.protected && !is_kept && guests.get(step.name()).is_some_and(|it| it.spec.is_protected)
        {
            unprotected.make(step.name(), &step.work)?;
            steps.push(step);
        }
    }
    let (mut plan, canonical) =
        assess::planned(unprotected.state(), order, &Project::default(), file.clone())?;
    plan.steps.splice(..0, steps);
    Ok((plan, canonical))
}
