//! Ends the connections that left this host from a low source port before their network was isolated. The kernel keeps a flow's
//! translation while packets arrive, so a mounted export would otherwise stay open.

use std::collections::BTreeSet;
use std::io;

use holm_model::allowance::FIRST_SOURCE_PORT;
use ipnet::IpNet;

use crate::desired::DesiredState;
use crate::flows::family;
use crate::nft::conntrack::{self, Flow};

/// The subnets that have no such connection any more.
#[derive(Default)]
pub struct LowPorts(BTreeSet<IpNet>);

impl LowPorts {
    /// Searches the flows of each subnet once. Call this after the rules are set.
    pub fn close(&mut self, wanted: &DesiredState) -> io::Result<()> {
        let closed = wanted.isolated_networks().filter(|(_, isolation)| !isolation.keeps_low_ports);
        let closed: BTreeSet<IpNet> = closed.flat_map(|(network, _)| network.subnets()).collect();
        for subnet in closed.difference(&self.0) {
            conntrack::delete_flows(family(subnet.addr()), None, |flow| {
                subnet.contains(&flow.original.from.ip()) && flow.leaves_from_low_port()
            })?;
        }
        self.0 = closed;
        Ok(())
    }
}

impl Flow {
    /// Whether the host has translated the source to its own address and a port below [`FIRST_SOURCE_PORT`], for a server outside.
    pub fn leaves_from_low_port(&self) -> bool {
        let (original, reply) = (self.original, self.reply);
        original.to == reply.from
            && original.from.ip() != reply.to.ip()
            && (1..FIRST_SOURCE_PORT).contains(&reply.to.port())
    }
}
