//! A cell's work on its order, one step at a time. This mirrors `node/background/src/sites/{application,steps}.rs`.

use std::collections::{BTreeSet, VecDeque};

use holm_api::Code;
use holm_model::Revision;
use holm_model::command::{SiteChange, SiteReport};
use holm_model::site::{self, Progress, Stage, Watched};
use holm_model::version::Feature;
use holm_node_ops::sites::order::{Order, pack, unpack};
use holm_node_ops::sites::undo::{self, StepResult};
use holm_node_ops::sites::{assess, evidence, file_failure, live, refuse_obstacles, site_command};
use holm_node_ops::{Failure, Project, Result, proof};
use holm_site_file::reverse::UndoStep;
use holm_site_file::{Plan, Site, Step, VmStep, Work};

use super::cluster::Cluster;
use super::file::SITE;
use super::{days, old_rules};

/// The memory of a cell's leader, which an interruption loses.
pub struct Application {
    pub number: Revision,
    pub order: Order,
    file: Site,
    /// With the canonical file.
    plan: Option<(Plan, Site)>,
    steps: VecDeque<Step>,
    failed: Option<Step>,
    pub undo_steps: VecDeque<UndoStep>,
    pub starts: BTreeSet<String>,
}

/// The point within a step at which the leader is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    BeforeRequest,
    AfterRequest,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Turn {
    Worked,
    Waited,
    Finished,
}

pub fn record(cell: &Cluster) -> &site::Site {
    cell.site().expect("an application has its record")
}

impl Application {
    pub fn new(record: &site::Application) -> Result<Self> {
        let packed =
            record.order.as_ref().ok_or_else(|| Failure::new(Code::Internal, "the order is missing"))?;
        let order: Order = unpack(packed)?;
        let source = &order.request.source;
        let file = match order.undo {
            Some(_) => Site::default(),
            None => {
                holm_site_file::read(&source.text, &source.variables, &source.files).map_err(file_failure)?
            }
        };
        let (plan, steps, failed, undo_steps, starts) = Default::default();
        Ok(Self { number: record.number, order, file, plan, steps, failed, undo_steps, starts })
    }

    /// Makes one plan or one step, and records the end. Returns false if the application waits.
    pub fn advance(&mut self, cell: &mut Cluster, cut: Option<Cut>) -> bool {
        let application = &record(cell).application;
        let has_begun = application.progress.stage == Stage::Applying;
        let is_open = self.order.window.as_ref().is_none_or(|it| it.contains(days::minute(cell.now)));
        let turn = match self.order.undo.clone() {
            _ if !has_begun && (application.is_held || !is_open) => Ok(Turn::Waited),
            Some(order) => self.undo(cell, &order, has_begun, cut),
            None => match self.steps.pop_front() {
                Some(step) => self.make(cell, step, cut),
                None => self.plan_and_own(cell, has_begun),
            },
        };
        let progress = match turn {
            Ok(Turn::Finished) => Progress::new(Stage::Succeeded, ""),
            Ok(turn) => return turn == Turn::Worked,
            Err(failure) => Progress::new(Stage::Failed, failure.detail),
        };
        self.report(cell, SiteReport::Progress(progress));
        true
    }

    pub fn report(&self, cell: &mut Cluster, report: SiteReport) {
        cell.write(site_command(SITE, SiteChange::Report { number: self.number, report }))
            .expect("the application is running");
    }

    /// Returns false while a changed VM is off for a shutdown.
    pub fn verify(&self, cell: &mut Cluster) -> bool {
        let (state, names) = (cell.state(), Vec::from_iter(record(cell).unverified.iter().cloned()));
        if state.vms.values().any(|vm| names.contains(&vm.name) && proof::held_off_by(state, vm).is_some()) {
            return false;
        }
        self.report(cell, SiteReport::Verified(names));
        true
    }

    fn plan_and_own(&mut self, cell: &mut Cluster, has_begun: bool) -> Result<Turn> {
        let (project, is_old) = (Project::default(), !cell.state().supports(Feature::SiteJournals));
        let (plan, canonical) = match is_old {
            true => old_rules::planned(cell, &self.order, &self.file)?,
            false => assess::planned(cell.state(), &self.order, &project, self.file.clone())?,
        };
        let allowed = refuse_obstacles(&plan.obstacles(self.order.request.options));
        if !has_begun {
            allowed.clone()?;
            let before =
                is_old.then(|| pack(&live::before(cell.state(), &project, &self.file))).transpose()?;
            self.report(cell, SiteReport::Begin { before });
        }
        self.close_step(cell, StepResult::Unknown);
        allowed?;
        self.watch(evidence::before_changes(cell.state(), record(cell), &canonical, &plan.steps), cell);
        let keys = BTreeSet::from_iter(record(cell).owned.keys().chain(plan.owned.keys()));
        let records = keys.into_iter().map(|key| (key.clone(), plan.owned.get(key).cloned())).collect();
        let changing =
            plan.steps.iter().filter(|it| evidence::affects_guest(it)).map(|it| it.name().to_owned());
        self.report(cell, SiteReport::Own { records, changing: changing.collect() });
        if plan.steps.is_empty() {
            if !self.verify(cell) {
                return Ok(Turn::Waited);
            }
            self.watch(evidence::after_changes(cell.state(), record(cell)), cell);
            return Ok(Turn::Finished);
        }
        let steps = plan.steps.iter().enumerate().take_while(|(at, step)| *at == 0 || !is_update(step));
        self.steps = steps.map(|(_, step)| step.clone()).collect();
        self.plan = Some((plan, canonical));
        Ok(Turn::Worked)
    }

    fn make(&mut self, cell: &mut Cluster, step: Step, cut: Option<Cut>) -> Result<Turn> {
        if is_update(&step) && cell.is_shut_down() {
            self.steps.push_front(step);
            return Ok(Turn::Waited);
        }
        let (plan, file) = self.plan.as_ref().expect("a step has its plan");
        for report in undo::before_step(cell.state(), &Project::default(), file, plan, &step) {
            self.report(cell, report);
        }
        if cut == Some(Cut::BeforeRequest) {
            return Ok(Turn::Worked);
        }
        let made = cell.make(step.name(), &step.work);
        if cut.is_some() {
            return Ok(Turn::Worked);
        }
        if made.is_ok() && matches!(step.work, Work::Vm(VmStep::Create(_))) {
            let id = cell.vm_id(step.name())?.to_string();
            let declared = file.records.iter().find(|it| it.record.key() == step.record);
            let owned = declared.map(|it| holm_site_file::just_created(id, &it.record));
            self.report(
                cell,
                SiteReport::Own { records: vec![(step.record.clone(), owned)], changing: Vec::new() },
            );
        }
        self.close_step(cell, if made.is_ok() { StepResult::Made } else { StepResult::Refused });
        // A refused step gets a second plan.
        if made.is_err() && self.failed.replace(step.clone()) != Some(step) {
            self.steps.clear();
            return Ok(Turn::Worked);
        }
        made.map(|()| Turn::Worked)
    }

    pub fn close_step(&self, cell: &mut Cluster, result: StepResult) {
        for report in undo::after_step(cell.state(), &Project::default(), SITE, result) {
            self.report(cell, report);
        }
    }

    fn watch(&self, vms: Vec<(String, Watched)>, cell: &mut Cluster) {
        if !vms.is_empty() {
            self.report(cell, SiteReport::Watch(vms));
        }
    }
}

fn is_update(step: &Step) -> bool {
    matches!(step.work, Work::Vm(VmStep::UpdateImage(_)))
}
