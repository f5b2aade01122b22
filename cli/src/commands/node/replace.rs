//! `holm node replace`: gives the place of a machine that died for good to a new one. Changes nothing before that one joins.

use holm_api::spare::NodeSetup;
use holm_api::{AccessStatus, Code, CreateJoinToken, ListQuery, Node, Vm, VmListQuery};
use serde::Serialize;

use crate::args::Format;
use crate::args::node::Replace;
use crate::client::path;
use crate::commands::Context;
use crate::commands::access::join_token;
use crate::error::Error;
use crate::output::record::name_among_all;
use crate::output::text::{self, Now};
use crate::output::{Record, note};

/// Most members whose addresses the command for an open cluster names.
const SEEDS: usize = 3;

/// What a program is told.
#[derive(Serialize)]
struct Replacement {
    node: String,
    /// VMs that are lost with their local disks when the new machine joins.
    lost_vms: Vec<String>,
    /// The command for the new machine.
    command: String,
    /// What that command asks for, in a closed cluster.
    token: Option<String>,
    /// The parts of the old node's set-up that the command does not carry over.
    left_out: Vec<String>,
}

impl Record for Replacement {
    const COLUMNS: &'static [&'static str] = &["NODE", "LOST VMS", "COMMAND"];

    fn name(&self) -> String {
        self.command.clone()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        vec![self.node.clone(), self.lost_vms.join(", "), self.command.clone()]
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join("  ") + "\n"
    }
}

pub async fn run(cx: &Context, typed: &Replace) -> Result<(), Error> {
    let old: Node = cx.client.get(&path::of("nodes", &typed.node, "")?).await?;
    let query = VmListQuery { node: Some(old.name.clone()), all_projects: true, ..VmListQuery::default() };
    let vms: Vec<Vm> = cx.client.list("/v1/vms", &query).await?;
    let has_current_copy_elsewhere = |vm: &Vm| {
        let mut copies = vm.replication.iter().flat_map(|replication| &replication.copies);
        copies.any(|copy| copy.node != old.name && copy.state == holm_api::replication::copy_state::CURRENT)
    };
    let lost = vms.iter().filter(|vm| !has_current_copy_elsewhere(vm));
    let lost_vms: Vec<String> = lost.map(|vm| name_among_all(&vm.project, &vm.name)).collect();
    check(&old, &lost_vms, typed.confirm_node_off)?;
    let access: AccessStatus = cx.client.get("/v1/access").await?;
    let NodeSetup { join_arguments, left_out } = setup(cx, &old).await?;
    let (mut command, token) = if access.fingerprint.is_some() {
        let body = CreateJoinToken {
            ttl_s: Some(typed.ttl.as_secs()),
            uses: Some(1),
            replaces: Some(old.name.clone()),
            confirm_node_off: typed.confirm_node_off,
            for_cells: false,
        };
        let (_, secret) = join_token::make(cx, &body).await?;
        let witness = if old.witness { " --witness" } else { "" };
        // Typed as an argument, the token would show in the process list.
        (format!("holmd join - --name {}{witness}", old.name), Some(secret))
    } else {
        let nodes: Vec<Node> = cx.client.list("/v1/nodes", &ListQuery::default()).await?;
        (command_for_open(&old, &nodes, typed.confirm_node_off), None)
    };
    command.extend(join_arguments.iter().map(|word| format!(" {}", shell_word(word))));
    let replacement = Replacement { node: old.name.clone(), lost_vms, command, token, left_out };
    let lines: Vec<&str> =
        [&replacement.command].into_iter().chain(&replacement.token).map(String::as_str).collect();
    cx.output.done(&replacement, &lines.join("\n"))?;
    if cx.output.format == Format::Table {
        let lost = match replacement.lost_vms.len() {
            0 => "No VMs will be lost.".to_owned(),
            n => format!(
                "You will lose {}, including local disks: {}.",
                text::count(n, "VM"),
                replacement.lost_vms.join(", ")
            ),
        };
        let paste = if replacement.token.is_some() {
            ", and paste the second line when it prompts for the token"
        } else {
            ""
        };
        note(&format!(
            "Install `holmd` on the new machine, run this command there{paste}. The old node stays in the \
             cluster until the new machine joins. {lost}"
        ));
    }
    crate::output::warn(&Vec::from_iter(
        replacement.left_out.iter().map(|it| format!("not carried over: {it}")),
    ));
    Ok(())
}

async fn setup(cx: &Context, old: &Node) -> Result<NodeSetup, Error> {
    match cx.client.get(&path::of("nodes", &old.name, "/setup")?).await {
        Err(Error::Problem(problem)) if problem.code == Code::NoSuchRoute => {
            let unknown = "the cluster's release does not store holmd.toml. Set [ups], [shutdown], [reboot] and any other section again";
            Ok(NodeSetup { join_arguments: Vec::new(), left_out: vec![unknown.to_owned()] })
        }
        found => found,
    }
}

fn shell_word(word: &str) -> String {
    match word.chars().all(|c| c.is_ascii_alphanumeric() || "-_.=/".contains(c)) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

/// Refuses a node that is up, and one whose VMs nobody has given up yet.
fn check(old: &Node, lost: &[String], confirm_node_off: bool) -> Result<(), Error> {
    let name = &old.name;
    if old.up {
        return Err(Error::Failed {
            detail: format!("node {name} is up. You can replace only a node that is permanently off"),
            hint: Some(format!(
                "to remove a working node, run `holm node drain {name} --migrate` and then `holm node remove {name}`"
            )),
        });
    }
    if !lost.is_empty() && !confirm_node_off {
        return Err(Error::Failed {
            detail: format!(
                "replacing node {name} would lose {}, including local disks: {}",
                text::count(lost.len(), "VM"),
                lost.join(", ")
            ),
            hint: Some(
                "if the machine is permanently off, add --confirm-node-off, which also gives up its local volumes and \
                 its items in the trash. To restore a VM on another node first, run `holm vm evacuate NAME --confirm-node-off`"
                    .to_owned(),
            ),
        });
    }
    Ok(())
}

/// The command for the new machine of an open cluster, which knows no tokens.
fn command_for_open(old: &Node, nodes: &[Node], confirm_node_off: bool) -> String {
    let members = nodes.iter().filter(|node| node.up && node.id != old.id).take(SEEDS);
    let mut command = "holmd join".to_owned();
    members.for_each(|member| command += &format!(" --seed {}", member.peer_addr));
    command += &format!(" --replace {}", old.name);
    if confirm_node_off {
        command += " --confirm-node-off";
    }
    if old.witness {
        command += " --witness";
    }
    command += &format!(" --peer-listen {} --api-listen {} --insecure", old.peer_addr, old.api_addr);
    command
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::record::fixtures::node;

    #[test]
    fn lost_vms_are_named_before_their_node_is_replaced() {
        let old = Node { up: false, ..node(3, "n3") };
        let lost = ["web".to_owned(), "shop/db".to_owned()];
        let refusal = check(&old, &lost, false).unwrap_err().to_string();
        assert_eq!(refusal, "replacing node n3 would lose 2 VMs, including local disks: web, shop/db");
        check(&old, &lost, true).unwrap();
        check(&old, &[], false).unwrap();
        assert!(check(&node(3, "n3"), &[], true).unwrap_err().to_string().contains("n3 is up"));
    }

    #[test]
    fn an_open_cluster_is_joined_in_the_place_of_the_old_node() {
        let nodes = [node(1, "n1"), Node { up: false, ..node(2, "n2") }, Node { up: false, ..node(3, "n3") }];
        assert_eq!(
            command_for_open(&nodes[2], &nodes, true),
            "holmd join --seed 10.0.0.1:7461 --replace n3 --confirm-node-off --peer-listen 10.0.0.3:7461 --api-listen \
             10.0.0.3:7460 --insecure"
        );
    }
}
