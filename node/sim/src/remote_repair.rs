//! Repairs over the lines of a cell (FENCING.md, rules 40 to 42). The search visits every state of a small site.
//!
//! The administrator is careless, and requests any repair at any time. The decisions of the top are the product's own. A rule is
//! switched off by withholding its input from them.

use std::collections::{HashMap, VecDeque};

use holm_model::line::RecoveryGrant;
use holm_model::takeover::{Contact, Evidence, Takeover, obstacle};
use holm_model::{ClusterId, Incarnation, NodeId};
use uuid::Uuid;

/// Ticks within which a machine with a route makes contact, and for which the top must have observed silence.
const QUIET: u8 = 2;
/// Ticks for which a ticket is valid.
const TICKET: u8 = 1;
/// The top must notice a machine that has been running for this long when a repair takes effect.
const NOTICED: u8 = QUIET + TICKET + 1;
/// The other machine is the original of this one, or the second node of the cell.
const SURVIVOR: usize = 0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    Ticket40b,
    Link41a,
    Line41b,
    Ended41c,
    Observed41d,
    Mark41e,
    Leader41f,
    Off42a,
    Grant42b,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Site {
    /// A clone that wants its hardware confirmed, beside its original. The original has the link, or only a line.
    Clone { is_linked: bool },
    /// A clone whose original follows a leader without a link. The top hears only that leader.
    CloneOfFollower,
    /// Two machines without a quorum, which are two nodes, or one node and its clone.
    Split { is_clone: bool },
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Machine {
    /// Ticks since it was switched on.
    on: Option<u8>,
    /// Ticks since its connection opened.
    open: Option<u8>,
    /// Ticks since the top saw its connection end.
    closed: Option<u8>,
    /// Ticks for which it has tried to connect.
    dialling: u8,
    /// The age of a repair on its way to the machine.
    order: Option<u8>,
    is_marked: bool,
    is_repaired: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct World {
    machines: [Machine; 2],
    granted: Option<usize>,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Tick,
    /// The top restarts, or the site's uplink returns after an outage.
    ForgetAll,
    SwitchPower(usize),
    Connect(usize),
    Disconnect(usize),
    FindOriginal,
    Request(usize),
    Deliver(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Violation {
    RunsBesideLiveMachine,
    TwoRecoveries,
    MarkedCopyStarts,
}

struct Model {
    site: Site,
    without: Option<Rule>,
}

impl Model {
    fn has(&self, rule: Rule) -> bool {
        self.without != Some(rule)
    }

    fn is_recovery(&self) -> bool {
        matches!(self.site, Site::Split { .. })
    }

    fn node(&self, machine: usize) -> NodeId {
        NodeId(if matches!(self.site, Site::Split { is_clone: false } | Site::CloneOfFollower) {
            machine as u64 + 1
        } else {
            1
        })
    }

    fn grant(&self, machine: usize) -> RecoveryGrant {
        let ticket = Uuid::from_u128(machine as u128);
        RecoveryGrant {
            generation: 1,
            group: ClusterId::default(),
            node: self.node(machine).to_string(),
            ticket,
            replaces: Some(ticket),
        }
    }

    fn permits(&self, world: &World, at: usize, open: u8) -> bool {
        let (other, is_linked) = (world.machines[1 - at], self.site == Site::Clone { is_linked: true });
        let ms = |ticks: u8| u64::from(ticks) * 1_000;
        let ended_ms = other.closed.filter(|_| self.has(Rule::Ended41c)).map(|ticks| ms(ticks) + 1);
        let closed_ms = other.open.filter(|_| self.has(Rule::Line41b)).map(|_| 0).or(ended_ms);
        let contact = |closed_ms| Contact {
            node: self.node(1 - at),
            line: Incarnation(self.grant(1 - at).ticket),
            closed_ms,
            may_lead: !self.is_recovery() && self.has(Rule::Leader41f),
        };
        let open_ms = if self.has(Rule::Observed41d) { ms(open) } else { u64::MAX };
        let evidence = Evidence {
            linked: (is_linked && other.open.is_some() && self.has(Rule::Link41a))
                .then(|| [NodeId(1)].into()),
            contacts: closed_ms.filter(|_| !is_linked).map(contact).into_iter().collect(),
            observed_ms: open_ms.min(ended_ms.filter(|_| is_linked).unwrap_or(u64::MAX)),
            quiet_ms: ms(QUIET),
        };
        let off = || self.has(Rule::Off42a).then_some(NodeId(3 - self.node(at).0)).into_iter().collect();
        let takeover = Takeover {
            node: self.node(at),
            line: Incarnation(self.grant(at).ticket),
            off: self.is_recovery().then(off),
        };
        let earlier = world.granted.filter(|_| self.has(Rule::Grant42b));
        obstacle(&takeover, &evidence).is_none()
            && !earlier.is_some_and(|it| self.grant(it).conflicts_with(&self.grant(at)))
    }

    /// None if the step is not possible.
    fn next(&self, mut world: World, step: Step) -> Option<Result<World, Violation>> {
        let machines = &mut world.machines;
        let disconnect = |it: &mut Machine| {
            it.closed = it.open.take().map(|_| 0).or(it.closed);
            it.dialling = 0;
        };
        match step {
            Step::Tick => {
                for it in machines {
                    it.dialling += u8::from(it.on.is_some() && it.open.is_none());
                    (it.dialling < QUIET).then_some(())?;
                    let ages = [
                        (&mut it.on, NOTICED),
                        (&mut it.open, QUIET),
                        (&mut it.closed, QUIET),
                        (&mut it.order, TICKET + 1),
                    ];
                    ages.into_iter().for_each(|(age, most)| *age = age.map(|ticks| most.min(ticks + 1)));
                }
            }
            Step::ForgetAll => {
                machines.iter_mut().for_each(|it| (it.open, it.closed, it.dialling) = (None, None, 0))
            }
            Step::SwitchPower(at) => {
                disconnect(&mut machines[at]);
                (machines[at].on, machines[at].order) = (machines[at].on.xor(Some(0)), None);
            }
            Step::Connect(at) => {
                machines[at].on.filter(|_| machines[at].open.is_none())?;
                (machines[at].open, machines[at].closed, machines[at].dialling) = (Some(0), None, 0);
            }
            Step::Disconnect(at) => machines[at].open.map(|_| disconnect(&mut machines[at]))?,
            Step::FindOriginal => {
                (!self.is_recovery() && machines.iter().all(|it| it.on.is_some())).then_some(())?;
                machines[SURVIVOR].is_marked = true;
            }
            Step::Request(at) => {
                let open = machines[at].open.filter(|_| at == SURVIVOR || self.is_recovery())?;
                (!machines[at].is_repaired && self.permits(&world, at, open)).then_some(())?;
                (world.machines[at].order, world.granted) = (Some(0), self.is_recovery().then_some(at));
            }
            Step::Deliver(at) => {
                machines[at].order.take().filter(|age| *age <= TICKET || !self.has(Rule::Ticket40b))?;
                if machines[at].is_marked {
                    return (!self.has(Rule::Mark41e)).then_some(Err(Violation::MarkedCopyStarts));
                } else if machines[1 - at].is_repaired {
                    return Some(Err(Violation::TwoRecoveries));
                } else if machines[1 - at].on == Some(NOTICED) {
                    return Some(Err(Violation::RunsBesideLiveMachine));
                }
                machines[at].is_repaired = true;
            }
        }
        Some(Ok(world))
    }

    /// The number of states with a finished repair, or a shortest way to a violation.
    fn search(&self) -> Result<usize, (Violation, Vec<Step>)> {
        let own = [Step::SwitchPower, Step::Connect, Step::Disconnect, Step::Request, Step::Deliver];
        let mut steps = vec![Step::Tick, Step::ForgetAll, Step::FindOriginal];
        steps.extend(own.iter().flat_map(|step| [step(0), step(1)]));
        let mut ways = HashMap::from([(World::default(), Vec::new())]);
        let mut queue = VecDeque::from([World::default()]);
        while let Some(world) = queue.pop_front() {
            for &step in &steps {
                let way = || [&ways[&world][..], &[step]].concat();
                match self.next(world, step) {
                    Some(Err(violation)) => return Err((violation, way())),
                    Some(Ok(next)) if !ways.contains_key(&next) => {
                        ways.insert(next, way());
                        queue.push_back(next);
                    }
                    Some(Ok(_)) | None => {}
                }
            }
        }
        Ok(ways.keys().filter(|it| it.machines[SURVIVOR].is_repaired).count())
    }
}

#[test]
fn repairs_are_possible_and_safe_with_all_rules() {
    for site in [true, false]
        .into_iter()
        .flat_map(|it| [Site::Clone { is_linked: it }, Site::Split { is_clone: it }])
        .chain([Site::CloneOfFollower])
    {
        let found = Model { site, without: None }.search();
        assert!(matches!(found, Ok(1..)), "{site:?}: {found:?}");
    }
}

#[test]
fn every_rule_has_a_counterexample() {
    use Violation::{MarkedCopyStarts, RunsBesideLiveMachine, TwoRecoveries};
    for (rule, site, expected) in [
        (Rule::Ticket40b, Site::Clone { is_linked: true }, RunsBesideLiveMachine),
        (Rule::Link41a, Site::Clone { is_linked: true }, RunsBesideLiveMachine),
        (Rule::Line41b, Site::Clone { is_linked: false }, RunsBesideLiveMachine),
        (Rule::Line41b, Site::Split { is_clone: true }, RunsBesideLiveMachine),
        (Rule::Ended41c, Site::Clone { is_linked: true }, RunsBesideLiveMachine),
        (Rule::Ended41c, Site::Split { is_clone: false }, RunsBesideLiveMachine),
        (Rule::Observed41d, Site::Clone { is_linked: true }, RunsBesideLiveMachine),
        (Rule::Mark41e, Site::Clone { is_linked: true }, MarkedCopyStarts),
        (Rule::Leader41f, Site::CloneOfFollower, RunsBesideLiveMachine),
        (Rule::Off42a, Site::Split { is_clone: false }, RunsBesideLiveMachine),
        (Rule::Grant42b, Site::Split { is_clone: false }, TwoRecoveries),
        (Rule::Grant42b, Site::Split { is_clone: true }, TwoRecoveries),
    ] {
        let (violation, way) = Model { site, without: Some(rule) }.search().expect_err("the rule is needed");
        println!("without {rule:?} in {site:?}: {violation:?} after {way:?}");
        assert_eq!(violation, expected, "{rule:?}");
    }
}
