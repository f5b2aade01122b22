//! Two recoveries of one cluster that were made apart from each other have the same generation number. When they meet, each node
//! records that, and both keep their leaders and leases until a person chooses one (FENCING.md, rule 25g).
//!
//! The chosen side opens the next generation as after a loss of entries. The entries of the other side then count as lost, so its
//! files become orphans and are never deleted. All other nodes follow that generation by themselves.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use holm_model::NodeId;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::plan::Plan;
use super::superseded::Superseded;
use super::survey::{Member, Survey, ask, ask_any};
use crate::cadence;
use crate::core::Core;
use crate::host::{durable, files};
use crate::identity::Generation;
pub use crate::rivalry::{Choice, Rivalry};

pub(crate) const FILE: &str = "rival.json";
/// The nodes that this one has known. The usual next step of a recovery removes the very node that can be a rival.
pub(crate) const KNOWN_FILE: &str = "known-nodes.json";
const PERIOD: Duration = Duration::from_secs(2);
/// A removed node is asked in one of so many rounds, because it is most probably gone permanently.
const ROUNDS_PER_REMOVED: u64 = 15;
const WAIT: Duration = Duration::from_secs(1);

impl Generation {
    pub fn is_rival_of(self, other: Self) -> bool {
        self.number == other.number && self.group != other.group
    }
}

impl Rivalry {
    /// The latest meeting of the node in `data_dir`, which can belong to an earlier generation.
    ///
    /// # Errors
    /// If its file cannot be read.
    pub fn read(data_dir: &Path) -> io::Result<Option<Self>> {
        read(&data_dir.join(FILE))
    }

    /// # Errors
    /// If its file cannot be written.
    pub fn write(&self, data_dir: &Path) -> io::Result<()> {
        write(&data_dir.join(FILE), self)
    }

    /// Records that the generation of `plan` is the chosen one. The plan must be written afterwards.
    ///
    /// # Errors
    /// If the choice cannot be written.
    pub fn keep(&self, plan: &Plan, data_dir: &Path) -> io::Result<()> {
        Self { choice: Some(Choice::Kept(plan.generation)), ..self.clone() }.write(data_dir)
    }
}

impl Survey {
    /// Whether a person has chosen this generation in place of `earlier` and its rivals.
    pub fn settles(&self, earlier: Generation) -> bool {
        self.choice == Some(Choice::Kept(self.generation)) && self.generation.number == earlier.number + 1
    }

    /// Each side may have given the same id to a new node.
    pub fn has_member(&self, node: NodeId, name: &str) -> bool {
        self.members.iter().any(|it| it.node == node && it.name == name)
    }
}

/// The cause and the next step, for the node's condition and for refusals.
pub fn describe(rival: &Member) -> String {
    format!(
        "the cluster was recovered twice, and node `{}` at {} belongs to the other recovery. Changes are refused until you choose \
         one of them. To see the choices, run `holmd recover` as root on a node",
        rival.name, rival.addr
    )
}

/// Looks for another recovery, and carries out the choice between the two.
pub(crate) async fn watch(core: Arc<Core>) {
    if core.identity.generation().number == 1 {
        return std::future::pending().await;
    }
    // A damaged list is written again.
    let mut known: Vec<Member> = read(&core.data_dir.join(KNOWN_FILE)).ok().flatten().unwrap_or_default();
    for round in 0..u64::MAX {
        let noted = note_nodes(&core, &mut known);
        if let Err(error) = look(&core, &known, round.is_multiple_of(ROUNDS_PER_REMOVED)).await.and(noted) {
            tracing::warn!(%error, "cannot compare this recovery of the cluster with others");
        }
        cadence::tick(PERIOD).await;
    }
}

async fn look(core: &Core, known: &[Member], asks_removed: bool) -> io::Result<()> {
    let (identity, dir, own) = (&core.identity, core.data_dir.as_path(), core.identity.generation());
    let rivalry = Rivalry::read(dir)?;
    publish(core, rivalry.clone());
    let has_met = rivalry.is_some_and(|it| it.own == own);
    let published = core.state();
    let hears_leader = core.silent_ms().is_some_and(|silent| u128::from(silent) < PERIOD.as_millis());
    // After a meeting, any node can open the chosen generation.
    let may_differ = |it: &&Member| match published.state.nodes.get(&it.node) {
        _ if it.node == identity.node => false,
        Some(node) => has_met || !node.up || !hears_leader,
        None => has_met || asks_removed,
    };
    let candidates = Vec::from_iter(known.iter().filter(may_differ).cloned());
    let asked = candidates.into_iter().map(|member| async move {
        let survey = match ask(&core.trust, identity, member.node, &member.addr, WAIT).await {
            None => ask_any(&core.trust, identity, &member.addr, WAIT).await,
            found => found,
        };
        Some((member, survey?))
    });
    let found = Vec::from_iter(join_all(asked).await.into_iter().flatten());
    if found.is_empty() || Plan::read(dir).map_err(io::Error::other)?.is_some() {
        return Ok(());
    }
    let begin = |met: Rivalry, plan: Plan| {
        met.keep(&plan, dir)?;
        plan.write(dir).map_err(io::Error::other)
    };
    let chosen = || found.iter().filter(|(_, it)| it.settles(own));
    if let Some((member, survey)) = chosen().find(|(_, it)| it.has_member(identity.node, &identity.name)) {
        return begin(Rivalry { own, rival: member.clone(), choice: None }, Plan::follow(survey.generation));
    }
    // A node that has only just followed has no list of members yet. A stranger gets neither that nor a name.
    if let Some((member, survey)) = chosen().find(|(_, it)| !it.members.is_empty() || it.name.is_empty()) {
        Superseded::new(dir, survey, member).end_process();
    }
    for (member, survey) in found.iter().filter(|(_, it)| it.generation.is_rival_of(own)) {
        let met = meet(core, member)?;
        let is_chosen = survey.choice == Some(Choice::Yielded { group: own.group, node: identity.node });
        if is_chosen && !matches!(met.choice, Some(Choice::Yielded { .. })) {
            return begin(met, Plan::open(own, false, BTreeSet::new()));
        }
    }
    Ok(())
}

/// The record of the meeting, which the first one creates.
fn meet(core: &Core, rival: &Member) -> io::Result<Rivalry> {
    let own = core.identity.generation();
    if let Some(met) = Rivalry::read(&core.data_dir)?.filter(|it| it.own == own) {
        return Ok(met);
    }
    tracing::error!(
        rival = rival.name,
        "the cluster was recovered twice. Run `holmd recover` to choose one recovery"
    );
    let met = Rivalry { own, rival: rival.clone(), choice: None };
    publish(core, Some(met.clone()));
    met.write(&core.data_dir).map(|()| met)
}

fn publish(core: &Core, rivalry: Option<Rivalry>) {
    core.rivalry.send_if_modified(|known| std::mem::replace(known, rivalry) != *known);
}

/// Brings the list of present and former nodes up to date.
fn note_nodes(core: &Core, known: &mut Vec<Member>) -> io::Result<()> {
    let mut all = core.known_members(&core.state().state);
    // An address that a present node has is asked under that node's name.
    let is_former = |old: &&Member| all.iter().all(|it| it.node != old.node && it.addr != old.addr);
    let former = Vec::from_iter(known.iter().filter(is_former).cloned());
    all.extend(former);
    if all == *known {
        return Ok(());
    }
    *known = all;
    write(&core.data_dir.join(KNOWN_FILE), &*known)
}

fn read<T: DeserializeOwned>(path: &Path) -> io::Result<Option<T>> {
    match files::read(path) {
        Ok(bytes) => serde_json::from_slice(&bytes).map(Some).map_err(io::Error::other),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

fn write(path: &Path, value: &impl Serialize) -> io::Result<()> {
    durable::replace(path, &serde_json::to_vec_pretty(value).expect("plain data always encodes into memory"))
}
