//! The sentences for resources and actions that Holm does not have.

pub const ROUTERS: &str =
    "Holm has no routers. Each network already reaches the outside through its nodes, so omit the router";
pub const FLOATING_IPS: &str = "Holm has no floating IPs. Publish a port with `holm vm set VM --publish 8080:80`, or put the server \
     on a network of the site's LAN";
pub const PORTS: &str = "In Holm a port exists only as an interface of a server. Give the server the network, and a fixed IP if you \
     need one";
const USERS: &str = "Holm has access tokens instead of users, groups and role assignments. Manage them with `holm access token`";
const SNAPSHOTS: &str =
    "Holm takes snapshots and backups of whole servers. Use `holm snapshot create` or `holm vm backup`";

/// Segments of paths, with the reason why a request for them has no route.
const RESOURCES: [(&str, &str); 20] = [
    ("routers", ROUTERS),
    ("floatingips", FLOATING_IPS),
    ("os-floating-ips", FLOATING_IPS),
    ("ports", PORTS),
    ("users", USERS),
    ("groups", USERS),
    ("roles", USERS),
    ("role_assignments", USERS),
    ("domains", "Holm has only the domain Default"),
    ("snapshots", SNAPSHOTS),
    ("backups", SNAPSHOTS),
    ("types", "Holm has no volume types. Create the volume without one"),
    ("members", "Holm does not share an image with single projects. An administrator can make it public"),
    (
        "import",
        "Holm imports an image only by upload. Use `openstack image create --file FILE` without --import",
    ),
    ("remote-consoles", CONSOLE),
    ("tags", "Holm has tags only for servers and images"),
    ("quotas", "Holm has no quotas for networks"),
    (
        "volumes",
        "Holm can create, attach, extend and delete a volume, but cannot rename it or give it metadata",
    ),
    ("os-simple-tenant-usage", "Holm keeps no usage over time. `holm quota show` shows the present usage"),
    (
        "deactivate",
        "Holm cannot deactivate an image. Hide it with `openstack image set --hidden`, or delete it",
    ),
];
const CONSOLE: &str = "Holm offers no remote consoles through this API. Use `holm vm screen VM`, `holm vm console VM` or Holm's web page";

/// The reason why `path` has no route, if it is a known part of OpenStack.
pub fn sentence(path: &str) -> Option<&'static str> {
    path.rsplit('/')
        .find_map(|segment| RESOURCES.iter().find(|(name, _)| *name == segment))
        .map(|(_, why)| *why)
}

/// The reason why a server action is refused.
pub fn action(name: &str) -> String {
    let known = match name {
        "suspend" | "resume" => "Holm cannot suspend a server to disk. Pause it or stop it instead",
        "shelve" | "shelveOffload" | "unshelve" => "Holm does not shelve servers. Stop the server instead",
        "lock" => "Holm does not lock servers. To prevent a deletion, run `holm vm set VM --protect`",
        "unlock" => "Holm does not lock servers. To allow a deletion, run `holm vm set VM --unprotect`",
        "evacuate" => "Holm needs your confirmation that the node is off. Run `holm vm evacuate VM`",
        "os-resetState" => {
            "Holm derives the status from the node's reports. To clear a stuck task, run `holm vm reset-state VM`"
        }
        "changePassword" => {
            "Holm cannot change a password inside a guest. Log in to the guest and change it there"
        }
        "createBackup" => SNAPSHOTS,
        "restore" => {
            "Holm deletes servers at once, so it cannot bring one back. `holm vm restore` restores a backup"
        }
        "addFloatingIp" | "removeFloatingIp" => FLOATING_IPS,
        "os-getVNCConsole" | "os-getSPICEConsole" | "os-getSerialConsole" | "os-getRDPConsole" => CONSOLE,
        _ => return format!("Holm does not offer the server action `{name}`"),
    };
    known.to_owned()
}
