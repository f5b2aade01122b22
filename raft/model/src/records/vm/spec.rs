//! The specification of a VM: given when it is created, and partly changeable later.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::guest_limits::GuestLimits;
use super::hardware::GuestProfile;
use crate::records::readiness::Readiness;
use crate::records::scheduling::Scheduling;
use crate::records::smbios::Smbios;
use crate::values::defaults::is_default;
use crate::values::id::{FlavorId, ImageId, NodeId, VolumeId};
use crate::values::resources::Size;

/// The specification of a VM as its user gave it. The default is for tests and hypothetical VMs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VmSpec {
    pub flavor: FlavorId,
    pub flavor_name: String,
    pub size: Size,
    pub image: ImageId,
    /// Kernel image that boots the disk image instead of the node's firmware.
    #[serde(default)]
    pub kernel: Option<ImageId>,
    /// The image that the kernel gets as its initramfs. From cluster version 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub initramfs: Option<ImageId>,
    /// Whether the guest gets no data for cloud-init, and so keeps its identity. From cluster version 8.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_no_seed: bool,
    /// Whether the next run gets a display, a keyboard, a tablet and two CD drives.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_screen: bool,
    /// The names of its USB devices.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub usb: BTreeSet<String>,
    /// The identity of the next run, if a user has set one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub smbios: Option<Box<Smbios>>,
    /// The limits of the next run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<Box<GuestLimits>>,
    /// Kernel command line.
    #[serde(default)]
    pub cmdline: Option<String>,
    /// The only node on which the VM may run.
    #[serde(default)]
    pub node: Option<NodeId>,
    /// The requested availability; the [`Claim`] has the one in force.
    #[serde(default)]
    pub availability: Availability,
    #[serde(default, skip_serializing_if = "VmPolicies::is_default")]
    pub policies: VmPolicies,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness: Option<Box<Readiness>>,
    #[serde(default)]
    pub on_no_host: OnNoHost,
    #[serde(default, skip_serializing_if = "Scheduling::is_empty")]
    pub scheduling: Scheduling,
    /// The flavor's extra specs and the image's properties, as they were at creation.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub extra_specs: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub image_properties: BTreeMap<String, String>,
    /// Shared and local volumes, in the order in which the guest sees them after the root disk.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<VolumeId>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub profile: GuestProfile,
    /// Whether vCPUs that are added to the running guest join the socket of the others. Like the profile, it never changes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_one_socket: bool,
}

/// Whether the VM may be restarted on another node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Availability {
    /// The VM waits for its node.
    #[default]
    Pinned,
    /// The VM stops when its node's lease ends, and is restarted on another node once that node is fenced.
    Failover,
}

impl Availability {
    /// The availability as users write it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pinned => "pinned",
            Self::Failover => "failover",
        }
    }

    pub fn is_pinned(&self) -> bool {
        *self == Self::Pinned
    }
}

/// Policies that keep a VM running; users may change them later.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct VmPolicies {
    #[serde(skip_serializing_if = "is_default")]
    pub disk_loss: DiskLoss,
    #[serde(skip_serializing_if = "is_default")]
    pub restart_policy: RestartPolicy,
    /// After a boot of the host, VMs of lower order start first; VMs of equal order start together.
    #[serde(skip_serializing_if = "is_default")]
    pub start_order: i32,
    /// Seconds to wait, after a boot of the host, once the VMs of lower order have started.
    #[serde(skip_serializing_if = "is_default")]
    pub start_delay_s: u32,
    /// Whether the VM should have two copies of its disks.
    #[serde(skip_serializing_if = "is_default")]
    pub is_replicated: bool,
}

impl VmPolicies {
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Whether a VM may lose its local disk when it is moved or its host is lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum DiskLoss {
    /// The disk holds data: the VM stays with it.
    #[default]
    Refuse,
    /// The disk is written anew from the image; the guest's data is lost.
    Recreate,
}

impl DiskLoss {
    /// The value as users write it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Refuse => "refuse",
            Self::Recreate => "recreate",
        }
    }
}

/// Whether a VM is restarted after its run ended by itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum RestartPolicy {
    /// Restart also after the guest powered itself off.
    Always,
    /// Restart after the VMM failed.
    OnFailure,
    #[default]
    Never,
}

impl RestartPolicy {
    /// It differs from [`Default`], which is the meaning of an omitted policy in stored data.
    pub const OF_NEW_VMS: Self = Self::OnFailure;

    /// The policy as users write it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Always => "always",
            Self::OnFailure => "on-failure",
            Self::Never => "never",
        }
    }
}

impl VmSpec {
    /// The VM's image, its kernel and its initramfs, in the order in which backups list them.
    pub fn images(&self) -> impl Iterator<Item = ImageId> + use<> {
        [Some(self.image), self.kernel, self.initramfs].into_iter().flatten()
    }

    /// Whether the VM may leave its node: it has no local disk, one that may be recreated, or two copies of it.
    pub fn is_movable(&self) -> bool {
        self.size.disk_gib == 0
            || self.policies.disk_loss == DiskLoss::Recreate
            || self.policies.is_replicated
    }
}

/// Behaviour of a VM when no host fits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum OnNoHost {
    /// The VM waits in BUILD, with the reasons shown, until the build time-out.
    #[default]
    Queue,
    /// The VM goes to ERROR at once.
    Fail,
}
