//! Decides which settings a VM can have when it is created again. The trash uses these rules in apply, and the planner of a
//! restore uses them through [`Available`] before it proposes anything.

use std::net::Ipv4Addr;

use crate::apply::context::Cx;
use crate::command::{Actor, NewPort};
use crate::records::port::{ExtraAddress, Mac, Publish};
use crate::records::scheduling::Scheduling;
use crate::state::replicated::State;
use crate::values::id::{NodeId, Timestamp, VmId, VolumeId};
use crate::values::reply::Reason;
use crate::values::version::RULES;

/// A setting of an interface that another VM may have taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortSetting {
    Address(Ipv4Addr),
    Mac(Mac),
    Published(Publish),
    Extra(ExtraAddress),
}

impl PortSetting {
    fn add_to(self, port: &mut NewPort) {
        match self {
            Self::Address(ip) => port.ip = Some(ip),
            Self::Mac(mac) => port.mac = Some(mac),
            Self::Published(published) => port.publish.push(published),
            Self::Extra(address) => port.options.get_or_insert_default().extra_addresses.push(address),
        }
    }
}

impl Cx<'_> {
    /// Adds as much of `wanted` to the interfaces of the new VM as it can have. Returns the other settings.
    pub(super) fn grant_port(
        &self,
        vm: VmId,
        granted: &mut Vec<NewPort>,
        wanted: NewPort,
    ) -> Vec<(PortSetting, Reason)> {
        let NewPort { network, mac, ip, publish, options } = wanted;
        let mut options = options.unwrap_or_default();
        let extras = std::mem::take(&mut options.extra_addresses).into_iter().map(PortSetting::Extra);
        let own = ip.map(PortSetting::Address).into_iter().chain(mac.map(PortSetting::Mac));
        let (at, mut refused) = (granted.len(), Vec::new());
        granted.push(NewPort { options: Some(options), ..NewPort::on(network) });
        for setting in own.chain(publish.into_iter().map(PortSetting::Published)).chain(extras) {
            let mut changed = granted.clone();
            setting.add_to(&mut changed[at]);
            match self.new_ports(vm, &self.actor.project, &changed) {
                Ok(_) => *granted = changed,
                Err(reason) => refused.push((setting, reason)),
            }
        }
        refused
    }

    pub(super) fn check_zone_exists(&self, zone: &str) -> Result<(), Reason> {
        self.check_scheduling(&Scheduling {
            availability_zone: Some(zone.to_owned()),
            ..Scheduling::default()
        })
    }
}

/// The settings that a state offers to a new VM of the actor's project.
pub struct Available {
    state: State,
    actor: Actor,
}

impl Available {
    pub fn new(state: &State, actor: Actor) -> Self {
        Self { state: state.clone(), actor }
    }

    /// The interfaces that `vm` can have of `wanted`, and the settings that they lack.
    pub fn ports(&mut self, vm: VmId, wanted: Vec<NewPort>) -> (Vec<NewPort>, Vec<(PortSetting, Reason)>) {
        let (cx, mut granted) = (self.cx(), Vec::new());
        let refused = wanted.into_iter().flat_map(|port| cx.grant_port(vm, &mut granted, port)).collect();
        (granted, refused)
    }

    pub fn check_zone(&mut self, zone: &str) -> Result<(), Reason> {
        self.cx().check_zone_exists(zone)
    }

    pub fn check_scheduling(&mut self, scheduling: &Scheduling) -> Result<(), Reason> {
        self.cx().check_scheduling(scheduling)
    }

    /// `node` is the only node on which the VM may run.
    pub fn check_volume(&mut self, volume: VolumeId, node: Option<NodeId>) -> Result<(), Reason> {
        self.cx().check_volumes(&[volume], node)
    }

    fn cx(&mut self) -> Cx<'_> {
        let (seen, at) = (self.state.revision, Timestamp::default());
        let Self { state, actor } = self;
        Cx { state, at, actor, seen, revision: seen.next(), rules: RULES, events: Vec::new() }
    }
}
