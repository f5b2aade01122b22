//! A node: the networks of one daemon in a namespace of their own.

use std::collections::BTreeSet;
use std::path::Path;

use holm_model::VmId;
use holm_net::desired::{DesiredState, Kind, Network, Port};
use holm_net::devices::{self, Device};
use holm_net::host::{Host, HostPlan};
use holm_net::managers::Managers;
use holm_net::names::{Scope, tap_name};
use holm_net::netlink::Netlink;
use holm_net::resolvers::Resolvers;
use holm_net::servers::Servers;
use holm_net::{Networks, Settings};
use holm_testing::Wait;
use tokio::sync::oneshot;

use crate::guest::Guest;
use crate::namespace::{Namespace, PATIENCE, until};

pub struct Node {
    pub namespace: Namespace,
    pub host: Host,
}

/// A daemon that answers guests until it is dropped.
pub struct Daemon {
    _stop: oneshot::Sender<()>,
}

impl Node {
    /// A node with this address on the underlay, which the caller connects.
    pub fn new(address: &str) -> Self {
        let scope = Scope::of(Path::new("/run/holm"));
        // The state files of this machine's network manager describe other interfaces.
        let managers = Managers("/nonexistent".into());
        let host = Host { scope, owner: 0, address: address.parse().expect("an address"), managers };
        Self { namespace: Namespace::new(), host }
    }

    /// Another daemon on the same host, as `holm dev` has several.
    pub fn beside(&self, run_dir: &str) -> Self {
        let host = Host { scope: Scope::of(Path::new(run_dir)), ..self.host.clone() };
        Self { namespace: self.namespace.clone(), host }
    }

    /// Nodes whose addresses are on one network.
    pub fn connected<const N: usize>(addresses: [&str; N]) -> ([Self; N], Namespace) {
        let switch = Namespace::new();
        switch.sh("ip link add switch type bridge; ip link set switch up");
        let nodes = addresses.map(Self::new);
        for (n, node) in nodes.iter().enumerate() {
            node.namespace.connect("eth0", &switch, &format!("port{n}"));
            switch.sh(&format!("ip link set port{n} master switch"));
            node.namespace.sh(&format!("ip address add {}/24 dev eth0", node.host.address));
        }
        (nodes, switch)
    }

    /// The site: a host at 192.0.2.100 that knows this node, but none of its guests.
    pub fn site(&self) -> Namespace {
        let site = Namespace::new();
        self.namespace.connect("eth0", &site, "eth0");
        self.namespace.sh(&format!("ip address add {}/24 dev eth0", self.host.address));
        self.namespace.sh("ip route add default via 192.0.2.100");
        site.sh("ip address add 192.0.2.100/24 dev eth0");
        site
    }

    /// The networks of a daemon with this run directory.
    pub fn networks(&self, run_dir: &Path) -> Networks {
        Networks::open(Settings {
            run_dir: run_dir.into(),
            cluster: holm_model::ClusterId(uuid::Uuid::nil()),
            owner: 0,
            address: self.host.address,
            resolvers: Resolvers::default(),
            managers: self.host.managers.clone(),
        })
    }

    /// Makes the host match; any error fails the test.
    #[track_caller]
    pub fn reconcile(&self, wanted: &DesiredState) -> HostPlan {
        let (todo, errors) = self.namespace.run(|| {
            let mut netlink = Netlink::open().expect("netlink");
            let todo = self.host.compare(&mut netlink, wanted, &BTreeSet::new()).expect("a look");
            let errors = self.host.perform(&mut netlink, &todo);
            (todo, errors)
        });
        assert!(errors.is_empty(), "{errors:#?}");
        todo
    }

    /// Makes the host match until no step is left, including those that wait for a tap to be closed. A process that another
    /// test starts at the same moment inherits open taps, until it executes its program.
    #[track_caller]
    pub fn settle(&self, wanted: &DesiredState, when: &str) {
        let mut wait = Wait::up_to(PATIENCE);
        loop {
            let HostPlan { steps, moves, observed, .. } = self.reconcile(wanted);
            let mut open_taps = observed.devices.iter().filter(|(_, device)| device.is_in_use);
            let blocking = open_taps.find(|(name, tap)| !self.is_wanted(wanted, name, tap));
            if steps.is_empty() && moves.is_empty() && blocking.is_none() {
                return;
            }
            assert!(wait.pause(), "{when}: {steps:?}, {moves:?} and {blocking:?} remain");
        }
    }

    /// Like [`Self::settle`], but also waits until the wanted taps are closed. Use it before you count the steps that remove
    /// them, because the plan keeps an open tap and its bridge.
    #[track_caller]
    pub fn settle_with_closed_taps(&self, wanted: &DesiredState, when: &str) {
        self.settle(wanted, when);
        until(&format!("{when}: no tap is open"), || {
            !self.reconcile(wanted).observed.devices.values().any(|device| device.is_in_use)
        });
    }

    /// Whether the tap can stay as it is.
    fn is_wanted(&self, wanted: &DesiredState, name: &str, tap: &Device) -> bool {
        let has_queues = matches!(tap.kind, devices::Kind::Tap { is_multi_queue: Some(true), .. });
        wanted.networks.iter().flat_map(|network| &network.ports).any(|port| {
            tap_name(self.host.scope, port.vm, port.index) == name
                && port.is_multi_queue.is_none_or(|queues| queues == has_queues)
        })
    }

    /// Makes the host match, and runs the servers for guests.
    #[track_caller]
    pub fn run(&self, wanted: &DesiredState, resolvers: Resolvers) -> Daemon {
        self.reconcile(wanted);
        let (scope, wanted, after) = (self.host.scope, wanted.clone(), self.reconcile(wanted));
        let (stop, stopped) = oneshot::channel::<()>();
        self.namespace.run(|| {
            std::thread::spawn(move || {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
                runtime.expect("a runtime").block_on(async {
                    let mut servers = Servers::new(resolvers);
                    servers.serve(scope, &wanted, &after);
                    let _ = stopped.await;
                });
            })
        });
        Daemon { _stop: stop }
    }

    /// Connects the guest of a port.
    pub fn guest(&self, port: &Port) -> Guest {
        let mac = port.mac.map(|byte| format!("{byte:02x}")).join(":");
        Guest::plug(&self.namespace, &tap_name(self.host.scope, port.vm, port.index), &mac)
    }
}

/// Port `n` of a network, with address 10.86.0.`n`.
pub fn port(n: u8) -> Port {
    Port {
        options: Default::default(),
        project: "default".into(),
        has_migrated: false,
        vm: VmId(uuid::Uuid::from_u128(n.into())),
        index: 0,
        mac: [0x52, 0x54, 0, 0, 0, n],
        ip: Some([10, 86, 0, n].into()),
        host_name: format!("vm{n}"),
        publish: Vec::new(),
        is_multi_queue: None,
        is_incoming: false,
    }
}

/// The network `default` with these ports.
pub fn nat(ports: Vec<Port>) -> DesiredState {
    let subnet = "10.86.0.0/16".parse().expect("a subnet");
    let network = Network { ports, ..Network::new(1, "default".into(), Kind::Nat { subnet }) };
    DesiredState { networks: vec![network], ..DesiredState::default() }
}
