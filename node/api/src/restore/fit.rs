//! The settings of a backup that a restore may leave out when they conflict with the cluster, item by item.

use std::collections::BTreeSet;

use crate::network::PortRequest;
use crate::problem::Code;
use crate::vm::{Availability, CreateVm};

/// A field of the request that a VM can run without. Security groups and bandwidth limits are never left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setting {
    Flavor,
    Node,
    Zone,
    Group,
    Failover,
    Copies,
    DifferentHost,
    SameHost,
    Volume,
    Network,
    Mac,
    Address,
    ExtraAddress,
    PublishedPort,
    SshKey,
    Keypair,
}

impl Setting {
    /// The setting that a refusal with this code and field is about, if a VM can run without it.
    pub fn refused_by(code: Code, field: Option<&str>) -> Option<Self> {
        Some(match field {
            // Volumes are the only records that another VM can hold exclusively.
            None if code == Code::InUse => Self::Volume,
            Some("flavor") if code == Code::UnknownReference => Self::Flavor,
            Some("node") => Self::Node,
            Some("availability_zone") => Self::Zone,
            Some("group") => Self::Group,
            Some("availability") => Self::Failover,
            Some("copies") => Self::Copies,
            Some("different_host") => Self::DifferentHost,
            Some("same_host") => Self::SameHost,
            Some("volumes") => Self::Volume,
            Some("networks") => Self::Network,
            Some("mac") => Self::Mac,
            Some("ip") => Self::Address,
            Some("extra_addresses") => Self::ExtraAddress,
            Some("publish") => Self::PublishedPort,
            Some("ssh_keys") => Self::SshKey,
            Some("keypairs") => Self::Keypair,
            _ => return None,
        })
    }

    /// Names the items that `body` has of this setting, in their order.
    pub fn items(self, body: &CreateVm) -> Vec<String> {
        fn named<'a>(noun: &str, values: impl IntoIterator<Item = &'a String>) -> Vec<String> {
            values.into_iter().map(|value| format!("{noun} {value}")).collect()
        }
        let ports = body.networks.iter().flatten();
        match self {
            Self::Flavor => named("flavor", Some(&body.flavor).filter(|flavor| !flavor.is_empty())),
            Self::Node => named("its binding to node", &body.node),
            Self::Zone => named("zone", &body.availability_zone),
            Self::Group => named("server group", &body.group),
            Self::Failover if body.availability == Some(Availability::Failover) => {
                vec!["failover".to_owned()]
            }
            Self::Copies if body.copies > Some(1) => vec!["its second copy".to_owned()],
            Self::Failover | Self::Copies => Vec::new(),
            Self::DifferentHost => named("--different-host", &body.different_host),
            Self::SameHost => named("--same-host", &body.same_host),
            Self::Volume => named("volume", &body.volumes),
            Self::Network => named("network", ports.map(|port| &port.network)),
            Self::Mac => named("MAC address", ports.filter_map(|port| port.mac.as_ref())),
            Self::Address => named("address", ports.filter_map(|port| port.ip.as_ref())),
            Self::ExtraAddress => {
                named("extra address", ports.flat_map(|port| port.extra_addresses.iter().flatten()))
            }
            Self::PublishedPort => named("published port", &body.publish),
            Self::SshKey => {
                (1..=body.ssh_keys.len()).map(|number| format!("SSH key number {number}")).collect()
            }
            Self::Keypair => named("key pair", &body.keypairs),
        }
    }

    /// Removes the item that [`Self::items`] lists at position `at`.
    pub fn remove(self, body: &mut CreateVm, at: usize) {
        fn clear(body: &mut CreateVm, at: usize, field: fn(&mut PortRequest) -> &mut Option<String>) {
            let given = body.networks.iter_mut().flatten().map(field).filter(|value| value.is_some());
            given.skip(at).take(1).for_each(|value| *value = None);
        }
        match self {
            Self::Flavor => body.flavor.clear(),
            Self::Node => body.node = None,
            Self::Zone => body.availability_zone = None,
            Self::Group => body.group = None,
            // A second copy needs failover, and failover without it would lose the disk.
            Self::Failover | Self::Copies => (body.availability, body.copies) = (None, None),
            Self::DifferentHost => drop(body.different_host.remove(at)),
            Self::SameHost => drop(body.same_host.remove(at)),
            Self::Volume => drop(body.volumes.remove(at)),
            Self::Network => {
                body.networks.iter_mut().for_each(|ports| drop(ports.remove(at)));
                // A request without this field gets the network `default`.
                body.networks.take_if(|ports| ports.is_empty());
            }
            Self::Mac => clear(body, at, |port| &mut port.mac),
            Self::Address => clear(body, at, |port| &mut port.ip),
            Self::ExtraAddress => {
                let mut positions = 0..;
                for list in
                    body.networks.iter_mut().flatten().filter_map(|port| port.extra_addresses.as_mut())
                {
                    list.retain(|_| positions.next() != Some(at));
                }
            }
            Self::PublishedPort => drop(body.publish.remove(at)),
            Self::SshKey => drop(body.ssh_keys.remove(at)),
            Self::Keypair => drop(body.keypairs.remove(at)),
        }
    }

    /// `body` with only the first `length` items of this setting.
    pub fn shortened(self, body: &CreateVm, length: usize) -> CreateVm {
        let mut shorter = body.clone();
        (length..self.items(body).len()).rev().for_each(|at| self.remove(&mut shorter, at));
        shorter
    }

    /// Describes the replacement for one item that is removed from `body`, if there is one.
    fn replacement(self, body: &CreateVm) -> Option<&'static str> {
        match self {
            Self::Flavor => Some("The VM keeps its sizes"),
            Self::Node => Some("The VM may run on any node"),
            Self::Failover if body.copies > Some(1) => Some("The VM is pinned, and has one copy"),
            Self::Failover | Self::Copies => Some("The VM is pinned"),
            Self::Network if self.items(body).len() == 1 => {
                Some("The VM is on the network `default` instead")
            }
            Self::Mac | Self::Address => Some("The VM gets a new one"),
            _ => None,
        }
    }
}

/// The request for the VM of a backup, while the refused settings are removed from it.
pub struct Fitting {
    pub body: CreateVm,
    /// Whether the VM of the backup still exists in this cluster.
    pub is_copy: bool,
    /// A node that the user chose is not a setting of the backup.
    is_node_chosen: bool,
    is_on_default: bool,
}

impl Fitting {
    pub fn new(body: CreateVm, is_copy: bool, is_node_chosen: bool) -> Self {
        Self { body, is_copy, is_node_chosen, is_on_default: false }
    }

    /// The setting that may be left out after a refusal with this code and field.
    pub fn removable(&self, code: Code, field: Option<&str>) -> Option<Setting> {
        Setting::refused_by(code, field).filter(|setting| match setting {
            Setting::Node if self.is_node_chosen => false,
            Setting::Network if self.is_on_default => false,
            _ => !setting.items(&self.body).is_empty(),
        })
    }

    /// Removes the item of `setting` at position `at`, and returns the warnings. `saved` is the request in the backup.
    pub fn leave_out(&mut self, saved: &CreateVm, setting: Setting, at: usize, reason: &str) -> Vec<String> {
        let body = &mut self.body;
        let name = body.name.clone();
        let instead = setting.replacement(body).map(|instead| format!(". {instead}")).unwrap_or_default();
        let mut warnings =
            vec![format!("VM {name} is restored without {} ({reason}){instead}", setting.items(body)[at])];
        setting.remove(body, at);
        if setting == Setting::Network && body.networks.is_none() {
            body.networks = restricted_default(saved).map(|port| vec![port]);
            self.is_on_default = true;
        }
        self.is_copy |= setting == Setting::Mac;
        // Extra addresses can be shared, so the cluster would let a copy take over the address of its original.
        while self.is_copy
            && let Some(item) = Setting::ExtraAddress.items(body).first()
        {
            warnings.push(format!(
                "VM {name} is restored without {item}, because the original VM may still use it"
            ));
            Setting::ExtraAddress.remove(body, 0);
        }
        warnings
    }
}

/// The detail of a refusal without the field of the request, which the user did not type.
pub fn reason<'a>(field: Option<&str>, detail: &'a str) -> &'a str {
    field.and_then(|field| detail.strip_prefix(field)?.strip_prefix(": ")).unwrap_or(detail)
}

/// The interface on the network `default` for a VM that has lost all networks of `saved`, if these restricted it. It has
/// all their security groups and their lowest limits.
fn restricted_default(saved: &CreateVm) -> Option<PortRequest> {
    let ports = || saved.networks.iter().flatten();
    let groups: BTreeSet<&String> = ports().flat_map(|port| port.security_groups.iter().flatten()).collect();
    let port = PortRequest {
        security_groups: (!groups.is_empty()).then(|| groups.into_iter().cloned().collect()),
        ingress_bits_per_s: ports().filter_map(|port| port.ingress_bits_per_s).min(),
        egress_bits_per_s: ports().filter_map(|port| port.egress_bits_per_s).min(),
        ..PortRequest::default()
    };
    (port != PortRequest::default()).then(|| PortRequest { network: "default".to_owned(), ..port })
}
