//! Counterexamples: how they are replayed, shortened and printed.

use std::fmt;

use super::action::Action;
use super::plan::Step;
use super::progress::{Ending, Run};
use super::record::{Change, NodeId};
use super::rule::Rules;
use super::world::{Violation, World, node};

/// The number of events of an ending that are printed. A run that is stuck in a loop has many more.
const PRINTED_ENDING: usize = 70;

/// Events that lead from a running VM to a violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counterexample {
    pub rules: Rules,
    pub actions: Vec<Action>,
    /// The check of progress that follows the events, unless they already cause the violation.
    pub ending: Option<Ending>,
    pub violation: Violation,
}

impl Counterexample {
    /// Replays `actions` without the impossible ones, and then `ending`. Returns the first violation, if there is one.
    pub fn replay(rules: Rules, actions: &[Action], ending: Option<Ending>) -> Option<Self> {
        let mut run = Run::new(World::running(), rules);
        if let Some(violation) = actions.iter().find_map(|action| run.attempt(*action).err()) {
            return Some(Self { rules, actions: run.actions, ending: None, violation });
        }
        let violation = Run::new(run.world, rules).end(ending?).err()?;
        Some(Self { rules, actions: run.actions, ending, violation })
    }

    /// Removes events as long as the violation remains.
    #[must_use]
    pub fn shrunk(mut self) -> Self {
        loop {
            let before = self.actions.len();
            for length in [32, 16, 8, 4, 3, 2, 1] {
                for start in (0..self.actions.len()).rev() {
                    let Some(rest) = self.actions.get(start + length..) else { continue };
                    let shorter =
                        Self::replay(self.rules, &[&self.actions[..start], rest].concat(), self.ending);
                    if let Some(shorter) = shorter.filter(|shorter| shorter.violation == self.violation) {
                        self = shorter;
                    }
                }
            }
            if self.actions.len() == before {
                return self;
            }
        }
    }
}

impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "The VM runs on A, with verified copies on A and B.")?;
        let world = narrate(f, World::running(), &self.actions, self.rules)?;
        if let Some(ending) = self.ending {
            writeln!(f, "The run continues with a fair schedule ({ending:?}).")?;
            let mut run = Run::new(world, self.rules);
            let _ = run.end(ending);
            narrate(f, world, &run.actions[..run.actions.len().min(PRINTED_ENDING)], self.rules)?;
            if run.actions.len() > PRINTED_ENDING {
                writeln!(f, "  ({} more events)", run.actions.len() - PRINTED_ENDING)?;
            }
        }
        writeln!(f, "Violation: {:?}", self.violation)
    }
}

fn narrate(
    f: &mut fmt::Formatter<'_>,
    mut world: World,
    actions: &[Action],
    rules: Rules,
) -> Result<World, fmt::Error> {
    for action in actions {
        let Some(next) = world.after(*action, rules) else { continue };
        writeln!(f, "  {:<62} {}", describe(*action, &world, rules), summary(&next))?;
        world = next;
    }
    Ok(world)
}

fn name(node: NodeId) -> char {
    char::from(b'A' + node.0 as u8)
}

/// Each copy's state in the record and in DRBD.
fn summary(world: &World) -> String {
    let copies = world.record.members.map(|member| {
        let n = member.node.0 as usize;
        let status = world.drbd.status(n);
        let flags =
            [(status.primary, " primary"), (status.held, " held"), (!world.drbd.complete(n), " INCOMPLETE")];
        let flags: String = flags.iter().filter(|(set, _)| *set).map(|(_, word)| *word).collect();
        format!("{}: {:?}/{:?}{flags}", name(member.node), member.state, status.disk)
    });
    copies.join(", ")
}

fn describe_change(change: Change) -> String {
    match change {
        Change::Report(node, Some(id)) => format!("Report({}, attachment {})", name(node), id.0),
        Change::Report(node, None) => format!("Report({}, diskless)", name(node)),
        Change::Drop(node) => format!("Drop({})", name(node)),
        Change::Admit(node, _) => format!("Admit({})", name(node)),
        other => format!("{other:?}"),
    }
}

fn describe_step(step: Option<Step>) -> String {
    match step {
        Some(Step::Propose(command)) => format!("to propose {}", describe_change(command.change)),
        Some(Step::Connect { peer, discard }) => {
            format!("Connect({}{})", name(peer), if discard { ", discard" } else { "" })
        }
        step => step.map(|step| format!("{step:?}")).unwrap_or_default(),
    }
}

fn describe(action: Action, world: &World, rules: Rules) -> String {
    let on = |n: usize, text: &str| format!("{} {text}", name(node(n)));
    match action {
        Action::Decide(n) => on(n, &format!("decides {}", describe_step(world.intention(n, rules)))),
        Action::Perform(n) => on(n, &format!("runs {}", describe_step(world.hosts[n].decided))),
        Action::Commit(n, slot) => {
            let change = world.hosts[n].proposals[slot].map(|command| describe_change(command.change));
            format!("{} reaches the log", change.unwrap_or_default())
        }
        Action::Apply(n) => on(n, "applies the log"),
        Action::Renew(n) => on(n, "catches up and has a lease"),
        Action::Fence => "The owner is fenced".into(),
        Action::Place(n) => on(n, "gets the claim"),
        Action::HandOver => "The migration hands the claim over".into(),
        Action::MigrateToCopy => "A migration to the remaining copy begins".into(),
        Action::FailMigration => "The migration fails".into(),
        Action::Write(n) => on(n, "acknowledges a flushed write"),
        Action::Handshake(n) => on(n, "and its peer perform DRBD's handshake"),
        Action::FinishResync(n) => on(n, "finishes its resynchronisation"),
        Action::Boot(n) => on(n, "boots"),
        Action::StartDaemon(n) => on(n, "starts its daemon"),
        Action::RepairDisk(n) => on(n, "has working storage again"),
        Action::HealLink => "The replication network heals".into(),
        Action::EndIsolation => "The owner may have a peer again".into(),
        Action::Force(n) => on(n, "is chosen by an operator"),
        Action::PowerCut(n) => on(n, "loses power"),
        Action::PowerCutEverywhere => "All hosts lose power".into(),
        Action::RestartDaemon(n) => on(n, "restarts its daemon"),
        Action::KillDaemon(n) => on(n, "loses its daemon, shim and guest"),
        Action::ExpireLease(n) => on(n, "loses its lease"),
        Action::LoseProposals(n) => on(n, "loses its proposals"),
        Action::CutLink => "The replication network fails".into(),
        Action::ResetLink(n) => on(n, "loses its connection"),
        Action::FailDisk(n) => on(n, "has a failed or full disk"),
        Action::HangDisk(n) => on(n, "has a hanging disk"),
        Action::FailDiskUnnoticed(n) => on(n, "loses disk and link, after a write to its peer only"),
        Action::FinishResyncUnnoticed(n) => on(n, "finishes its resynchronisation as the link breaks"),
        Action::Leave(n) => on(n, "disconnects without --force"),
        Action::TimeOut(n) => on(n, "stops waiting for its peer"),
        Action::SetRun(run) => format!("The user {} the VM", if run { "starts" } else { "stops" }),
        Action::Isolate => "The owner must give up its peer".into(),
        Action::Migrate(n) => on(n, "becomes the destination of a migration"),
        Action::CancelMigration => "The migration is cancelled".into(),
        Action::Replace(n) => on(n, "is replaced with C"),
        Action::Backup => "This record becomes the older state".into(),
        Action::Recover => "The cluster is recovered from the older state".into(),
    }
}
