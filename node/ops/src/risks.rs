//! Describes the risks of VMs, accepts them, and revokes an acceptance.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use holm_api::risk::{AcceptRisk, LossRisk, RevokeRisk, RiskAcceptance, RiskStatus, VmReturn, VmRisk};
use holm_api::{Code, text};
use holm_model::accepted_risk::{AcceptedRisk, DataAtRisk, LossKind};
use holm_model::access::AccessRole;
use holm_model::cell_vm::CellVm;
use holm_model::command::RiskChange;
use holm_model::names::qualified_name;
use holm_model::risk::{acceptance, has_lapsed};
use holm_model::version::Feature;
use holm_model::vm::{RestartPolicy, Vm};
use holm_model::volume::Volume;
use holm_model::{Command, State, Timestamp, limits};
use holm_node_base::app::App;
use holm_sched::questions::risk::{Assessor, Prospect, Return};
use holm_sched::what_if::Voters;

use crate::backups::detached::find_detached;
use crate::{Accepted, Basis, Failure, Intent, Result, perform, require_feature, timestamp};

pub async fn accept(
    app: &App,
    intent: &Intent,
    name: &str,
    body: &AcceptRisk,
    voters: &Voters,
) -> Result<Accepted> {
    check(intent)?;
    // An invalid command would raise the cluster's version only to be refused.
    let (reason, now) = (body.reason.trim(), app.raft.now());
    limits::text("reason", reason, limits::MESSAGE_MAX)?;
    if reason.is_empty() {
        return Err(Failure::invalid("reason", "must not be empty"));
    }
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let vm = find_vm(state, intent, name)?;
        let mut assessor = Assessor::new(state, voters, now);
        let assessed =
            chosen(&body.losses).into_iter().map(|loss| (loss, assessor.assess(vm, loss).exposure));
        let mut risks: BTreeMap<_, _> = assessed.filter(|(_, exposure)| exposure.is_risk()).collect();
        if risks.is_empty() {
            return Err(lacks(vm, "risk to accept"));
        }
        for exposure in risks.values_mut().filter(|_| !state.supports(Feature::RiskExtent)) {
            if exposure.needs_extent() {
                require_feature(state, Feature::RiskExtent, "accepting the loss of several disks")?;
            }
            exposure.extent = None;
        }
        Ok(Command::ChangeRisks(RiskChange::Accept { vm: vm.id, risks, reason: reason.to_owned() }))
    })
    .await
}

pub async fn revoke(app: &App, intent: &Intent, name: &str, body: &RevokeRisk) -> Result<Accepted> {
    check(intent)?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let (vm, losses) = (find_vm(state, intent, name)?, chosen(&body.losses));
        if losses.iter().all(|loss| acceptance(state, vm, *loss).is_none()) {
            return Err(lacks(vm, "acceptance to revoke"));
        }
        Ok(Command::ChangeRisks(RiskChange::Revoke { vm: vm.id, losses }))
    })
    .await
}

fn find_vm<'a>(state: &'a State, intent: &Intent, name: &str) -> Result<&'a Vm> {
    let Some(volume) = find_detached(state, &intent.project, name) else {
        return intent.project.find_vm(state, name);
    };
    let detail = format!("`{}` is a volume, and only the risks of a VM can be accepted", volume?.name);
    Err(Failure::new(Code::WrongState, detail).hint(format!("`holm risk show {name}` has the next steps")))
}

fn check(intent: &Intent) -> Result<()> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()
}

fn chosen(named: &[LossKind]) -> BTreeSet<LossKind> {
    LossKind::ALL.into_iter().filter(|loss| named.is_empty() || named.contains(loss)).collect()
}

fn lacks(vm: &Vm, what: &str) -> Failure {
    let name = qualified_name(&vm.project, &vm.name);
    Failure::new(Code::WrongState, format!("VM `{name}` has no such {what}"))
        .hint(format!("run `holm risk show {name}` to see its risks"))
}

pub fn shown(state: &State, assessor: &mut Assessor<'_>, vm: &Vm, now: Timestamp) -> VmRisk {
    let losses = LossKind::ALL.map(|loss| {
        let prospect = assessor.assess(vm, loss);
        let accepted = acceptance(state, vm, loss).map(|it| (it, has_lapsed(it, vm, &prospect.exposure)));
        shown_loss(state, loss, prospect, accepted, now)
    });
    let should_run = vm.is_on() || state.starts_again(vm);
    VmRisk {
        id: vm.id.0,
        name: vm.name.clone(),
        project: vm.project.clone(),
        is_volume: false,
        status: losses.iter().map(|it| it.status).max().unwrap_or(RiskStatus::Unknown),
        losses: losses.into(),
        stays_off_after_crash: Some(should_run && vm.spec.policies.restart_policy == RestartPolicy::Never),
    }
}

pub fn of_volume(state: &State, assessor: &Assessor<'_>, volume: &Volume, now: Timestamp) -> VmRisk {
    let losses = LossKind::ALL.map(|loss| {
        let prospect = assessor.assess_volume(volume, loss);
        LossRisk { summary: lost_data(&prospect, now), ..shown_loss(state, loss, prospect, None, now) }
    });
    VmRisk {
        id: volume.id.0,
        name: volume.name.clone(),
        project: volume.project.clone(),
        is_volume: true,
        status: losses.iter().map(|it| it.status).max().unwrap_or(RiskStatus::Unknown),
        losses: losses.into(),
        stays_off_after_crash: None,
    }
}

/// An acceptance comes with whether it has lapsed.
fn shown_loss(
    state: &State,
    loss: LossKind,
    prospect: Prospect,
    accepted: Option<(&AcceptedRisk, bool)>,
    now: Timestamp,
) -> LossRisk {
    let (returns, verb) = match prospect.returns {
        Return::ByItself => (VmReturn::ByItself, "returns"),
        Return::WithNewDisk => (VmReturn::WithNewDisk, "returns empty"),
        Return::StaysDown => (VmReturn::StaysDown, "down"),
    };
    let repository = prospect.repository.and_then(|id| state.vault.repositories.get(&id));
    LossRisk {
        loss,
        status: match accepted {
            _ if !prospect.exposure.is_risk() => RiskStatus::Recoverable,
            Some((_, true)) => RiskStatus::Lapsed,
            Some(_) => RiskStatus::Accepted,
            None => RiskStatus::AtRisk,
        },
        summary: format!("{verb}, {}", lost_data(&prospect, now)),
        returns,
        data: prospect.exposure.data,
        backup_at: prospect.backup_at.map(timestamp),
        repository: repository.map(|it| it.name.clone()),
        drilled_at: prospect.drilled_at.map(timestamp),
        next_actions: crate::next_actions::of(&prospect.reasons),
        reasons: prospect.reasons,
        acceptance: accepted.map(|(it, _)| RiskAcceptance {
            reason: it.reason.clone(),
            actor: it.actor.clone(),
            at: timestamp(it.at),
        }),
    }
}

fn lost_data(prospect: &Prospect, now: Timestamp) -> String {
    let age = prospect.backup_at.map(|at| text::span(Duration::from_millis(now.since_ms(at))));
    match (prospect.exposure.data, age) {
        (DataAtRisk::Nothing, _) => "keeps its data".to_owned(),
        (DataAtRisk::SinceBackup, Some(age)) => format!("loses {age}"),
        (DataAtRisk::Unknown, Some(age)) => format!("loses the last {age} or all data"),
        (DataAtRisk::SomeDisks, _) => "loses a disk or more".to_owned(),
        (DataAtRisk::SinceBackup | DataAtRisk::Unknown, None) => "loses an unknown amount".to_owned(),
        (DataAtRisk::All, _) => "loses all".to_owned(),
    }
}

/// The top has no record of the copies and backups in a cell.
pub fn of_cell_vm(vm: &CellVm) -> VmRisk {
    let name = qualified_name(vm.project(), vm.name());
    let unknown = |loss| LossRisk {
        loss,
        status: RiskStatus::Unknown,
        summary: "unknown".to_owned(),
        returns: VmReturn::Unknown,
        data: DataAtRisk::Unknown,
        backup_at: None,
        repository: None,
        drilled_at: None,
        reasons: vec![format!("the VM belongs to a cell. To query that cell, run `holm risk show {name}`")],
        acceptance: None,
        next_actions: Vec::new(),
    };
    VmRisk {
        id: vm.id.0,
        name: vm.name().to_owned(),
        project: vm.project().to_owned(),
        is_volume: false,
        status: RiskStatus::Unknown,
        losses: LossKind::ALL.map(unknown).into(),
        stays_off_after_crash: None,
    }
}
