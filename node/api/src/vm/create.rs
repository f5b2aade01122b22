//! The request that creates VMs, and the response for several.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{
    Availability, DiskLoss, GuestLimits, OnNoHost, Readiness, RestartPolicy, Smbios, Vm, split_cell,
};
use crate::network::PortRequest;
use crate::restore::BeginRestore;
use crate::scheduling::{Requirement, Term, Toleration};

/// Body of `POST /v1/vms`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateVm {
    /// A name of 1 to 63 letters, digits, `-`, `_` and `.` that is unique within the project.
    /// `POST /v1/vms` also accepts `NAME@CELL` in place of `cell`. Other cells may then have the same name.
    pub name: String,
    /// Name or id of a flavor. If you omit it, `memory_mib` is required.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub flavor: String,
    /// Number of vCPUs, which overrides the flavor. Without a flavor, the default is 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vcpus: Option<u32>,
    /// Memory in MiB, which overrides the flavor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_mib: Option<u64>,
    /// Size of the root disk, which overrides the flavor. Without a flavor, the default is the size that the image
    /// needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_gib: Option<u64>,
    /// Name or id of the kernel or disk image that the VM boots. It is required unless you give `iso`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub image: String,
    /// Name or id of an installer's image, instead of `image`. The VM gets an empty root disk of `disk_gib`, and boots the
    /// installer until it is ejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub iso: Option<String>,
    /// Name or id of an ISO for the second CD drive, for example with drivers. It needs `screen`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second_iso: Option<String>,
    /// Gives the VM a screen, a keyboard, a mouse and two CD drives.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub screen: bool,
    /// Names of up to 8 USB devices.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub usb: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub smbios: Option<Smbios>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<GuestLimits>,
    /// Whether vCPUs that are added to the running guest join the socket of the others. The default is true, except for a restore.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub one_socket: Option<bool>,
    /// Name or id of a kernel image that boots the disk instead of the node's firmware.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kernel: Option<String>,
    /// Name or id of the image that the kernel gets as its initramfs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub initramfs: Option<String>,
    /// Gives the guest no data for cloud-init, so that an existing system keeps its host name, its SSH host keys and its
    /// network settings. SSH keys and the password then reach only a rescue system.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_seed: bool,
    /// Kernel command line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cmdline: Option<String>,
    /// Name or id of the only node on which the VM may run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// In a cluster with cells, the name or id of the cell that must run the VM. Use the cluster's own name for its own
    /// nodes. If you omit it, any cell can be chosen, unless the request refers to a node, server group, VM, volume or
    /// network of the cluster itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell: Option<String>,
    #[serde(default)]
    pub on_no_host: OnNoHost,
    /// The default is `pinned`, or `failover` for a VM with two copies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub availability: Option<Availability>,
    /// Number of nodes that store the root disk and the local volumes. The default is 1. With 2, the VM fails over with its
    /// data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 2)]
    pub copies: Option<u32>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub disk_loss: DiskLoss,
    /// The default for a new VM is `on-failure`. In a backup, an omitted policy is `never`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart_policy: Option<RestartPolicy>,
    /// Position in the start order after the host boots, from -1000000 to 1000000. Lower values start first, and equal
    /// values start together.
    #[serde(default, skip_serializing_if = "is_default")]
    pub start_order: i32,
    /// After the host boots, the delay in seconds after the VMs with a lower order have started. The maximum is 3600.
    #[serde(default, skip_serializing_if = "is_default")]
    pub start_delay_s: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness: Option<Readiness>,
    /// Availability zone of the nodes on which the VM may run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub availability_zone: Option<String>,
    /// Requirements for the node's labels, all of which must be met. Each is an object or a short form such as
    /// `disk in (nvme,ssd)`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<Term>)]
    pub node_selector: Vec<Requirement>,
    /// Taints that the VM tolerates.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tolerations: Vec<Toleration>,
    /// Name or id of a server group for the VM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Names or ids of VMs that must not be on the same node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub different_host: Vec<String>,
    /// Names or ids of VMs, at least one of which must be on the same node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub same_host: Vec<String>,
    /// Network that must contain the node's API address, such as `10.1.0.0/16`. It requires the filter
    /// `SimpleCidrAffinity`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub near: Option<String>,
    /// Priority from -1000000 to 1000000. VMs with a higher priority are placed first. The default is 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<i32>,
    /// Whether the VM may be evicted, and lose its disks, for a VM with a higher priority. This has an effect only if
    /// `preemption` is enabled in the scheduler policy.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub preemptible: bool,
    /// Names or ids of local or shared volumes. A local volume that already has a node decides the VM's node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<String>,
    /// Networks of the VM, in the order in which the guest sees them. If you omit this field, the VM gets the network
    /// `default`. An empty list means no network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub networks: Option<Vec<PortRequest>>,
    /// Node ports to forward to the VM, with the node's port first, such as `8080:80` or `5353:53/udp`. They use the
    /// VM's first `nat` network.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publish: Vec<String>,
    /// Allows ports that the nodes need themselves: 22, 7460, 7461, 4789/udp and the configured ports of their daemons.
    /// For administrators only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_reserved_ports: bool,
    /// Public SSH keys that may log in, each a line of `authorized_keys`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ssh_keys: Vec<String>,
    /// Names of key pairs that may log in.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keypairs: Vec<String>,
    /// Public SSH keys to use if the image is a disk and both `ssh_keys` and `keypairs` are empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub default_ssh_keys: Vec<String>,
    /// User data for the guest's cloud-init, such as `#cloud-config` and YAML. The maximum is 64 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_data: Option<String>,
    /// The console password of the image's default user, as a bcrypt or SHA-512 hash, for example from `openssl passwd -6`.
    /// The API never accepts the password itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_hash: Option<String>,
    /// One line of text about the VM, of at most 1024 bytes.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// Up to 32 tags. A tag has 1 to 63 bytes, without spaces and commas.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
    /// Key-value pairs for your own use: up to 64, with up to 255 bytes in a key and in a value. The guest does not see them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
    /// Refuses requests that delete the VM or overwrite its disks.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub protected: bool,
    /// Places the VM on a node without starting it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub off: bool,
    /// Creates the VM powered off and begins this restore.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<BeginRestore>,
    /// Number of VMs to create, named NAME-1, NAME-2 and so on. The response is then a list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 1000)]
    pub count: Option<u32>,
    /// With `count`, creates and places either all VMs or none. If only some VMs fit, all of them wait or fail,
    /// depending on `on_no_host`. After placement, the VMs are independent. No node is reserved and no VM is evicted
    /// for them. Without `atomic`, Holm creates as many VMs as the quota allows and runs as many as fit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub atomic: Option<bool>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Response of `POST /v1/vms` to a request with `count`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CreatedVms {
    /// Created VMs, in the order of their numbers.
    pub items: Vec<Vm>,
    /// VMs that were not created, with the reasons.
    pub refused: Vec<RefusedVm>,
    /// Warnings about the effect of these VMs on the cluster. Empty if there are none.
    #[serde(default)]
    pub warnings: Vec<String>,
    pub revision: u64,
}

impl CreateVm {
    /// Moves the cell of `NAME@CELL` into `cell`, and removes it from the names of other VMs in that cell.
    ///
    /// # Errors
    /// The reason, if the request names two cells.
    pub fn take_cell_from_name(&mut self) -> Result<(), String> {
        if let (name, Some(cell)) = split_cell(&self.name) {
            if let Some(other) = self.cell.as_deref().filter(|other| *other != cell) {
                return Err(format!("is `{other}`, but the VM's name has the cell `{cell}`"));
            }
            (self.name, self.cell) = (name.to_owned(), Some(cell.to_owned()));
        }
        for other in self.same_host.iter_mut().chain(&mut self.different_host) {
            let (name, cell) = split_cell(other);
            if cell == self.cell.as_deref() {
                let length = name.len();
                other.truncate(length);
            }
        }
        Ok(())
    }
}

/// A VM of a batch that was not created.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RefusedVm {
    pub name: String,
    pub code: crate::problem::Code,
    pub detail: String,
}
