//! The settings of a VM, and their names in messages.

/// One setting of a VM. Some have several values, such as one for each published port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Setting {
    Name,
    Flavor,
    ExtraSpec,
    Vcpus,
    Memory,
    Disk,
    Profile,
    Screen,
    Usb,
    Smbios,
    Limit,
    /// The name of the image.
    Image,
    Kernel,
    Initramfs,
    /// The SHA-256 of the image, followed by those of the kernel and the initramfs.
    ImageDigest,
    Cmdline,
    Network,
    Mac,
    Address,
    ExtraAddress,
    SecurityGroup,
    BandwidthLimit,
    PublishedPort,
    Volume,
    Node,
    Zone,
    NodeSelector,
    Toleration,
    Group,
    SameHost,
    DifferentHost,
    Near,
    Priority,
    Preemptible,
    OnNoHost,
    Failover,
    Copies,
    DiskLoss,
    RestartPolicy,
    StartOrder,
    StartDelay,
    Readiness,
    NoSeed,
    SshKey,
    UserData,
    Password,
    InstanceId,
    Description,
    Tag,
    Metadata,
    Protection,
    SnapshotSchedule,
}

impl Setting {
    pub fn name(self) -> &'static str {
        match self {
            Self::Name => "name",
            Self::Flavor => "flavor",
            Self::ExtraSpec => "extra spec",
            Self::Vcpus => "number of vCPUs",
            Self::Memory => "memory",
            Self::Disk => "disk size",
            Self::Profile => "virtual hardware",
            Self::Screen => "screen",
            Self::Usb => "USB device",
            Self::Smbios => "SMBIOS identity",
            Self::Limit => "limit",
            Self::Image | Self::ImageDigest => "image",
            Self::Kernel => "kernel",
            Self::Initramfs => "initramfs",
            Self::NoSeed => "--no-seed",
            Self::Cmdline => "kernel command line",
            Self::Network => "network",
            Self::Mac => "MAC address",
            Self::Address => "address",
            Self::ExtraAddress => "extra address",
            Self::SecurityGroup => "security group",
            Self::BandwidthLimit => "bandwidth limit",
            Self::PublishedPort => "published port",
            Self::Volume => "volume",
            Self::Node => "restriction to node",
            Self::Zone => "zone",
            Self::NodeSelector => "node selector",
            Self::Toleration => "toleration",
            Self::Group => "server group",
            Self::SameHost => "--same-host",
            Self::DifferentHost => "--different-host",
            Self::Near => "--near",
            Self::Priority => "priority",
            Self::Preemptible => "--preemptible",
            Self::OnNoHost => "behaviour when no node fits",
            Self::Failover => "failover",
            Self::Copies => "second copy",
            Self::DiskLoss => "--disk-loss",
            Self::RestartPolicy => "restart policy",
            Self::StartOrder => "start order",
            Self::StartDelay => "start delay",
            Self::Readiness => "readiness check",
            Self::SshKey => "SSH key",
            Self::UserData => "user data",
            Self::Password => "console password",
            Self::InstanceId => "instance id",
            Self::Description => "description",
            Self::Tag => "tag",
            Self::Metadata => "metadata",
            Self::Protection => "protection against deletion",
            Self::SnapshotSchedule => "snapshot schedule",
        }
    }

    /// The name, followed by `value` unless that is a flag, a long text or a secret.
    pub fn describe(self, value: &str) -> String {
        match self {
            Self::Preemptible
            | Self::NoSeed
            | Self::Screen
            | Self::Smbios
            | Self::Failover
            | Self::Copies
            | Self::Protection
            | Self::SshKey
            | Self::UserData
            | Self::Password
            | Self::Description => self.name().to_owned(),
            _ => format!("{} {value}", self.name()),
        }
    }

    /// Whether the order of the values matters.
    pub(super) fn is_ordered(self) -> bool {
        matches!(self, Self::ImageDigest | Self::Network | Self::Mac | Self::Address | Self::Volume)
    }
}
