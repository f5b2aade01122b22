//! The keys of flavors, server groups, USB devices, policies, alert targets and backup repositories.

use holm_api::quantity::{GIB, MIB};

use super::Shape::{
    ByteRate, Choice, Duration, File, Flag, Milliseconds, Pairs, SecretFile, Size, Text, Whole,
};
use super::{Field, NAME, Shape, TEXTS, field};

/// A setting of a policy. Zero and false are values of their own.
const fn setting(key: &'static str, shape: Shape, help: &'static str) -> Field {
    field(key, shape, help).even_empty()
}

const fn secret_file(key: &'static str, secret: &'static str) -> Field {
    field(key, SecretFile, "A file with this secret on one line, relative to the site file.")
        .api(secret)
        .initial()
}

pub const FLAVOR: &[Field] = &[
    NAME,
    field("vcpus", Whole, "The number of vCPUs.").required().fixed(),
    field("memory", Size(MIB), "Such as 2G.").api("memory_mib").required().fixed(),
    field("disk", Size(GIB), "The size of the root disk, such as 20G.").api("disk_gib").fixed(),
    field("extra_specs", Pairs, "They can change only while no VM has the flavor."),
];

pub const SERVER_GROUP: &[Field] = &[
    NAME,
    field(
        "policy",
        Choice(&["affinity", "anti-affinity", "soft-affinity", "soft-anti-affinity"]),
        "Keeps the members together or apart.",
    )
    .required()
    .fixed(),
    field("max_server_per_host", Whole, "The most members per node, with anti-affinity.")
        .even_empty()
        .or("1"),
];

pub const USB_DEVICE: &[Field] = &[
    NAME,
    field("id", Text, "The ids of the vendor and the product, such as 04b8:0e15.").api("usb_id"),
    field("serial", Text, "Its serial number."),
    field("ports", TEXTS, "Its port on all nodes, such as 0000:00:14.0/3, or NODE=PORT for each node."),
    field("optional", Flag, "Whether its absence is no problem."),
];

/// The open keys protect data or depend on the hardware, so a file must not reset them by omission.
pub const POLICY: &[Field] = &[
    setting("lease_ttl", Milliseconds, "How long a node runs failover VMs without the leader.")
        .api("lease_ttl_ms")
        .open(),
    setting("margin", Milliseconds, "The time between the end of a lease and the fencing.")
        .api("margin_ms")
        .open(),
    setting("autostart_wait", Milliseconds, "How long a booted node waits for a quorum.")
        .api("autostart_wait_ms"),
    setting("migrations_per_node", Whole, "The most migrations of a node at a time."),
    setting("migration_bandwidth", ByteRate, "The limit of each migration, or 0.")
        .api("migration_bandwidth_bytes_per_s"),
    setting("trash", Milliseconds, "How long the trash keeps disks. 0 turns it off.").api("trash_ms").open(),
    setting("replace_copy_after", Milliseconds, "How long a copy may be unavailable. 0 means forever.")
        .api("replace_copy_after_ms"),
    setting("verify_copies_every", Milliseconds, "The time between two verifications. 0 turns them off.")
        .api("verify_copies_every_ms"),
    setting("resync_bandwidth", ByteRate, "The limit of each resynchronisation.")
        .api("resync_bandwidth_bytes_per_s"),
    setting("fixed_addresses", Flag, "Whether a node refuses to start without its address.").open(),
    setting("trusted_link", Text, "The subnet for unencrypted replication, or `none`.").open(),
];

pub const SCHEDULER: &[Field] = &[
    setting("filters", TEXTS, "The enabled filters, in order."),
    field("weighers", Pairs, "The multipliers that differ from their defaults. 0 turns a weigher off."),
    setting("max_instances_per_host", Whole, "The limit of the filter NumInstances."),
    setting("max_io_ops_per_host", Whole, "The limit of the filter IoOps."),
    field("isolated_images", TEXTS, "Images that run only on the isolated nodes."),
    field("isolated_nodes", TEXTS, "The nodes for the isolated images."),
    setting("restrict_isolated_hosts_to_isolated_images", Flag, "Whether these nodes refuse other images."),
    setting("reserve_after", Duration, "When a waiting VM gets a reservation. 0 means never.")
        .api("reserve_after_s"),
    setting("build_timeout", Duration, "How long a VM waits for a node.").api("build_timeout_s"),
    setting("n_plus_one", Choice(&["off", "warn", "refuse"]), "Checks the capacity for the loss of a node."),
    setting("preemption", Flag, "Whether preemptible VMs are evicted."),
];

pub const ALERT_POLICY: &[Field] = &[
    setting("delay", Duration, "How long a problem lasts before its alert begins.").api("delay_s"),
    setting("group", Duration, "How long changes are collected for one message.").api("group_s"),
    setting("disk_percent", Whole, "The used share of a node's disk at which an alert begins."),
    setting("backup_max_age", Duration, "The age of a backup at which an alert begins. 0 means never.")
        .api("backup_max_age_s"),
];

pub const ALERT_TARGET: &[Field] = &[
    NAME,
    field("url", Text, "The URL of a webhook. Prefer `url_file`.").secret(),
    secret_file("url_file", "url"),
    field("format", Choice(&["json", "slack"]), "The body of the webhook's requests.").or("json"),
    field("token", Text, "The bearer token of the webhook. Prefer `token_file`.").secret(),
    secret_file("token_file", "token"),
    field("to", TEXTS, "Email addresses."),
    field("server", Text, "The SMTP server, as HOST or HOST:PORT."),
    field("from", Text, "The sender's address."),
    field("tls", Choice(&["starttls", "implicit", "none"]), "The encryption towards the SMTP server."),
    field("user", Text, "The user name for the SMTP server."),
    field("password", Text, "The password of that user. Prefer `password_file`.").secret(),
    secret_file("password_file", "password"),
];

pub const REPOSITORY: &[Field] = &[
    NAME,
    field("location", Text, "s3://BUCKET/FOLDER, or a directory that all nodes share.").required(),
    field("passphrase", Text, "The passphrase of a new repository. Prefer `passphrase_file`.")
        .secret()
        .initial(),
    secret_file("passphrase_file", "passphrase"),
    field("existing", Flag, "Opens the repository that is already at the location, read-only.").initial(),
    field("earlier_versions", Flag, "With `existing`, also reads deleted objects.").initial(),
    field("endpoint", Text, "The address of the S3 store."),
    field("region", Text, "The region of the S3 store.").or("us-east-1"),
    field("access_key_id", Text, "Prefer `access_key_id_file`.").secret(),
    secret_file("access_key_id_file", "access_key_id"),
    field("secret_access_key", Text, "Prefer `secret_access_key_file`.").secret(),
    secret_file("secret_access_key_file", "secret_access_key"),
    field("ca_bundle", Text, "The certificate authorities of the S3 store, in PEM."),
    field("ca_bundle_file", File, "A file with these authorities.").api("ca_bundle").initial(),
    field("bandwidth", ByteRate, "Such as 500K or 4Mbit.").api("bandwidth_bytes_per_s"),
    field("window", Text, "The time of day for scheduled work, such as 22:00-06:00."),
    field("time_zone", Text, "The time zone of the window.").or("UTC"),
    field("off_site", Flag, "Whether the store would outlive the loss of this site.").open().even_empty(),
    field("grace", Duration, "How long a removed backup can be brought back.")
        .api("grace_s")
        .even_empty()
        .open(),
];
