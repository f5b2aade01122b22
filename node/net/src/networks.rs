//! The networks of one daemon: the taps and bridges of its guests, and the servers that answer them there.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;

use holm_model::ClusterId;

use crate::desired::DesiredState;
use crate::devices::{Device, Kind};
use crate::firewall::Firewall;
use crate::groups::Groups;
use crate::host::{Error, Host, HostPlan};
use crate::host_lan::{Attachment, attachments};
use crate::low_ports::LowPorts;
use crate::managers::Managers;
use crate::names::Scope;
use crate::netlink::Netlink;
use crate::nft::table::Family;
use crate::problems::{self, Problem};
use crate::resolvers::Resolvers;
use crate::saved_state::SavedState;
use crate::servers::Servers;
use crate::table_watch::Watch;
use crate::{bandwidth, lan, missing};

/// Settings that differ between daemons and hosts.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Directory of the daemon's sockets; the names of all its interfaces follow from it.
    pub run_dir: PathBuf,
    /// The cluster whose records are applied.
    pub cluster: ClusterId,
    /// The user that VMs run as.
    pub owner: u32,
    /// The address by which other nodes know this node.
    pub address: IpAddr,
    pub resolvers: Resolvers,
    pub managers: Managers,
}

/// Keeps this host as the cluster's records want it.
pub struct Networks {
    settings: Settings,
    host: Host,
    memory: SavedState,
    servers: Servers,
    firewall: Firewall,
    groups: Groups,
    low_ports: LowPorts,
    /// The loaded tables, if they isolate a network.
    isolating: Vec<(Family, String)>,
}

/// State of the host after a run.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// Taps with which a VM can start, and the greatest MTU of its guest there.
    pub taps: BTreeMap<String, u16>,
    /// The taps that no process has open.
    pub closed_taps: BTreeSet<String>,
    /// Problems that keep guests from their networks.
    pub problems: BTreeSet<Problem>,
    /// The numbers of the networks to which this host cannot connect a guest. None if the host was not observed.
    pub missing: Option<BTreeSet<u16>>,
    /// The LANs on which the host has an address, by the number of the network.
    pub lans: BTreeMap<u16, Attachment>,
    /// Whether everything is as it should be; otherwise another run may do more.
    pub is_settled: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Urgency {
    Normal,
    VmIsWaiting,
}

fn failed(error: Error) -> Outcome {
    Outcome { problems: problems::of_errors(&[error]), ..Outcome::default() }
}

impl Networks {
    /// Continues with the networks that a daemon with the same run directory left.
    pub fn open(settings: Settings) -> Self {
        let scope = Scope::of(&settings.run_dir);
        let memory = SavedState::read(&settings.run_dir, &settings.cluster.0.to_string());
        Self {
            host: Host {
                scope,
                owner: settings.owner,
                address: settings.address,
                managers: settings.managers.clone(),
            },
            servers: Servers::new(settings.resolvers.clone()).after(&memory.wanted),
            memory,
            firewall: Firewall::default(),
            low_ports: LowPorts::default(),
            isolating: Vec::new(),
            groups: Groups::new(scope, settings.address),
            settings,
        }
    }

    /// The scope of the names of its interfaces.
    pub fn scope(&self) -> Scope {
        self.host.scope
    }

    /// Watches the isolation and the security groups that are now in force. Call `follow` when they are removed.
    pub fn watch_rules(&self) -> Watch {
        Watch([self.groups.watch().0, self.isolating.clone()].concat())
    }

    /// Makes the host match the state of this revision; a state that is older than the last one changes nothing. Call
    /// this in a runtime, on a thread that may block.
    pub fn follow(&mut self, revision: u64, wanted: DesiredState) -> Outcome {
        self.look(revision, wanted, Urgency::Normal).unwrap_or_else(failed)
    }

    /// As [`follow`](Self::follow), but only does the work that a starting VM must wait for. Call `follow` afterwards.
    pub fn prepare_start(&mut self, revision: u64, wanted: DesiredState) -> Outcome {
        self.look(revision, wanted, Urgency::VmIsWaiting).unwrap_or_else(failed)
    }

    fn look(&mut self, revision: u64, wanted: DesiredState, urgency: Urgency) -> Result<Outcome, Error> {
        if revision >= self.memory.revision {
            let is_new = wanted != self.memory.wanted;
            (self.memory.revision, self.memory.wanted) = (revision, wanted);
            self.save_if(is_new);
        }
        let refused = self.groups.apply(&self.memory.wanted).err();
        let restricted = refused.as_ref().and_then(|refused| refused.restrict(&self.memory.wanted));
        let safe = restricted.as_ref().unwrap_or(&self.memory.wanted);
        let mut netlink = Netlink::open().map_err(Error::Look)?;
        let mut todo = self.host.compare(&mut netlink, safe, &self.memory.routing_for_us)?;
        if urgency == Urgency::VmIsWaiting {
            todo.postpone_cleanup();
        }
        let routing_before = std::mem::replace(&mut self.memory.routing_for_us, todo.routing_for_us.clone());
        self.save_if(routing_before != todo.routing_for_us);
        let mut errors = self.host.perform(&mut netlink, &todo);
        let has_rules = !errors.iter().any(|error| matches!(error, Error::Tables(_)));
        let isolating = todo.tables.iter().filter(|_| has_rules && safe.isolated_networks().next().is_some());
        // The relays have tables of other families, which the kernel may have refused.
        let isolating = isolating.filter(|table| matches!(table.family, Family::Bridge | Family::Inet));
        self.isolating = isolating.map(|table| (table.family, table.name.clone())).collect();
        if urgency == Urgency::Normal && has_rules {
            errors.extend(self.low_ports.close(safe).map_err(Error::LowPorts).err());
        }
        let is_unchanged = todo.steps.is_empty() && todo.moves.is_empty();
        let after = match is_unchanged {
            true => todo,
            false => self.host.compare(&mut netlink, safe, &self.memory.routing_for_us)?,
        };
        let (scope, wanted) = (self.host.scope, &self.memory.wanted);
        self.servers.serve(scope, wanted, &after);
        let unlimited = bandwidth::apply(&mut netlink, scope, wanted, &after.observed);
        if urgency == Urgency::Normal {
            bandwidth::clean_up(&mut netlink, scope, wanted, &after.observed);
        }
        let taps = after.observed.devices.iter().filter(|(name, device)| {
            let is_complete = !after.steps.iter().any(|step| step.device == **name);
            let is_blocked = refused.as_ref().is_some_and(|refused| refused.taps.contains(*name));
            matches!(device.kind, Kind::Tap { .. }) && device.is_up && is_complete && !is_blocked
        });
        let closed_taps =
            taps.clone().filter(|(_, tap)| !tap.is_in_use).map(|(name, _)| name.clone()).collect();
        let mtu = |device: &Device| u16::try_from(device.mtu).unwrap_or(u16::MAX);
        let taps = taps.map(|(name, device)| (name.clone(), mtu(device))).collect();
        let missing = Some(missing::networks(scope, wanted, &after, &errors));
        let lans = attachments(scope, wanted, &after.observed);
        let mut problems = self.problems(&after, &errors, urgency);
        problems.extend(unlimited);
        // If the other rules were refused, this problem has the same cause.
        if has_rules {
            problems.extend(self.servers.prepare_absence(scope, &self.memory.wanted).err());
        }
        problems.extend(self.groups.has_overflowed().then_some(Problem::TooManyFlows));
        // A bridge that has just taken over the host's routes does not forward yet.
        let is_routing = is_unchanged || after.forward.is_empty();
        let is_settled = after.steps.is_empty() && after.moves.is_empty() && is_routing && refused.is_none();
        problems.extend(refused.map(|refused| Problem::GroupsRefused { cause: refused.source.to_string() }));
        Ok(Outcome { taps, closed_taps, problems, missing, lans, is_settled })
    }

    fn problems(&mut self, now: &HostPlan, errors: &[Error], urgency: Urgency) -> BTreeSet<Problem> {
        let mut found = problems::of_errors(errors);
        let wanted = &self.memory.wanted;
        found.extend(now.problems.iter().cloned());
        let used = wanted.networks.iter();
        found
            .extend(used.filter_map(|network| lan::obstacle(self.host.scope, network.lan()?, &now.observed)));
        found.extend(problems::taken_ports(wanted, now));
        found.extend(match urgency {
            Urgency::Normal => self.firewall.problems(&self.host, wanted, now),
            Urgency::VmIsWaiting => self.firewall.known_problems(),
        });
        found
    }

    /// Writes the memory before anything is changed. If that fails, everything works until the next restart.
    fn save_if(&self, is_new: bool) {
        if is_new && let Err(error) = self.memory.write(&self.settings.run_dir) {
            tracing::warn!(%error, "cannot save the list of this node's networks");
        }
    }
}
