//! One known interleaving for each rule. It causes a violation without that rule, and none with all rules.
//! The random walks also begin at points within these interleavings.

use super::action::Action::{self, *};
use super::progress::{Ending, Run};
use super::record::{Change, CopyState};
use super::rule::{Rule, Rules};
use super::trace::Counterexample;
use super::world::{World, node};

const A: usize = 0;
const B: usize = 1;
const C: usize = 2;

/// Runs the interleaving of `rule` under `rules`, and returns its violation, if there is one.
pub fn replay(rule: Rule, rules: Rules) -> Option<Counterexample> {
    let ending = match rule {
        Rule::DropFailedDisk => Ending::LoseDisk(B),
        Rule::CleanStartsAlone => Ending::LoseHostAfterStop(A),
        _ => Ending::Heal,
    };
    Counterexample::replay(rules, &events(rule, rules), Some(ending))
}

/// The events of the interleaving of `rule` under `rules`.
pub fn events(rule: Rule, rules: Rules) -> Vec<Action> {
    let mut script = Script(Run::new(World::running(), rules));
    script.play(rule);
    script.0.actions
}

/// A run that continues after a violation, because the replay reports it.
struct Script(Run);

impl Script {
    fn play(&mut self, rule: Rule) -> &mut Self {
        match rule {
            Rule::SynchronousFiles => self.then([FailDisk(A), Write(A), PowerCut(B)]),
            Rule::GenerationChecked | Rule::SameAttachment => self
                .begin_rejoin()
                .then([FinishResync(B)])
                .until(&[A], proposes(A, Change::Confirm))
                .then([FailDisk(B), RepairDisk(B)])
                .work(&[B])
                .then([Handshake(A), FinishResyncUnnoticed(B), Write(A), Commit(A, 0), PowerCut(A)])
                .work(&[B]),
            Rule::CatchUpFirst => self
                .then([PowerCut(B)])
                .work(&[A])
                .then([Replace(B)])
                .work(&[A, C])
                .then([Handshake(A), FinishResync(C), FailDisk(A), Write(A), RestartDaemon(C)])
                .then([Decide(C), Perform(C), Decide(C), Perform(C)]),
            Rule::DisconnectBeforeDrop => self
                .then([ResetLink(A)])
                .until(&[A], proposes(A, Change::Drop(node(B))))
                .then([Handshake(A), FailDisk(A), Write(A), Commit(A, 0), PowerCutEverywhere]),
            Rule::DropBeforeResume => self
                .then([CutLink])
                .until(&[A], |world| world.serves(A))
                .then([Write(A), PowerCut(A)])
                .work(&[B]),
            Rule::DropBeforeStart => {
                self.depose().until(&[B], |world| world.serves(B)).then([Write(B), PowerCut(B)]).work(&[A])
            }
            Rule::DropFailedDisk | Rule::CleanStartsAlone => self,
            Rule::SelfDropNeedsPeer => self.then([FailDisk(B), Write(A), FailDisk(A)]).work(&[A]),
            Rule::DropEndsMigration => {
                self.then([Migrate(B)]).work(&[B]).then([CutLink]).work(&[A]).then([HandOver])
            }
            Rule::OwnerNeedsLease => self
                .depose()
                .until(&[B], proposes(B, Change::Drop(node(A))))
                .then([ExpireLease(B), Decide(B), Perform(B), HealLink])
                .then([Renew(A), Decide(A), Perform(A), Commit(B, 0)])
                .then([Renew(B), Decide(B), Handshake(A), Perform(B)]),
            Rule::PrimaryAdmits => self
                .then([FailDiskUnnoticed(A), PowerCut(A)])
                .until(&[B], |world| world.record.members[A].state == CopyState::Dropped)
                .then([Boot(A), RepairDisk(A)])
                .work(&[A])
                .work(&[A, B]),
            Rule::AdmitBeforeConnect => {
                self.begin_rejoin().then([FinishResync(B), FailDisk(A), Write(A), PowerCutEverywhere])
            }
            Rule::OwnAdmission => self
                .then([ResetLink(A)])
                .work(&[A, B])
                .then([TimeOut(A)])
                .until(&[A], proposes(A, Change::Drop(node(B))))
                .then([RestartDaemon(A), Renew(A), Decide(A), Perform(A)])
                .then([
                    Handshake(A),
                    FinishResync(B),
                    FailDisk(A),
                    Write(A),
                    Commit(A, 0),
                    PowerCutEverywhere,
                ]),
            Rule::JoinerDiscards | Rule::ResumeToStepDown => self.depose().work(&[B]),
            Rule::FencingRestored => self
                .then([PowerCut(A)])
                .work(&[B])
                .then([Boot(A)])
                .work(&[A, B])
                .then([Handshake(A), FinishResync(A)])
                .work(&[A, B])
                .then([CutLink, Write(B), PowerCut(B)])
                .work(&[A]),
            Rule::ConfirmWhenEqual => self
                .begin_rejoin()
                .work(&[A])
                .then([FinishResyncUnnoticed(B), Write(A), PowerCut(A)])
                .work(&[B]),
            Rule::VerifiedIsUpToDate => self.then([Leave(B), Write(A), PowerCut(A)]).work(&[B]),
            Rule::VerifiedGoesFirst => self
                .then([FailDiskUnnoticed(A), PowerCut(A), Boot(A), RepairDisk(A), Fence])
                .work(&[A])
                .then([Handshake(A)]),
            Rule::DestinationIsProven => self
                .then([
                    FailDisk(B),
                    Write(A),
                    Migrate(B),
                    PowerCutEverywhere,
                    Boot(A),
                    Boot(B),
                    RepairDisk(B),
                ])
                .work(&[A, B])
                .then([FailDisk(A), Handshake(A), Decide(B), Perform(B)]),
            Rule::CompareFirst => self
                .then([FailDisk(B), Write(A), PowerCutEverywhere, Boot(A)])
                .until(&[A], |world| !world.record.both_verified())
                .then([PowerCut(A), Boot(B), RepairDisk(B)])
                .work(&[B]),
            Rule::CompareNeedsBothDisks => self
                .then([FailDisk(B), Write(A), PowerCutEverywhere, Boot(A), Boot(B), RepairDisk(B)])
                .work(&[A, B])
                .then([FailDisk(A), Handshake(A)])
                .work(&[A, B]),
            Rule::StopWhenEqual => self
                .then([FailDisk(B), Write(A), SetRun(false), ExpireLease(A)])
                .then([Decide(A), Perform(A), Decide(A), Perform(A)])
                .until(&[A], |world| world.record.clean)
                .then([SetRun(true)])
                .restart_b_alone(),
            Rule::StartClearsClean => self
                .then([SetRun(false)])
                .work(&[A])
                .then([SetRun(true)])
                .work(&[A])
                .then([FailDisk(B), Write(A)])
                .restart_b_alone(),
            Rule::KillBeforeResume => self
                .then([CutLink, ExpireLease(A)])
                .until(&[A], |world| world.serves(A))
                .then([Write(A), PowerCut(A)])
                .work(&[B]),
            Rule::StepDownFirst => self
                .then([Migrate(B)])
                .work(&[B])
                .then([CutLink])
                .work(&[A])
                .then([Write(A), Apply(B), Decide(B), Commit(B, 0)])
                .work(&[A])
                .then([PowerCut(A), Boot(A)])
                .until(&[A], |world| world.record.members[A].state == CopyState::Unverified)
                .then([PowerCut(A), Fence, Place(B)])
                .work(&[B]),
            Rule::ReplaceOnlyDropped => self.then([FailDisk(A), Write(A), Replace(B)]).work(&[B]),
            Rule::RecoveryWaits => {
                self.then([CutLink]).work(&[A]).then([Write(A), PowerCut(A), Recover]).work(&[B])
            }
        }
    }

    /// B is dropped, returns, and begins to resynchronise.
    fn begin_rejoin(&mut self) -> &mut Self {
        self.then([ResetLink(A)]).work(&[A, B]).then([Handshake(A)])
    }

    /// A is isolated, loses its claim and steps down.
    fn depose(&mut self) -> &mut Self {
        let stop = [Decide(A), Perform(A)];
        self.then([CutLink, ExpireLease(A)]).then(stop).then([Fence]).then(stop).then(stop).then(stop)
    }

    fn restart_b_alone(&mut self) -> &mut Self {
        self.then([PowerCutEverywhere, Boot(B), RepairDisk(B)]).work(&[B])
    }

    fn then<const N: usize>(&mut self, actions: [Action; N]) -> &mut Self {
        for action in actions {
            let _ = self.0.attempt(action);
        }
        self
    }

    /// Runs the leader and the agents on `hosts`, while DRBD and the guest make no progress.
    fn work(&mut self, hosts: &[usize]) -> &mut Self {
        self.until(hosts, |_| false)
    }

    /// Like `work`, but stops as soon as `reached` holds.
    fn until(&mut self, hosts: &[usize], reached: impl Fn(&World) -> bool) -> &mut Self {
        let round = hosts
            .iter()
            .flat_map(|&n| [Renew(n), Fence, Place(n), Apply(n), Decide(n), Perform(n), Commit(n, 0)]);
        for action in round.cycle().take(hosts.len() * 7 * 20) {
            if reached(&self.0.world) {
                break;
            }
            self.then([action]);
        }
        self
    }
}

/// Whether `host` has proposed `change`, and the proposal is still under way.
fn proposes(host: usize, change: Change) -> impl Fn(&World) -> bool {
    move |world| world.hosts[host].proposals[0].is_some_and(|command| command.change == change)
}
