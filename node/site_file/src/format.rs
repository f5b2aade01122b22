//! The keys of a site file. Each has the name of the API's field without its unit, and takes the CLI's units.

mod config;
mod vm;

use Shape::{ByteRate, Choice, Duration, Flag, List, Map, Pairs, Size, Text, Whole};
use holm_api::quantity::GIB;

pub use self::vm::INTERFACE;

pub const VERSION: &str = "1";

#[derive(Debug)]
pub enum Shape {
    Text,
    Flag,
    Whole,
    /// In these many bytes.
    Size(u64),
    /// In seconds.
    Duration,
    Milliseconds,
    BitRate,
    ByteRate,
    Choice(&'static [&'static str]),
    /// The path of a file, whose text is the value.
    File,
    /// The path of a file, whose only line is the value.
    SecretFile,
    List(&'static Shape),
    /// Keys that the user chooses.
    Pairs,
    /// A text stands for a map with only its first key.
    Map(&'static [Field]),
}

/// How the setting of an existing record changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Live,
    /// Only a new record can have another value.
    Fixed,
    /// It is not compared.
    Initial,
}

#[derive(Debug)]
pub struct Field {
    pub key: &'static str,
    pub api: &'static str,
    pub shape: Shape,
    pub help: &'static str,
    pub role: Role,
    pub is_required: bool,
    /// Whether the cluster's value counts if the file omits the key.
    pub is_open: bool,
    /// Whether an empty or false value differs from none.
    pub keeps_empty: bool,
    /// Whether plans and exports must hide the value.
    pub is_secret: bool,
    pub default: &'static str,
}

pub struct Section {
    pub key: &'static str,
    pub is_list: bool,
    pub fields: &'static [Field],
}

const fn field(key: &'static str, shape: Shape, help: &'static str) -> Field {
    Field {
        key,
        api: key,
        shape,
        help,
        role: Role::Live,
        is_required: false,
        is_open: false,
        keeps_empty: false,
        is_secret: false,
        default: "",
    }
}

impl Field {
    const fn api(self, api: &'static str) -> Self {
        Self { api, ..self }
    }

    const fn fixed(self) -> Self {
        Self { role: Role::Fixed, ..self }
    }

    const fn initial(self) -> Self {
        Self { role: Role::Initial, ..self }
    }

    const fn required(self) -> Self {
        Self { is_required: true, ..self }
    }

    const fn open(self) -> Self {
        Self { is_open: true, ..self }
    }

    const fn even_empty(self) -> Self {
        Self { keeps_empty: true, ..self }
    }

    const fn secret(self) -> Self {
        Self { is_secret: true, ..self }
    }

    const fn or(self, default: &'static str) -> Self {
        Self { default, ..self }
    }
}

const TEXTS: Shape = List(&Text);
const NAME: Field = field("name", Text, "The name, which is unique within its section.").required().initial();

const LINK: &[Field] = &[
    field("bandwidth", ByteRate, "The limit for backups and images together, such as 500K or 4Mbit.")
        .api("bandwidth_bytes_per_s"),
    field("window", Text, "The time of day for these transfers, such as 22:00-06:00."),
    field("time_zone", Text, "The time zone of the window.").or("UTC"),
    field("interval", Duration, "The time between two heartbeats to the top.").api("interval_s").or("5s"),
];

const IMAGE: &[Field] = &[
    NAME,
    field(
        "source",
        Text,
        "A file, a URL or a name from the catalogue. It is imported if the cluster lacks the image.",
    )
    .initial(),
    field("sha256", Text, "The digest of the image's file.").fixed().open(),
    field("properties", Pairs, "Properties to set. The others stay.").open(),
];

const NETWORK: &[Field] = &[
    NAME,
    field("kind", Choice(&["nat", "bridge"]), "A private network, or the site's LAN.").fixed().or("nat"),
    field("subnet", Text, "Such as 10.90.0.0/16.").open(),
    field("gateway", Text, "The router of a LAN."),
    field("range", Text, "The addresses of a LAN that Holm assigns."),
    field("device", Text, "The bridge or interface of each node."),
    field("vlan", Whole, "The VLAN on that device."),
    field("ipv6", Flag, "Whether a private network has IPv6."),
    field("subnet6", Text, "Its IPv6 subnet.").open(),
    field("resolvers", TEXTS, "DNS servers."),
    field("domain", Text, "The search domain."),
    field("encrypted", Flag, "Whether the traffic between nodes is encrypted.").open().even_empty(),
    field("allow", TEXTS, "Exceptions to the isolation, such as host:5432.").open().even_empty(),
    field("force", Flag, "Creates the network although it conflicts with the hosts' configuration.")
        .initial(),
];

const RULE: &[Field] = &[
    field("direction", Choice(&["ingress", "egress"]), "Towards the guest, or from it.").required(),
    field("family", Choice(&["ipv4", "ipv6"]), "Limits the rule to one family."),
    field("protocol", Text, "Such as tcp, udp or icmp."),
    field("ports", Text, "Such as 443 or 8000-8100."),
    field("remote_subnet", Text, "The addresses of the other end."),
    field("remote_group", Text, "The security group of the other end."),
    field("description", Text, "One line of text."),
];

const SECURITY_GROUP: &[Field] = &[
    NAME,
    field("description", Text, "One line of text."),
    field("rules", List(&Map(RULE)), "The allowed connections. Without this key, all outgoing ones.")
        .even_empty(),
];

const VOLUME: &[Field] = &[
    NAME,
    field("size", Size(GIB), "The size of a local volume, which can only grow.").api("size_gib").open(),
    field("image", Text, "The image that a new local volume is filled from.").initial(),
    field("no_backup", Flag, "Whether backups leave a local volume out."),
    field("path", Text, "The storage of a shared volume.").fixed(),
    field("read_only", Flag, "Whether a shared volume is read-only.").fixed(),
    field("lock", Choice(&["none", "persistent-reservation"]), "The lock of a shared volume.")
        .fixed()
        .or("none"),
];

const MAX_PAUSE: Field =
    field("max_pause", Duration, "The longest pause of a guest.").api("max_pause_s").or("1m");

const KEEP: &[Field] = &[
    field("last", Whole, "The newest backups."),
    field("daily", Whole, "One backup of each of these many days."),
    field("weekly", Whole, "One backup of each of these many weeks."),
    field("monthly", Whole, "One backup of each of these many months."),
];

const BACKUP_SCHEDULE: &[Field] = &[
    NAME,
    field("repository", Text, "You can omit it if there is only one.").open(),
    field("at", TEXTS, "Times of day, such as 02:00.").required(),
    field("time_zone", Text, "Such as Europe/Berlin.").or("UTC"),
    field("project", Text, "Limits the schedule to one project."),
    field("vms", TEXTS, "Limits the schedule to these VMs."),
    field("keep", Map(KEEP), "The default is 14 daily and 6 monthly backups."),
    MAX_PAUSE,
    field("check_read", Size(1), "The data that each check reads.").api("check_bytes").or("256M"),
    field("drill_every", Duration, "The time between two drills. 0 turns them off.")
        .api("drill_every_s")
        .even_empty()
        .or("7d"),
];

/// In the order in which records depend on each other.
pub const SECTIONS: &[Section] = &[
    Section { key: "link", is_list: false, fields: LINK },
    Section { key: "images", is_list: true, fields: IMAGE },
    Section { key: "backup_repositories", is_list: true, fields: config::REPOSITORY },
    Section { key: "policy", is_list: false, fields: config::POLICY },
    Section { key: "scheduler", is_list: false, fields: config::SCHEDULER },
    Section { key: "alert_policy", is_list: false, fields: config::ALERT_POLICY },
    Section { key: "alert_targets", is_list: true, fields: config::ALERT_TARGET },
    Section { key: "flavors", is_list: true, fields: config::FLAVOR },
    Section { key: "server_groups", is_list: true, fields: config::SERVER_GROUP },
    Section { key: "usb_devices", is_list: true, fields: config::USB_DEVICE },
    Section { key: "networks", is_list: true, fields: NETWORK },
    Section { key: "security_groups", is_list: true, fields: SECURITY_GROUP },
    Section { key: "volumes", is_list: true, fields: VOLUME },
    Section { key: "vms", is_list: true, fields: vm::VM },
    Section { key: "backup_schedules", is_list: true, fields: BACKUP_SCHEDULE },
];

pub fn section(key: &str) -> Option<&'static Section> {
    SECTIONS.iter().find(|section| section.key == key)
}
