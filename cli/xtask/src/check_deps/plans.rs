//! The layers of modules in each crate.

/// The layers of a crate, or of one module of it.
pub struct Plan {
    /// The folder that contains the modules.
    pub folder: &'static str,
    /// The module of that folder; empty for the root of the crate.
    pub module: &'static [&'static str],
    /// From the bottom up. Each entry is a folder or a file, and may import only from lower layers.
    pub layers: &'static [&'static [&'static str]],
}

pub const PLANS: &[Plan] = &[
    Plan {
        folder: "raft/model/src",
        module: &[],
        layers: &[&["values"], &["records"], &["command"], &["state"], &["rules"], &["invariant", "apply"]],
    },
    Plan {
        folder: "raft/src",
        module: &[],
        layers: &[
            &["codec"],
            &[
                "advice",
                "applied",
                "planted",
                "types",
                "log_clock",
                "published",
                "host/real_files",
                "leadership/leases/heartbeat",
                "leadership/leases/hosts",
                "leadership/leases/ledger",
                "leadership/loads",
                "leadership/progress",
                "leadership/read_barrier",
            ],
            &["simulated", "leadership/leases/shared"],
            &["host"],
            &["identity", "snapshot", "peers"],
            &["store", "state_machine"],
            &["membership/credentials", "golden"],
            &["data_dir", "core"],
            &[
                "peers/server",
                "forward",
                "leader_write",
                "propose",
                "read",
                "upgrade",
                "wall_clocks",
                "leadership/transfer",
            ],
            &["leadership", "handle"],
            &["history", "status", "exchange", "progress_exchange", "leadership/leases", "faults"],
            &["generation"],
            &["membership"],
            &["generation/restore", "start"],
        ],
    },
    Plan {
        folder: "sched/src",
        module: &[],
        layers: &[&["rules"], &["decide"], &["questions", "controllers"]],
    },
    Plan {
        folder: "vmm/src",
        module: &[],
        layers: &[
            &["bounded_log", "durable", "host", "image_check", "nic", "pci", "test_guest", "vm_state"],
            &["disk_floor", "lease", "seed", "volume"],
            &["hardware"],
            &["disk_image", "vm_dir", "hypervisor"],
            &["volume_links"],
            &["image_store", "packed_disk", "disk_journal", "disk", "last_run", "vmm_process"],
            &["vm_files", "shim", "usage"],
            &["storage"],
            &["cloud_hypervisor", "simulated", "transfer", "watchdog"],
        ],
    },
    Plan {
        folder: "node/src",
        module: &[],
        layers: &[
            &[
                "access_token",
                "allocator",
                "clock",
                "error_chain",
                "guest_hold",
                "propose",
                "rate_limit",
                "reserved_ports",
                "systemd",
                "web_origin",
            ],
            &["config", "event_log", "health", "leader", "lease", "peer", "usage"],
            &["cli", "hypervisor", "log"],
            &["audit", "raft_thread"],
            &["app", "listen"],
            &["agent", "cells"],
            &["ops"],
            &["http"],
            &["wiring"],
            &["commands"],
        ],
    },
    Plan {
        folder: "node/src/http",
        module: &["http"],
        layers: &[
            &["server"],
            &["images", "incoming", "networks", "operations", "placement", "volumes"],
            &["nodes"],
            &["access", "cluster", "vms"],
            &["cells", "usage"],
        ],
    },
];
