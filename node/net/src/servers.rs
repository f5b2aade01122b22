//! The servers that guests have on their bridge: DHCP, and on `nat` networks also DNS and router advertisements. They
//! start and end with the bridges, and start again after a failure.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::advertise::{self, Prefixes, Router};
use crate::desired::{DesiredState, Network};
use crate::dhcp::Leases;
use crate::dhcp_server;
use crate::dns::{self, Directory, Sources};
use crate::host::{HostPlan, replace_named};
use crate::leases::leases;
use crate::names::Scope;
use crate::nft::table::Family;
use crate::problems::Problem;
use crate::resolvers::Resolvers;
use crate::rules;

/// Pause before a server that failed starts again.
const REST: Duration = Duration::from_secs(1);

/// All servers of a daemon. They end when this is dropped.
pub struct Servers {
    resolvers: Resolvers,
    /// The IPv6 prefixes of each network, by its number.
    prefixes: BTreeMap<u16, Prefixes>,
    dhcp: Running<Leases>,
    dns: Running<Directory>,
    routers: Running<Router>,
}

impl Servers {
    /// Begins without servers. `resolvers` are those of the host.
    pub fn new(resolvers: Resolvers) -> Self {
        Self {
            resolvers,
            prefixes: BTreeMap::new(),
            dhcp: Running::new("the DHCP server failed, so guests cannot get addresses"),
            dns: Running::new("the DNS server failed, so guests cannot resolve names"),
            routers: Running::new("router advertisements failed, so guests cannot get IPv6 addresses"),
        }
    }

    /// Continues after a daemon that served `earlier`, and so withdraws the prefixes that have changed since.
    pub fn after(mut self, earlier: &DesiredState) -> Self {
        for network in &earlier.networks {
            self.prefixes.entry(network.number).or_default().set(network.subnet6, Instant::now());
        }
        self
    }

    /// Runs the servers for `wanted`, and ends all others. `host` describes the host after its devices were created.
    pub fn serve(&mut self, scope: Scope, wanted: &DesiredState, host: &HostPlan) {
        let leases = leases(scope, wanted, host, &self.resolvers.for_guests());
        let directories = dns::directories(wanted).into_iter().map(|(number, it)| (scope.bridge(number), it));
        let directories = directories.filter(|(bridge, _)| leases.contains_key(bridge)).collect();
        let of_host = self.resolvers.clone();
        self.dns.update(directories, move |bridge, _, directory| {
            let sources = Sources { directory, of_host: of_host.clone() };
            async move { dns::serve(&bridge, &sources).await }
        });
        self.prefixes.retain(|number, _| wanted.networks.iter().any(|network| network.number == *number));
        let routers =
            wanted.networks.iter().filter_map(|network| self.router(scope, network, host)).collect();
        self.routers.update(routers, |_, bridge, router| advertise::serve(bridge, router));
        self.dhcp
            .update(leases, |_, bridge, leases| async move { dhcp_server::serve(bridge, &leases).await });
    }

    /// Installs the rules that redirect DNS queries while these servers do not run.
    pub(crate) fn prepare_absence(&self, scope: Scope, wanted: &DesiredState) -> Result<(), Problem> {
        let table = rules::dns::table(scope, wanted, &self.resolvers.for_guests());
        match replace_named(&rules::dns::table_name(scope), &[Family::Ipv4], table.as_slice()) {
            Err(error) if table.is_some() => Err(Problem::Other {
                message: format!(
                    "VMs on this node cannot resolve names while holmd is stopped, because the kernel refused a \
                     firewall rule: {error}. Load the kernel module nft_socket"
                ),
            }),
            _ => Ok(()),
        }
    }

    /// The bridge of a network and its router, if it has prefixes to advertise or to withdraw.
    fn router(&mut self, scope: Scope, network: &Network, host: &HostPlan) -> Option<(String, Router)> {
        let bridge = scope.bridge(network.number);
        let mtu = u16::try_from(host.observed.devices.get(&bridge)?.mtu).unwrap_or(u16::MAX);
        let prefixes = self.prefixes.entry(network.number).or_default();
        prefixes
            .set(network.subnet6.filter(|_| !host.without_ipv6.contains(&network.number)), Instant::now());
        let guests = network.ports.iter().map(|port| port.mac).collect();
        let router = Router { mac: network.gateway_mac(), mtu, prefixes: prefixes.clone(), guests };
        (!prefixes.is_empty()).then_some((bridge, router))
    }
}

/// The servers of one kind by the name of their bridge. Each serves data of type `T`.
struct Running<T> {
    /// The warning for a server that fails.
    failure: &'static str,
    servers: BTreeMap<String, Server<T>>,
}

struct Server<T> {
    /// Number of the bridge, which changes when the bridge is created again.
    bridge: u32,
    data: watch::Sender<Arc<T>>,
    _task: JoinSet<()>,
}

impl<T: PartialEq + Send + Sync + 'static> Running<T> {
    fn new(failure: &'static str) -> Self {
        Self { failure, servers: BTreeMap::new() }
    }

    /// Passes new data to the servers, starts missing ones with the name and number of their bridge, and ends the others.
    fn update<F: Future<Output = io::Result<()>> + Send>(
        &mut self,
        wanted: BTreeMap<String, T>,
        serve: impl Fn(String, u32, watch::Receiver<Arc<T>>) -> F + Clone + Send + 'static,
    ) {
        self.servers.retain(|name, server| wanted.contains_key(name) && number(name) == Some(server.bridge));
        for (name, data) in wanted {
            if let Some(server) = self.servers.get(&name) {
                if **server.data.borrow() != data {
                    server.data.send_replace(Arc::new(data));
                }
            } else if let Some(bridge) = number(&name) {
                let (data, receiver) = watch::channel(Arc::new(data));
                let (mut task, serve, failure, key) =
                    (JoinSet::new(), serve.clone(), self.failure, name.clone());
                task.spawn(async move {
                    let mut reported = None;
                    while let Err(error) = serve(name.clone(), bridge, receiver.clone()).await {
                        // A failure can last, for example if another resolver of this host has the port.
                        if reported.replace(error.kind()) != Some(error.kind()) {
                            tracing::warn!(bridge = name, %error, "{failure}");
                        }
                        tokio::time::sleep(REST).await;
                    }
                });
                self.servers.insert(key, Server { bridge, data, _task: task });
            }
        }
    }
}

fn number(interface: &str) -> Option<u32> {
    nix::net::if_::if_nametoindex(interface).ok()
}
