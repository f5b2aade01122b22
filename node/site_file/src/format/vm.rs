//! The keys of a VM.

use holm_api::quantity::{GIB, MIB};

use super::Shape::{BitRate, ByteRate, Choice, Duration, File, Flag, List, Map, Pairs, Size, Text, Whole};
use super::{Field, MAX_PAUSE, NAME, TEXTS, field};

pub const INTERFACE: &[Field] = &[
    field("network", Text, "The name of the network.").required().initial(),
    field("ip", Text, "A fixed address.").open(),
    field("mac", Text, "A fixed MAC address.").open(),
    field("security_groups", TEXTS, "Without any, all connections pass."),
    field("ingress_limit", BitRate, "Towards the guest, such as 100Mbit.").api("ingress_bits_per_s"),
    field("egress_limit", BitRate, "From the guest.").api("egress_bits_per_s"),
    field("extra_addresses", TEXTS, "Further addresses that the guest may use."),
];

const TOLERATION: &[Field] = &[
    field("key", Text, "The key of the taint."),
    field("value", Text, "The value of the taint.").even_empty(),
    field("effect", Choice(&["NoSchedule", "PreferNoSchedule"]), "The effect of the taint."),
];

const SNAPSHOT_SCHEDULE: &[Field] = &[
    field("every", Duration, "The time between two snapshots.").api("every_s").required(),
    field("keep", Whole, "The number of snapshots to keep.").required(),
    MAX_PAUSE,
];

const READINESS: &[Field] = &[
    field("port", Whole, "A TCP port of the guest that must accept a connection."),
    field("path", Text, "An HTTP path on that port that must respond with a status from 200 to 399."),
    field("timeout", Duration, "The time that the guest may take. The default is 5m.").api("timeout_s"),
    field("address", Text, "The guest's own address on a LAN, if Holm has not assigned it."),
    field("agent", Flag, "Checks the guest agent instead of a port."),
    field("permanent", Flag, "Continues after the guest has passed."),
    field("fail_after", Duration, "How long a guest that was ready may fail. The default is 1m.")
        .api("fail_after_s"),
    field("max_reboots", Whole, "How often within 24 hours a failure may reboot the guest."),
];

const SMBIOS: &[Field] = &[
    field("uuid", Text, "The default is the VM's id."),
    field("serial", Text, "The serial number of the system."),
    field("manufacturer", Text, "Its manufacturer."),
    field("product", Text, "Its product name."),
    field("version", Text, "Its version."),
    field("family", Text, "Its family."),
    field("sku", Text, "Its SKU number."),
];

const LIMITS: &[Field] = &[
    field("disk_bandwidth", ByteRate, "The limit for all its disks together, such as 50M.")
        .api("disk_bytes_per_s"),
    field("disk_iops", Whole, "The limit of operations per second on all its disks together."),
    field("no_nested", Flag, "Keeps the guest from running VMs of its own."),
];

pub const VM: &[Field] = &[
    NAME,
    field("description", Text, "One line of text."),
    field("image", Text, "Another image replaces the root disk.").required(),
    field("kernel", Text, "A kernel image that boots the disk.").fixed(),
    field("initramfs", Text, "The image that the kernel gets as its initramfs.").fixed(),
    field("cmdline", Text, "The kernel command line.").fixed(),
    field("flavor", Text, "Gives the sizes that the other keys omit.").open(),
    field("vcpus", Whole, "The default is 1."),
    field("memory", Size(MIB), "Such as 2G.").api("memory_mib"),
    field("disk", Size(GIB), "The size of the root disk, such as 20G.").api("disk_gib").open().even_empty(),
    field("volumes", TEXTS, "The attached volumes."),
    field("networks", List(&Map(INTERFACE)), "Without this key, the network `default`.").even_empty(),
    field("publish", TEXTS, "Ports of the nodes that lead to the VM, such as 8080:80."),
    field("allow_reserved_ports", Flag, "Allows ports that the nodes need themselves.").initial(),
    field("availability", Choice(&["pinned", "failover"]), "Whether the VM moves when its node fails.")
        .or("pinned"),
    field("copies", Whole, "The number of nodes that store its disks.").or("1"),
    field("disk_loss", Choice(&["refuse", "recreate"]), "Whether a lost root disk is built again.")
        .or("refuse"),
    field(
        "restart_policy",
        Choice(&["never", "on-failure", "always"]),
        "When a stopped guest starts again. New VMs get `on-failure`.",
    )
    .open(),
    field("start_order", Whole, "Its place in the start order."),
    field("start_delay", Duration, "The delay after the VMs before it.").api("start_delay_s"),
    field("node", Text, "The only node for a new VM.").initial(),
    field("on_no_host", Choice(&["queue", "fail"]), "Whether a new VM waits for capacity.")
        .initial()
        .or("queue"),
    field("availability_zone", Text, "The zone of its nodes.").fixed(),
    field("node_selector", TEXTS, "Requirements for the labels of its node, such as disk=nvme.").fixed(),
    field("tolerations", List(&Map(TOLERATION)), "The taints that it tolerates.").fixed(),
    field("group", Text, "Its server group.").fixed(),
    field("different_host", TEXTS, "VMs that a new VM must not share a node with.").initial(),
    field("same_host", TEXTS, "VMs that a new VM must share a node with.").initial(),
    field("near", Text, "A subnet that must contain its node.").fixed(),
    field("priority", Whole, "VMs with a higher one are placed first.").fixed(),
    field("preemptible", Flag, "Whether it may be evicted.").fixed(),
    field("ssh_keys", TEXTS, "Public keys that may log in.").fixed().open(),
    field("keypairs", TEXTS, "Key pairs that may log in.").initial(),
    field("user_data", Text, "Text for cloud-init. Put secrets into `user_data_file` instead.")
        .secret()
        .fixed()
        .open(),
    field("user_data_file", File, "A file with the user data, relative to this one.")
        .api("user_data")
        .initial(),
    field("password_hash", Text, "The hash of its console password.").secret().fixed().open(),
    field("no_seed", Flag, "Gives cloud-init no data, so that an existing system keeps its identity.")
        .fixed(),
    field("screen", Flag, "Gives it a screen from its next start."),
    field("usb", TEXTS, "Its named USB devices."),
    field("smbios", Map(SMBIOS), "Its SMBIOS identity from its next start."),
    field("limits", Map(LIMITS), "Its limits from its next start."),
    field("tags", TEXTS, "Its tags."),
    field("metadata", Pairs, "Pairs for your own use."),
    field("protected", Flag, "Refuses its deletion and its rebuild."),
    field("off", Flag, "Creates the VM without starting it.").initial(),
    field("snapshot_schedule", Map(SNAPSHOT_SCHEDULE), "Takes snapshots regularly."),
    field("readiness", Map(READINESS), "The check that the guest must pass after a boot or a change."),
];
