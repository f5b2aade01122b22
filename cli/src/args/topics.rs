//! Groups the commands in `holm --help` and `holm vm --help` by topic. clap has only one heading for all subcommands.

use clap::Command;

type Topics = &'static [(&'static str, &'static [&'static str])];

const TOPICS: Topics = &[
    (
        "Virtual machines",
        &["vm", "image", "flavor", "keypair", "volume", "disk", "network", "security-group", "usb"],
    ),
    ("Backup and recovery", &["backup", "snapshot", "trash", "orphan", "risk"]),
    (
        "Cluster and health",
        &["check", "ui", "node", "cluster", "operation", "alert", "events", "support-bundle"],
    ),
    ("Site files and many sites", &["export", "diff", "apply", "site", "cell", "rollout"]),
    ("Placement", &["group", "aggregate", "az", "scheduler"]),
    ("Access", &["login", "logout", "context", "whoami", "access", "project", "quota", "openstack"]),
    ("Tools", &["dev", "completion", "help"]),
];

const VM_TOPICS: Topics = &[
    (
        "Create and inspect",
        &["create", "clone", "delete", "list", "show", "history", "top", "usage", "guest"],
    ),
    ("Power", &["start", "stop", "reboot", "pause", "resume"]),
    ("Connect", &["console", "log", "screen", "screenshot", "ssh", "port-forward", "tunnel"]),
    ("Change", &["set", "rename", "resize", "attach", "detach", "interface", "insert", "eject"]),
    ("Place and move", &["migrate", "move", "evacuate", "explain", "replay"]),
    (
        "Back up and repair",
        &[
            "backup",
            "restore",
            "export",
            "copies",
            "rebuild",
            "rescue",
            "unrescue",
            "accept-loss",
            "reset-state",
        ],
    ),
    ("Tools", &["help"]),
];

const VM_CHOICES: &str = "\
To reach another node, use `migrate` while the VM's node works. The VM keeps its disks.
Use `evacuate` only after that node has failed. A root disk without a second copy is lost.
Use `move` at a top, to reach another cell.

For regular backups, let the cluster make them: see `holm backup --help`.
Use `holm vm backup` for a single copy that this machine writes as encrypted files.";

/// `command` must be built, so that it has its `help` command.
pub fn with_topics(command: Command) -> Command {
    let vm_end = |heading: &str| format!("{VM_CHOICES}\n\n{heading}\n{{options}}{{after-help}}");
    let header = *command.get_styles().get_header();
    let command = command.mut_subcommands(|below| match below.get_name() {
        "vm" => grouped(below, VM_TOPICS, &vm_end(&format!("{header}Options:{header:#}"))),
        _ => below,
    });
    grouped(command, TOPICS, &format!("{header}Global options:{header:#}\n{{options}}"))
}

fn grouped(command: Command, topics: Topics, end: &str) -> Command {
    let (header, literal) = (command.get_styles().get_header(), command.get_styles().get_literal());
    let mut text = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (topic, names) in topics {
        text += &format!("\n{header}{topic}:{header:#}\n");
        for below in names.iter().filter_map(|name| command.find_subcommand(name)) {
            text += &format!(
                "  {literal}{:<15}{literal:#} {}\n",
                below.get_name(),
                below.get_about().unwrap_or_default()
            );
        }
    }
    command.help_template(format!("{text}\n{end}"))
}
