//! The servers that guests have at their gateway: DHCP and DNS, one of each for every bridge. They start and end with
//! the bridges, and start again after a failure.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::dhcp::Leases;
use crate::resolvers::Resolvers;
use crate::{dhcp_server, dns};

/// Pause before a server that failed starts again.
const REST: Duration = Duration::from_secs(1);

/// All servers of a daemon. They end when this is dropped.
pub struct Servers {
    resolvers: Resolvers,
    running: BTreeMap<String, Server>,
}

struct Server {
    /// Number of the bridge, which changes when the bridge is made again.
    bridge: u32,
    leases: watch::Sender<Arc<Leases>>,
    _tasks: JoinSet<()>,
}

impl Servers {
    /// Begins without servers. DNS questions go to `resolvers`.
    pub fn new(resolvers: Resolvers) -> Self {
        Self { resolvers, running: BTreeMap::new() }
    }

    /// Runs servers for these leases, by bridge, and ends all others.
    pub fn serve(&mut self, leases: BTreeMap<String, Leases>) {
        self.running.retain(|name, server| leases.contains_key(name) && number(name) == Some(server.bridge));
        for (name, leases) in leases {
            let leases = Arc::new(leases);
            match self.running.get(&name) {
                Some(server) => {
                    server.leases.send_if_modified(|before| {
                        let is_new = *before != leases;
                        *before = Arc::clone(&leases);
                        is_new
                    });
                }
                None => {
                    if let Some(bridge) = number(&name) {
                        let server = start(&name, bridge, leases, &self.resolvers);
                        self.running.insert(name, server);
                    }
                }
            }
        }
    }
}

fn number(interface: &str) -> Option<u32> {
    nix::net::if_::if_nametoindex(interface).ok()
}

fn start(name: &str, bridge: u32, leases: Arc<Leases>, resolvers: &Resolvers) -> Server {
    let server = leases.values().next().map(|lease| &lease.server);
    let gateway = server.filter(|server| server.answers_names).map(|server| server.ip);
    let (leases, receiver) = watch::channel(leases);
    let mut tasks = JoinSet::new();
    let of_dhcp = name.to_owned();
    tasks.spawn(async move {
        while let Err(error) = dhcp_server::serve(bridge, receiver.clone()).await {
            tracing::warn!(bridge = of_dhcp, %error, "the DHCP server failed, so guests cannot get addresses");
            tokio::time::sleep(REST).await;
        }
    });
    if let Some(gateway) = gateway {
        tasks.spawn(answer_names(name.to_owned(), gateway, resolvers.clone()));
    }
    Server { bridge, leases, _tasks: tasks }
}

async fn answer_names(bridge: String, gateway: Ipv4Addr, resolvers: Resolvers) {
    let mut is_told = false;
    while let Err(error) = dns::serve(&bridge, gateway, &resolvers).await {
        // Another resolver of this host may have the address; then that one answers the guests.
        if !is_told {
            tracing::warn!(bridge, %gateway, %error, "the DNS server failed, so guests cannot resolve names");
            is_told = true;
        }
        tokio::time::sleep(REST).await;
    }
}
