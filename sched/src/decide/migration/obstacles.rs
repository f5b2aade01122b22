//! The differences between two nodes that a guest does not survive. A fact that a node has not reported is no obstacle,
//! because the destination's VMM checks the guest again before the hand-over.

use holm_model::fitness::lost_network;
use holm_model::hypervisor_versions::{self, release_of};
use holm_model::migration_facts::missing_cpu_features;
use holm_model::node::{HypervisorKind, Node};
use holm_model::vm::Vm;
use holm_model::{Message, NodeId, State, codes, screen, usb};

/// Cloud Hypervisor accepts a guest from its own release and from this many earlier ones.
const RELEASES_AHEAD_MAX: i64 = 2;
/// Most CPU features that one message names.
const FEATURES_NAMED_MAX: usize = 8;

/// A reason why a running guest cannot migrate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    /// The destination that has the obstacle. None if the VM itself has it.
    pub node: Option<NodeId>,
    pub kind: ObstacleKind,
    pub message: Message,
}

/// The subject of an obstacle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObstacleKind {
    Device,
    Cpu,
    VmmVersion,
    Hypervisor,
    Network,
    Screen,
    Usb,
}

impl ObstacleKind {
    /// The name that users see in place of a filter's name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Device => "PassedThroughDevice",
            Self::Cpu => "Cpu",
            Self::VmmVersion => "VmmVersion",
            Self::Hypervisor => "Hypervisor",
            Self::Network => "Network",
            Self::Screen => "Screen",
            Self::Usb => "Usb",
        }
    }
}

/// The obstacle that `vm` has with every destination.
pub fn of_vm(state: &State, vm: &Vm) -> Option<Obstacle> {
    if screen::prevents_live_migration(state, vm) {
        return Some(Obstacle { node: None, kind: ObstacleKind::Screen, message: codes::obstacle_screen() });
    }
    if let Some(message) = usb::live_obstacle(state, vm) {
        return Some(Obstacle { node: None, kind: ObstacleKind::Usb, message });
    }
    if let Some(message) = hypervisor_versions::live_obstacle(state, vm) {
        return Some(Obstacle { node: None, kind: ObstacleKind::VmmVersion, message });
    }
    let devices: Vec<&String> = vm.claim.as_ref()?.parts.devices.iter().collect();
    let message = (!devices.is_empty()).then(|| codes::obstacle_device(&devices))?;
    Some(Obstacle { node: None, kind: ObstacleKind::Device, message })
}

/// A difference that also prevents a cold migration, because the guest's disks would not boot on `to`.
pub fn of_platform(from: &Node, to: &Node) -> Option<Obstacle> {
    let obstacle = |kind, message| Some(Obstacle { node: Some(to.id), kind, message });
    match (from.report.as_ref()?.hypervisor.kind, to.report.as_ref()?.hypervisor.kind) {
        (HypervisorKind::CloudHypervisor, HypervisorKind::Simulated) => {
            obstacle(ObstacleKind::Hypervisor, codes::obstacle_simulated_destination())
        }
        (HypervisorKind::Simulated, HypervisorKind::CloudHypervisor) => {
            obstacle(ObstacleKind::Hypervisor, codes::obstacle_simulated_source())
        }
        _ => {
            let (needed, found) = differing(from, to, "arch")?;
            obstacle(ObstacleKind::Cpu, codes::obstacle_architecture(found, needed))
        }
    }
}

/// The obstacles to a live migration of `vm` between two nodes of the same platform.
pub fn between(state: &State, vm: &Vm, from: &Node, to: &Node) -> Vec<Obstacle> {
    let cpu =
        cpu(from, to).or_else(|| address_width(vm, from, to)).map(|message| (ObstacleKind::Cpu, message));
    let vmm = vmm_version(vm, from, to).map(|message| (ObstacleKind::VmmVersion, message));
    let networks = lost_network(state, vm, from, to).map(|message| (ObstacleKind::Network, message));
    let screen = screen::node_fault(to)
        .filter(|_| matches!(screen::devices(vm), Some(screen::ScreenDevices::Present { .. })))
        .map(|reason| (ObstacleKind::Screen, codes::node_without_screens(&reason)));
    let all = [cpu, vmm, networks, screen].into_iter().flatten();
    all.map(|(kind, message)| Obstacle { node: Some(to.id), kind, message }).collect()
}

fn cpu(from: &Node, to: &Node) -> Option<Message> {
    if let Some((needed, found)) = differing(from, to, "cpu_vendor") {
        return Some(codes::obstacle_cpu_vendor(found, needed));
    }
    let missing = missing_cpu_features(from.migration_facts()?, to.migration_facts()?);
    let more =
        (missing.len() > FEATURES_NAMED_MAX).then(|| codes::more(&(missing.len() - FEATURES_NAMED_MAX)));
    let named: Vec<Message> =
        missing.into_iter().take(FEATURES_NAMED_MAX).map(Message::Text).chain(more).collect();
    (!named.is_empty()).then(|| codes::obstacle_cpu_features(&named))
}

/// Cloud Hypervisor places devices at the top of the guest's address space, so a narrower CPU cannot reach them.
fn address_width(vm: &Vm, from: &Node, to: &Node) -> Option<Message> {
    let (needed, found) = (i64::from(vm.address_bits(from)?), i64::from(to.address_bits()?));
    (found < needed).then(|| codes::obstacle_address_width(&found, &needed))
}

/// Only the release counts, because a patch release does not change the format of a guest's state.
fn vmm_version(vm: &Vm, from: &Node, to: &Node) -> Option<Message> {
    let (source, destination) =
        (hypervisor_versions::on_node(vm, from)?, hypervisor_versions::installed(to)?);
    let release = |version: &str| Some(release_of(version)).filter(|release| *release > 0);
    match release(destination)? - release(source)? {
        ..0 => Some(codes::obstacle_vmm_older(&destination, &source)),
        0..=RELEASES_AHEAD_MAX => None,
        _ => Some(codes::obstacle_vmm_too_new(&destination, &source, &RELEASES_AHEAD_MAX)),
    }
}

/// The values of a capability, if both nodes report it and they differ.
fn differing<'a>(from: &'a Node, to: &'a Node, capability: &str) -> Option<(&'a String, &'a String)> {
    let of = |node: &'a Node| node.report.as_ref()?.capabilities.get(capability);
    of(from).zip(of(to)).filter(|(needed, found)| needed != found)
}
