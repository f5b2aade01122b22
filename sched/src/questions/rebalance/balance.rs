//! Measures how evenly the hosts are used, and how a move changes that.

use holm_model::migration::{is_live, reservation_of};
use holm_model::node::Node;
use holm_model::screen::lack_on;
use holm_model::usb;
use holm_model::vm::Vm;
use holm_model::{Message, NodeId, ResourceClass, Resources, State, codes, feasible};

use crate::decide::migration::obstacles::{self, Obstacle, ObstacleKind};
use crate::rules::host::Host;
use crate::rules::policy::Policy;
use crate::rules::request::{BatchPlacements, Request};

/// The hosts as the moves so far leave them.
pub struct LoadModel<'a> {
    state: &'a State,
    policy: &'a Policy,
    pub hosts: Vec<Host<'a>>,
    /// Whether a host takes VMs, and counts.
    takes: Vec<bool>,
    classes: Vec<Class>,
    placed: BatchPlacements,
}

/// How one class is used.
#[derive(Clone)]
struct Class {
    class: ResourceClass,
    multiplier: i128,
    /// Number of hosts that have some of the class and take VMs.
    hosts: i128,
    /// Claimed amount by host. Shares are worked out from it anew: sums of rounded shares would drift from the
    /// imbalance measured later.
    claimed: Vec<u64>,
    capacity: Vec<u64>,
    /// The hosts that VMs can leave, but that take none.
    closed: Vec<usize>,
    sum: i128,
    sum_of_squares: i128,
}

const ONE: i128 = 1_000_000;

impl Class {
    /// The variance over the hosts, times the multiplier. `leaving` is an amount that a host is about to lose.
    fn weighted(&self, sum: i128, sum_of_squares: i128, leaving: Option<(usize, u64)>) -> i128 {
        let n = self.hosts.max(1);
        // A policy that packs wants full hosts.
        let limit = if self.multiplier < 0 || self.hosts == 0 { ONE } else { sum / n };
        let excess = self.closed.iter().map(|host| {
            let less = leaving.filter(|(from, _)| from == host).map_or(0, |(_, amount)| amount);
            (self.share(*host, self.claimed[*host].saturating_sub(less)) - limit).max(0).pow(2)
        });
        // The weight that one more host with this distance from the mean would have in the variance.
        let of_closed = self.multiplier.abs() * excess.sum::<i128>() * n / (n + 1).pow(2);
        self.multiplier * (n * sum_of_squares - sum * sum) / (n * n) + of_closed
    }

    fn share(&self, host: usize, amount: u64) -> i128 {
        match self.capacity[host] {
            0 => 0,
            capacity => i128::from(amount) * ONE / i128::from(capacity),
        }
    }

    /// The sums with `amount` moved; `from` is `None` if the VM has left its host already.
    fn moved(&self, from: Option<usize>, to: usize, takes: &[bool], amount: u64) -> (i128, i128) {
        let (mut sum, mut squares) = (self.sum, self.sum_of_squares);
        let less = from.map(|from| (from, self.claimed[from].saturating_sub(amount)));
        let more = (to, self.claimed[to].saturating_add(amount));
        for (host, claimed) in less.into_iter().chain([more]) {
            if takes[host] && self.capacity[host] > 0 {
                let (now, then) = (self.share(host, self.claimed[host]), self.share(host, claimed));
                sum += then - now;
                squares += then * then - now * now;
            }
        }
        (sum, squares)
    }
}

impl<'a> LoadModel<'a> {
    pub fn of(state: &'a State, policy: &'a Policy) -> Self {
        let hosts = Host::all(state);
        let takes: Vec<bool> = hosts.iter().map(|host| feasible::compute_status(host.node).is_ok()).collect();
        let is_closed = |at: &usize| !takes[*at] && hosts[*at].node.up && hosts[*at].node.fence.is_none();
        let closed: Vec<usize> = (0..hosts.len()).filter(is_closed).collect();
        let weighers =
            [("Cpu", ResourceClass::Vcpu), ("Ram", ResourceClass::MemoryMb), ("Disk", ResourceClass::DiskGb)];
        let class = |(weigher, class): (&str, ResourceClass)| {
            let multiplier = policy.multiplier_thousandths(weigher);
            let capacity: Vec<u64> = hosts
                .iter()
                .map(|host| host.node.inventory.get(&class).map_or(0, |inventory| inventory.capacity()))
                .collect();
            let mut class = Class {
                class,
                multiplier: i128::from(multiplier),
                hosts: 0,
                claimed: Vec::new(),
                capacity,
                closed: closed.clone(),
                sum: 0,
                sum_of_squares: 0,
            };
            class.claimed = hosts.iter().map(|host| host.claimed().get(&class.class)).collect();
            for at in (0..hosts.len()).filter(|at| takes[*at] && class.capacity[*at] > 0) {
                let used = class.share(at, class.claimed[at]);
                class.hosts += 1;
                class.sum += used;
                class.sum_of_squares += used * used;
            }
            (multiplier != 0).then_some(class)
        };
        let classes = weighers.into_iter().filter_map(class).collect();
        Self { state, policy, hosts, takes, classes, placed: BatchPlacements::new() }
    }

    pub fn imbalance(&self) -> i64 {
        self.root(
            self.classes.iter().map(|class| class.weighted(class.sum, class.sum_of_squares, None)).sum(),
        )
    }

    /// Signed square root of the weighted mean of the variances.
    fn root(&self, weighted: i128) -> i64 {
        let weights: i128 = self.classes.iter().map(|class| class.multiplier.abs()).sum();
        let mean = weighted / weights.max(1);
        let root = mean.unsigned_abs().isqrt() as i64;
        if mean < 0 { -root } else { root }
    }

    /// The move that gains most: which of `vms`, to which host, how much. It must gain at least `least`.
    pub fn best(&self, vms: &[&Vm], least: u64, cold: bool) -> Option<(usize, usize, u64)> {
        let now = self.imbalance();
        let mut best: Option<(usize, usize, u64)> = None;
        for (at, vm) in vms.iter().enumerate() {
            let Some(claim) = &vm.claim else { continue };
            let Some(from) = self.place_of(claim.node) else { continue };
            let (mut asked, moved) = (None, reservation_of(self.state, vm));
            for to in (0..self.hosts.len()).filter(|to| *to != from && self.takes[*to]) {
                let gain = u64::try_from(now - self.after(&moved, Some(from), to)).unwrap_or(0);
                if gain < least || best.is_some_and(|(.., most)| gain <= most) {
                    continue;
                }
                let request = asked.get_or_insert_with(|| self.request(vm));
                if self.policy.passes(request, &self.hosts[to])
                    && self.obstacle(vm, self.hosts[from].node, self.hosts[to].node, cold).is_none()
                {
                    best = Some((at, to, gain));
                }
            }
        }
        best
    }

    /// Why the VM cannot go to its best host, if none of the moves that would gain `min_gain` is possible.
    pub fn refusal(&self, vm: &Vm, min_gain: u64) -> Option<Message> {
        let claim = vm.claim.as_ref()?;
        let (from, moved, now) =
            (self.place_of(claim.node)?, reservation_of(self.state, vm), self.imbalance());
        let others = (0..self.hosts.len()).filter(|to| *to != from && self.takes[*to]);
        let mut better: Vec<(i64, usize)> =
            others.map(|to| (self.after(&moved, Some(from), to), to)).collect();
        better.retain(|(after, _)| u64::try_from(now - after).is_ok_and(|gain| gain >= min_gain));
        let best = &self.hosts[better.iter().min()?.1];
        let request = self.request(vm);
        let obstacle = |to: &Host<'_>| self.obstacle(vm, self.hosts[from].node, to.node, false);
        let is_possible = |to: &Host<'_>| self.policy.passes(&request, to) && obstacle(to).is_none();
        if better.iter().any(|(_, to)| is_possible(&self.hosts[*to])) {
            return None;
        }
        let why = match self.policy.check(&request, best) {
            Err((filter, refusal)) => codes::labelled(&filter, &refusal),
            Ok(()) => obstacle(best)?.message,
        };
        Some(codes::move_obstructed(&best.node.name, &why))
    }

    fn request<'v>(&self, vm: &'v Vm) -> Request<'v>
    where
        'a: 'v,
    {
        Request::new(self.state, &self.placed, vm).migrating(self.state)
    }

    /// A better balance is not worth a lost network, screen or USB device. Only a `cold` move may stop a guest.
    fn obstacle(&self, vm: &Vm, from: &Node, to: &Node, cold: bool) -> Option<Obstacle> {
        if let Some(message) = lack_on(vm, to).filter(|_| lack_on(vm, from).is_none()) {
            return Some(Obstacle { node: Some(to.id), kind: ObstacleKind::Screen, message });
        }
        let devices = Vec::from_iter(usb::devices_of(self.state, vm).filter(|it| usb::is_on(it, from)));
        if usb::lack(&devices, to) != (0, 0) {
            let message = usb::describe_lack(&devices, to);
            return Some(Obstacle { node: Some(to.id), kind: ObstacleKind::Usb, message });
        }
        let counts = |it: &Obstacle| is_live(vm, cold) || it.kind == ObstacleKind::Network;
        obstacles::of_platform(from, to)
            .or_else(|| obstacles::between(self.state, vm, from, to).into_iter().find(counts))
    }

    fn after(&self, claim: &Resources, from: Option<usize>, to: usize) -> i64 {
        let moved = self.classes.iter().map(|class| {
            let amount = claim.get(&class.class);
            let (sum, squares) = class.moved(from, to, &self.takes, amount);
            class.weighted(sum, squares, from.map(|from| (from, amount)))
        });
        self.root(moved.sum())
    }

    fn place_of(&self, node: NodeId) -> Option<usize> {
        self.hosts.binary_search_by_key(&node, Host::id).ok()
    }

    /// The amount by which a move lowers the imbalance; `None` if the move cannot be made.
    pub fn gain(&self, vm: &Vm, to: NodeId) -> Option<i64> {
        let claim = vm.claim.as_ref()?;
        let from = self.place_of(claim.node)?;
        Some(self.imbalance() - self.after(&reservation_of(self.state, vm), Some(from), self.place_of(to)?))
    }

    /// Makes a move. For a VM that has left its host already, only the arrival is left to make.
    pub fn make(&mut self, vm: &Vm, to: NodeId) -> Option<()> {
        let to = self.place_of(to)?;
        let from = vm.claim.as_ref().and_then(|claim| self.place_of(claim.node));
        let claim =
            if vm.claim.is_some() { reservation_of(self.state, vm) } else { feasible::claim_of(&vm.spec) };
        for class in &mut self.classes {
            let amount = claim.get(&class.class);
            (class.sum, class.sum_of_squares) = class.moved(from, to, &self.takes, amount);
            if let Some(from) = from {
                class.claimed[from] = class.claimed[from].saturating_sub(amount);
            }
            class.claimed[to] = class.claimed[to].saturating_add(amount);
        }
        if let Some(from) = from {
            self.hosts[from].without(vm);
        }
        self.hosts[to].claim(&claim);
        self.hosts[to].take_parts(vm);
        self.placed.insert(vm.id, Some(self.hosts[to].id()));
        Some(())
    }
}

/// VMs that were moved and have not arrived: on their way out, or waiting for the host they were moved to.
pub fn under_way(state: &State) -> impl Iterator<Item = (&Vm, NodeId)> {
    let leaving = state.vms.values().filter(|vm| vm.claim.is_some());
    let leaving = leaving.filter_map(|vm| Some((vm, vm.recovery.vacate.as_ref()?.to?)));
    let waiting = state.waiting.iter().filter_map(|id| state.vms.get(id));
    leaving.chain(waiting.filter_map(|vm| Some((vm, vm.recovery.move_to?))))
}
