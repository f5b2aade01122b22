//! Turns a request into its one command. These functions only read a state.

use holm_api::restores::{MissingImage, RestorePlan};
use holm_api::{Code, CreateVm};
use holm_model::command::BeginRestore;
use holm_model::reply::Outcome;
use holm_model::vm::{RestoreRequest, Vm};
use holm_model::{Command, State, VmId, lost_disks};

use super::conflict::Conflict;
use super::new_vm::{self, NewVm};
use super::request::Request;
use super::target::{self, Target};
use super::{fit, images, in_place, readers, warnings};
use crate::{Failure, Intent, Result};

pub struct Plan {
    pub step: Step,
    /// Whether the client applies the last settings and starts the VM.
    pub needs_client: bool,
    pub warnings: Vec<String>,
    pub conflicts: Vec<Conflict>,
}

pub enum Step {
    Create(Box<CreateVm>, Box<Command>),
    /// Begins or changes the restore of an existing VM.
    Change(Box<Command>),
    /// The restore of this VM is running as requested.
    Keep(VmId),
}

/// `notes` are the warnings of the preparation, which the operation keeps with the others.
pub fn plan(state: &State, intent: &Intent, request: &Request, mut notes: Vec<String>) -> Result<Plan> {
    let change = |vm: &Vm, stored: &RestoreRequest| {
        let begin = BeginRestore { vm: vm.id, request: stored.clone(), expected: None };
        Step::Change(Box::new(Command::BeginRestore(begin)))
    };
    let target = target::find(state, intent, request)?;
    notes.extend(readers::check(state, request, &target)?);
    let (step, stored, conflicts) = match target {
        Target::New => {
            let NewVm { body, command, stored, conflicts } =
                new_vm::plan(state, intent, request, &mut notes)?;
            (Step::Create(Box::new(body), Box::new(command)), stored, conflicts)
        }
        Target::InPlace(vm) => {
            let stored = in_place::plan(state, request, vm, &mut notes)?;
            (change(vm, &stored), stored, Vec::new())
        }
        Target::Continued(vm, restore) => {
            let stored = in_place::continued(state, request, vm, restore);
            let step = if stored == restore.request { Step::Keep(vm.id) } else { change(vm, &stored) };
            (step, stored, Vec::new())
        }
        Target::Obsolete(vm) => {
            let detail = format!("an earlier VM `{}` is still being deleted", vm.name);
            return Err(Failure::new(Code::WrongState, detail).hint("try again, or choose another name"));
        }
    };
    Ok(Plan { step, needs_client: needs_client(&stored), warnings: notes, conflicts })
}

fn needs_client(stored: &RestoreRequest) -> bool {
    stored.completion.is_none() && stored.unattended.is_none()
}

/// The images to import before the plan is made. A VM that has its disks keeps its own images.
pub fn missing_images(
    state: &State,
    intent: &Intent,
    request: &Request,
    target: &Target<'_>,
) -> Vec<MissingImage> {
    let needs_images = match target {
        Target::New | Target::Obsolete(_) => request.is_for_user(),
        Target::InPlace(vm) => lost_disks::awaits_restore(state, vm) || lost_disks::is_empty(state, vm),
        Target::Continued(..) => false,
    };
    let needed = request.record.images.iter().filter(|_| needs_images);
    needed.filter_map(|saved| images::missing(state, intent.project.name(), &request.record, saved)).collect()
}

/// The plan for a state that has the missing images, or the refusal that its command would get.
pub fn preview(state: &State, intent: &Intent, request: &Request) -> Result<RestorePlan> {
    let target = target::find(state, intent, request)?;
    let mut shown = RestorePlan {
        project: intent.project.name().to_owned(),
        vm: None,
        missing_images: missing_images(state, intent, request, &target),
        needs_client: needs_client(&request.stored(
            state,
            &request.awaited(state, Default::default()),
            Default::default(),
        )),
        warnings: Vec::from_iter(warnings::replaced_restore(state, request, &target)),
    };
    // The settings are known only when that VM has released its addresses.
    if matches!(target, Target::Obsolete(_)) {
        return Ok(shown);
    }
    let state = &images::assume(state, &shown.project, &request.record, &shown.missing_images);
    let planned = plan(state, intent, request, Vec::new())?;
    shown.needs_client = planned.needs_client;
    shown.warnings.extend(planned.warnings);
    let command = match planned.step {
        Step::Create(body, command) => {
            shown.vm = Some(CreateVm { restore: None, ..*body });
            command
        }
        Step::Change(command) => command,
        Step::Keep(_) => return Ok(shown),
    };
    if let (after, Outcome::Vm(vm)) = fit::rehearse(state, intent, *command)? {
        shown.warnings.extend(warnings::of_volumes(&after, request, vm));
    }
    Ok(shown)
}
