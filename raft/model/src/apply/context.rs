//! The context that every handler gets: the state, the entry that is applied, and refusals that many handlers give.

use crate::command::Actor;
use crate::records::vm::Vm;
use crate::rules::actions::{self, VmAction};
use crate::state::event::Event;
use crate::state::replicated::State;
use crate::values::id::{Revision, Timestamp};
use crate::values::message::Message;
use crate::values::reply::{Kind, Reason};
use crate::values::version::Feature;
use crate::values::{codes, legacy};

/// Context of one entry while it is applied.
pub struct Cx<'a> {
    pub state: &'a mut State,
    pub at: Timestamp,
    pub actor: &'a Actor,
    /// Revision that the proposer had applied when it made the proposal.
    pub seen: Revision,
    /// Revision of this entry.
    pub revision: Revision,
    /// Rules by which the entry is judged ([`crate::values::version::RULES`]).
    pub rules: u32,
    pub events: Vec<Event>,
}

impl Cx<'_> {
    /// Whether the cluster had `feature` when the entry was accepted.
    pub fn supports(&self, feature: Feature) -> bool {
        feature.is_in_rules(self.rules)
    }

    /// `message` in the form in which this entry stores it. Every message that goes into a record must pass through here.
    /// Events and refusals are converted without a call.
    pub fn stored(&self, message: Message) -> Message {
        legacy::stored(message, self.rules)
    }

    /// Records an event. `message` is a code from [`codes`], a text that came with the command, or `""`.
    pub fn event(
        &mut self,
        kind: Kind,
        id: impl ToString,
        name: &str,
        what: &str,
        message: impl Into<Message>,
    ) {
        self.push_event(kind, id.to_string(), name, what, message.into());
    }

    fn push_event(&mut self, kind: Kind, id: String, name: &str, what: &str, message: Message) {
        let n = u32::try_from(self.events.len()).expect("an entry makes fewer than 2^32 events");
        let message = self.stored(message);
        let project = self.supports(Feature::ProjectPrivacy).then(|| self.project_of(kind, &id)).flatten();
        self.events.push(Event {
            revision: self.revision,
            n,
            at: self.at,
            kind,
            id,
            name: name.to_owned(),
            what: what.to_owned(),
            message,
            actor: self.actor.name.clone(),
            project,
            cell: None,
        });
    }

    /// The project of a record that may belong to one; that of the actor if the record is only being created.
    fn project_of(&self, kind: Kind, id: &str) -> Option<String> {
        let is_owned = matches!(
            kind,
            Kind::Vm
                | Kind::Image
                | Kind::Volume
                | Kind::Network
                | Kind::Group
                | Kind::Keypair
                | Kind::UsbDevice
                | Kind::Operation
                | Kind::Snapshot
                | Kind::SecurityGroup
                | Kind::Trash
                | Kind::Site
        );
        is_owned.then(|| self.state.project_of(kind, id).unwrap_or(&self.actor.project).clone())
    }

    /// The name of a VM in a text that the project `reader` gets. VMs of other projects are named by their ids only.
    pub fn vm_name_for(&self, reader: &str, vm: &Vm) -> String {
        if vm.project == reader || !self.supports(Feature::ProjectPrivacy) {
            vm.name.clone()
        } else {
            vm.id.to_string()
        }
    }

    /// Names of VMs that use what the actor wants to delete, as [`some_names`].
    pub fn some_users<'a>(&self, users: impl Iterator<Item = &'a Vm>) -> Vec<Message> {
        let names: Vec<_> = users.map(|vm| self.vm_name_for(&self.actor.project, vm)).collect();
        some_names(names.iter().map(String::as_str))
    }

    /// Checks that the [table of actions](actions::TABLE) allows `action` in the VM's phase. Entries of earlier rules pass,
    /// so the handlers of released commands also keep their own checks.
    pub fn check_action(&self, action: VmAction, vm: &Vm) -> Result<(), Reason> {
        if self.supports(Feature::ActionTable) { actions::check(self.state, action, vm) } else { Ok(()) }
    }

    /// Decisions are accepted from the current leader only (FENCING.md, rule 4).
    pub fn check_leadership(&self, claimed: Revision) -> Result<(), Reason> {
        let current = self.state.leadership.map(|leadership| leadership.revision).unwrap_or_default();
        if claimed == current && current != Revision::default() {
            Ok(())
        } else {
            Err(Reason::StaleLeadership { current })
        }
    }
}

/// `If-Match`: the record is still at the revision the client saw.
pub fn check_expected(expected: Option<Revision>, actual: Revision) -> Result<(), Reason> {
    match expected {
        Some(expected) if expected != actual => Err(Reason::RevisionMismatch { expected, actual }),
        _ => Ok(()),
    }
}

pub fn not_found(kind: Kind, id: impl ToString) -> Reason {
    Reason::NotFound { kind, id: id.to_string() }
}

pub fn invalid(field: &str, message: Message) -> Reason {
    Reason::Invalid { field: field.to_owned(), message }
}

pub fn wrong_state(message: Message) -> Reason {
    Reason::WrongState { message }
}

/// At most ten names, then the number of further names: a refusal that lists users stays short.
pub fn some_names<'a>(names: impl Iterator<Item = &'a str>) -> Vec<Message> {
    first_ten(&mut names.map(Message::from))
}

/// As [`some_names`], for items that are more than a name.
pub fn first_ten(items: &mut dyn Iterator<Item = Message>) -> Vec<Message> {
    let mut shown: Vec<_> = (&mut *items).take(10).collect();
    let more = items.count();
    if more > 0 {
        shown.push(codes::more(&more));
    }
    shown
}
