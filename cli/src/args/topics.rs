//! Groups the commands in `holm --help` by topic. clap has only one heading for all subcommands.

use clap::Command;

const TOPICS: &[(&str, &[&str])] = &[
    (
        "Virtual machines",
        &["vm", "image", "flavor", "keypair", "volume", "disk", "network", "security-group"],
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

/// `command` must be built, so that it has its `help` command.
pub fn with_topics(command: Command) -> Command {
    let (header, literal) = (command.get_styles().get_header(), command.get_styles().get_literal());
    let mut text = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (topic, names) in TOPICS {
        text += &format!("\n{header}{topic}:{header:#}\n");
        for below in names.iter().filter_map(|name| command.find_subcommand(name)) {
            text += &format!(
                "  {literal}{:<15}{literal:#} {}\n",
                below.get_name(),
                below.get_about().unwrap_or_default()
            );
        }
    }
    text += &format!("\n{header}Global options:{header:#}\n{{options}}");
    command.help_template(text)
}
