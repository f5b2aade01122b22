//! The choice between two recoveries of one cluster, which a person can make on either side.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use holm_node_base::config::Config;
use holm_raft::generation::plan::Plan;
use holm_raft::generation::rivals::{Choice, Rivalry};
use holm_raft::generation::survey::{Member, Survey, SurveyResults, survey_at};

use super::advice::{CommandLine, copies_in_doubt, names};
use super::decision::Decision;

const COST: &str = "The changes that the other side has made since its recovery are lost, but its disks are kept. Afterwards, \
    `holm orphan list` shows the VMs and volumes that the chosen side does not have, and you can adopt them.";
/// A node that has heard its leader so recently has all changes of users, because they are refused by now.
const CURRENT_MS: u64 = 5_000;

/// The rival that the daemon has met, or else one that responds now.
pub fn find(data_dir: &Path, found: &SurveyResults) -> Result<Option<Rivalry>> {
    let own = found.own.generation;
    let met = Rivalry::read(data_dir).context("cannot read the record of another recovery")?;
    let responding =
        || rivals(found).next().map(|(rival, _)| Rivalry { own, rival: rival.clone(), choice: None });
    Ok(met.filter(|it| it.own == own).or_else(responding))
}

fn rivals(found: &SurveyResults) -> impl Iterator<Item = (&Member, &Survey)> {
    let responses = found.others.iter().filter_map(|(member, survey)| Some((member, survey.as_ref()?)));
    responses.filter(|(_, other)| other.generation.is_rival_of(found.own.generation))
}

pub fn advice(rivalry: &Rivalry, found: &SurveyResults, command: CommandLine<'_>) -> String {
    let (own, rival) = (&found.own, &rivalry.rival);
    let keep = match command.remote {
        Some(_) => format!("{} --follow", command.on(&rival.name)),
        None => command.with(" --keep"),
    };
    format!(
        "Cluster `{}` was recovered twice. Node `{}` and node `{}` at {} each have their own generation {}, so VMs may run twice. \
         Both sides refuse changes until you choose one. To compare them, run `holm vm list` and `holm events` on each.\n\nTo continue with the side of `{1}`, run:\n\n  {}\n\nTo continue \
         with the side of `{2}`, run:\n\n  {}\n\n{COST}{}{}",
        own.cluster_name,
        own.name,
        rival.name,
        rival.addr,
        own.generation.number,
        keep,
        command.with(" --follow"),
        copies_in_doubt(&own.replicated_vms),
        outsiders(rivalry, found),
    )
}

/// A paragraph about the nodes of the other side that this side has removed or never had, with its leading line break.
fn outsiders(rivalry: &Rivalry, found: &SurveyResults) -> String {
    let theirs =
        rivals(found).next().map_or(std::slice::from_ref(&rivalry.rival), |(_, other)| &other.members);
    let unknown =
        Vec::from_iter(theirs.iter().filter(|it| !found.own.has_member(it.node, &it.name)).cloned());
    if unknown.is_empty() {
        return String::new();
    }
    format!(
        "\nThe side of `{}` has no record of {}. With that side, such a host can only join as a new node. `holmd reset` then keeps its \
         disks as files.",
        found.own.name,
        names(&unknown)
    )
}

pub fn keep(rivalry: &Rivalry, found: &SurveyResults) -> Result<Decision> {
    let own = &found.own;
    let mut others = found.others.iter().filter_map(|(_, survey)| survey.as_ref());
    let is_behind = others.any(|it| it.generation == own.generation && it.last_log > own.last_log);
    ensure!(
        !is_behind || own.heard_ms.is_some_and(|ms| ms < CURRENT_MS),
        "node `{}` has no contact with the leader of its side, so it may lack changes. Try again, or use another node of that side",
        own.name
    );
    let plan = Plan::open(own.generation, false, BTreeSet::new());
    let before = format!(
        "Node `{}` is starting generation {} of the cluster. The other nodes follow by themselves.",
        own.name, plan.generation.number
    );
    let after = Some(format!("{COST}{}{}", copies_in_doubt(&own.replicated_vms), outsiders(rivalry, found)));
    let (ends, settles) = (Some(own.generation), Some(rivalry.clone()));
    Ok(Decision { ends, plan: Some(plan), is_written: false, settles, before, after })
}

pub async fn follow_known(rivalry: &Rivalry, found: &SurveyResults, data_dir: &Path) -> Result<Decision> {
    let (rival, own) = (&rivalry.rival, &found.own);
    let other = survey_at(data_dir, &Config::read(data_dir)?.peer.advertised(), &rival.addr).await?;
    let other = other.filter(|it| it.generation.is_rival_of(own.generation)).with_context(|| {
        format!(
            "node `{}` of the other recovery does not respond at {}. Start it, or run `holmd recover --keep` on the side that you choose",
            rival.name, rival.addr
        )
    })?;
    follow(own, &other, &rival.addr)
}

/// Chooses the side of `other`, which is at `addr`.
pub fn follow(own: &Survey, other: &Survey, addr: &str) -> Result<Decision> {
    ensure!(
        other.has_member(own.node, &own.name),
        "node `{}` cannot rejoin, because the other recovery has no record of it. No data was changed. To choose that recovery anyway, \
         run `holmd recover --keep` on the node at {addr}",
        own.name
    );
    let rivalry = Rivalry {
        own: own.generation,
        rival: Member { node: other.node, name: other.name.clone(), addr: addr.to_owned() },
        choice: Some(Choice::Yielded { group: other.generation.group, node: other.node }),
    };
    let before = format!("This node is giving up its own recovery for that of node `{}`.", other.name);
    let after = Some(format!("{COST}{}", copies_in_doubt(&other.replicated_vms)));
    Ok(Decision { settles: Some(rivalry), before, after, ..Decision::default() })
}
