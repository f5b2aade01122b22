//! The text that `holmd recover` prints: the state of each node, the next command, and its cost.

use std::fmt::Write;
use std::path::Path;
use std::time::{Duration, SystemTime};

use holm_node_base::config::DEFAULT_DATA_DIR;
use holm_raft::generation::survey::{Member, Survey, SurveyResults};
use holm_raft::generation::verdict::Verdict;

/// A paragraph for each return to an earlier state, with its leading line break.
pub const ACCESS_RETURNS: &str = "\nWarning: an earlier state can bring back removed people and deleted tokens, also in cells. \
     Check `holm access person list` and `holm access token list`, and remove them again.";

/// Writes the commands that are to be typed.
#[derive(Clone, Copy)]
pub struct CommandLine<'a> {
    pub data_dir: &'a Path,
    /// The names of this cell and this node, if the commands are typed on its top.
    pub remote: Option<(&'a str, &'a str)>,
}

impl CommandLine<'_> {
    /// The command for any node, whose data directory may differ.
    pub fn on(self, node: &str) -> String {
        self.remote.map_or_else(
            || "holmd recover".to_owned(),
            |(cell, _)| format!("holm cell node recover {cell} {node}"),
        )
    }

    pub fn with(self, options: &str) -> String {
        if let Some((_, node)) = self.remote {
            return self.on(node) + options;
        }
        let data_dir = if self.data_dir == Path::new(DEFAULT_DATA_DIR) {
            String::new()
        } else {
            format!(" --data-dir {}", self.data_dir.display())
        };
        format!("holmd recover{data_dir}{options}")
    }

    pub fn confirming(self, missing: &[Member]) -> String {
        self.with(
            &missing.iter().map(|node| format!(" --confirm-node-off {}", node.name)).collect::<String>(),
        )
    }
}

/// What each node has, as a table.
pub fn node_table(found: &SurveyResults, now: SystemTime) -> String {
    let own = &found.own;
    let mut lines = vec![["NODE", "VOTES", "LAST ENTRY", "REVISION", "HEARD A LEADER"].map(str::to_owned)];
    let here = own.members.iter().find(|member| member.node == own.node);
    let here = here.map(|member| (member, Some(own)));
    let others = found.others.iter().map(|(member, survey)| (member, survey.as_ref()));
    for (member, survey) in here.into_iter().chain(others) {
        let votes = own.voters.iter().any(|voters| voters.contains(&member.node));
        let [entry, revision, heard] = match survey {
            Some(survey) => {
                let (term, index) = survey.last_log;
                [format!("{index} (term {term})"), survey.revision.to_string(), heard(survey)]
            }
            None => ["does not answer".to_owned(), String::new(), String::new()],
        };
        lines.push([
            member.name.clone(),
            if votes { "yes" } else { "no" }.to_owned(),
            entry,
            revision,
            heard,
        ]);
    }
    let width = |column: usize| lines.iter().map(|line| line[column].chars().count()).max().unwrap_or(0);
    let widths: [usize; 5] = std::array::from_fn(width);
    let mut text = format!(
        "Cluster `{}`, generation {}, as seen from node `{}`:\n\n",
        own.cluster_name, own.generation.number, own.name
    );
    for line in &lines {
        let cells = line.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}"));
        let _ = writeln!(text, "  {}", cells.collect::<Vec<_>>().join("  ").trim_end());
    }
    text + &last_change(own, now)
}

/// A sentence with its leading line break. Empty if the node has no change.
fn last_change(survey: &Survey, now: SystemTime) -> String {
    let Some((at, what)) = &survey.last_change else { return String::new() };
    let ago = now.duration_since(SystemTime::UNIX_EPOCH + Duration::from_millis(at.0)).unwrap_or_default();
    format!("\nThe last change stored on `{}` was made {}: {what}.", survey.name, time_ago(ago))
}

fn heard(survey: &Survey) -> String {
    survey.heard_ms.map_or_else(|| "not since its start".to_owned(), |ms| time_ago(Duration::from_millis(ms)))
}

/// A time in the past, to the second.
fn time_ago(ago: Duration) -> String {
    format!("{} ago", humantime::format_duration(Duration::from_secs(ago.as_secs())))
}

/// What to do, and what it costs.
pub fn advice(found: &SurveyResults, verdict: &Verdict, command: CommandLine<'_>) -> String {
    let own = &found.own;
    match verdict {
        Verdict::Whole => "A majority of the voters is reachable, so no recovery is needed. If the cluster still refuses changes, run \
         `holm check` to find the reason."
            .to_owned(),
        Verdict::Follow { generation, member } => format!(
            "Node `{}` belongs to generation {} of this cluster, which was recovered without this node. To bring this node \
             back with its node id and its VMs, run:\n\n  {}\n\nThis node loses only the changes that are missing from \
             that generation.",
            member.name,
            generation.number,
            command.with(" --follow")
        ),
        Verdict::Behind(member) => format!(
            "Node `{}` has at least all the changes that `{}` has, and only one node can start the recovery. Run `{}` {}.",
            member.name, own.name, command.on(&member.name), if command.remote.is_some() { "instead" } else { "on that node" }
        ),
        Verdict::Empty => format!(
            "Node `{}` has not received the state of generation {} yet, so it has no list of the other nodes. Start them, \
             or run `holmd recover` on one of them.",
            own.name, own.generation.number
        ),
        Verdict::Lost { missing, is_complete } => {
            let names = names(missing);
            format!(
                "Too few voters are reachable, so the cluster cannot accept changes. If you can start {names}, do that. The \
                 cluster then continues automatically and loses no data.\n\nIf you continue without {names}, {}\n\nFirst power \
                 off {names}. A host that is still running would run its VMs a second time. Then confirm that with this \
                 command:\n\n  {}",
                loss(own, *is_complete),
                command.confirming(missing)
            )
        }
    }
}

/// What going on costs, at most.
fn loss(own: &Survey, is_complete: bool) -> String {
    if is_complete {
        // A node cannot know of a recovery during its absence.
        return format!(
            "no acknowledged change is lost, unless the cluster has already been recovered without `{}`. In that case, you \
             lose all changes since that recovery, and its machines must stay off permanently.",
            own.name
        );
    }
    let since = match own.heard_ms {
        Some(ms) => {
            format!(
                "since `{}` last had contact with a leader, {}",
                own.name,
                time_ago(Duration::from_millis(ms))
            )
        }
        None => format!("after the last change stored on `{}`", own.name),
    };
    let harm = if own.replicated_vms.is_empty() { "stop or delete any VM" } else { "delete any VM" };
    format!(
        "you can lose changes that the cluster acknowledged {since}. Holm will not {harm} because of \
         this. `holm node orphans` lists the VMs that are missing from the recovered state.{ACCESS_RETURNS}{}",
        copies_in_doubt(&own.replicated_vms)
    )
}

/// A paragraph about the replicated VMs of a state that may be outdated, with its leading line break. Empty if there are none.
pub fn copies_in_doubt(vms: &[String]) -> String {
    if vms.is_empty() {
        return String::new();
    }
    format!(
        "\nHolm cannot prove which copy of these replicated VMs is current, so they are in doubt and stay off: {}. For each, \
         run `holm vm copies keep VM --node NODE --accept-data-loss` with the node on which it ran last. Writes that only \
         the other copy has are then lost.",
        vms.join(", ")
    )
}

pub fn names(nodes: &[Member]) -> String {
    let names: Vec<_> = nodes.iter().map(|node| format!("`{}`", node.name)).collect();
    match names.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} and {last}", rest.join(", ")),
        _ => names.concat(),
    }
}

/// Names the commands that follow after a new generation was opened.
pub fn next_steps(
    found: &SurveyResults,
    missing: &[Member],
    is_complete: bool,
    command: CommandLine<'_>,
) -> String {
    let place = if command.remote.is_some() { ("for", "For") } else { ("on", "On") };
    let mut text = String::new();
    for (member, _) in found.others.iter().filter(|(_, survey)| survey.is_some()) {
        let _ =
            writeln!(text, "Next, {} `{}`: `{} --follow`", place.0, member.name, command.on(&member.name));
    }
    let lost = names(missing);
    let _ = writeln!(
        text,
        "The cluster keeps the records of {lost}, including the VMs. {} a host that returns, run `{} \
         --follow`. For each node that is permanently lost, run `holm node remove NAME --confirm-node-off`. Then restore \
         its VMs with `holm backup restore --all` or, from files, `holm vm restore`. If a VM has no backup, `holm vm accept-loss VM` \
         lets it start with a new disk. `holm check` lists the remaining steps.",
        place.1,
        command.on("NAME")
    );
    if !is_complete {
        text += ACCESS_RETURNS;
        text += &copies_in_doubt(&found.own.replicated_vms);
    }
    text.trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicated_vms_are_named_only_if_changes_may_be_lost() {
        let own = Survey { replicated_vms: vec!["db".into(), "shop/till".into()], ..Survey::default() };
        let found = SurveyResults { own, others: Vec::new() };
        let command = CommandLine { data_dir: Path::new(DEFAULT_DATA_DIR), remote: None };
        for text in [loss(&found.own, false), next_steps(&found, &[], false, command)] {
            assert!(text.contains("bring back removed people"), "{text}");
            assert!(text.contains("in doubt and stay off: db, shop/till."), "{text}");
            assert!(text.contains("`holm vm copies keep VM --node NODE --accept-data-loss`"), "{text}");
        }
        for text in
            [loss(&found.own, true), next_steps(&found, &[], true, command), loss(&Survey::default(), false)]
        {
            assert!(!text.contains("in doubt"), "{text}");
        }
    }
}
