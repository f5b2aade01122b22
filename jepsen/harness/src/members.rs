//! Members that are replaced: a node whose data is lost leaves the cluster and joins it as a new one. Also nodes that a
//! test, and not a nemesis, cuts off.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use holm_api::{Deleted, Node};

use crate::client::Call;
use crate::cluster::Cluster;
use crate::wait::wait_for;

/// Time limit for the cluster to notice that a node is down.
const DOWN_LIMIT: Duration = Duration::from_secs(30);

impl Cluster {
    /// Removes a stopped node, wipes its host, and lets it join again as a new member, all through the node `by`. The
    /// images and disks on it are lost.
    ///
    /// # Errors
    /// When the cluster refuses.
    pub async fn replace(&mut self, at: usize, by: usize) -> Result<()> {
        let (name, through) = (self.daemons[at].name.clone(), self.daemons[by].endpoint());
        let before = wait_for(&format!("{name} to be down"), DOWN_LIMIT, || async {
            let node: Node = crate::Client::new(through).get(&format!("/v1/nodes/{name}")).await?;
            Ok((!node.up).then_some(node.id))
        })
        .await?;
        let remove = Call::delete(format!("/v1/nodes/{name}?confirm_node_off=true"));
        self.daemons[by]
            .client()
            .call::<Deleted>(remove)
            .await
            .with_context(|| format!("removing {name}"))?;
        self.daemons[at].wipe()?;
        self.daemons[at].join(&self.daemons[by])?;
        self.daemons[at].start()?;
        self.wait_ready(at).await?;
        let after: Node = self.daemons[by].client().get(&format!("/v1/nodes/{name}")).await?;
        ensure!(after.id > before, "{name} was node {before} and is now node {}", after.id);
        self.wait_whole().await
    }

    /// Cuts a node off from the network in both directions. Verified.
    ///
    /// # Errors
    /// When the rules had no effect.
    pub fn cut_off(&self, at: usize) -> Result<()> {
        let others: Vec<_> = (0..self.daemons.len()).filter(|node| *node != at).collect();
        self.cut_links(at, &others)?;
        self.verify_cut(at, &others)
    }

    /// Cuts the links between a node and `others` in both directions, without the slow verification.
    ///
    /// # Errors
    /// If the kernel refuses the rules.
    pub fn cut_links(&self, at: usize, others: &[usize]) -> Result<()> {
        let network = self.network.as_ref().context("the nodes have no network of their own")?;
        network.drop_at(at, others, 100)?;
        others.iter().try_for_each(|other| network.drop_at(*other, &[at], 100))
    }

    /// Checks that exactly the links between a node and `others` are cut.
    ///
    /// # Errors
    /// If the network is in another state.
    pub fn verify_cut(&self, at: usize, others: &[usize]) -> Result<()> {
        let network = self.network.as_ref().context("the nodes have no network of their own")?;
        let is_cut = |from, to| from == at && others.contains(&to) || to == at && others.contains(&from);
        ensure!(network.is_as(is_cut)?, "the cut is not as wanted");
        Ok(())
    }

    /// Ends all faults of the network. Verified.
    ///
    /// # Errors
    /// When a link is still cut.
    pub fn heal_network(&self) -> Result<()> {
        let network = self.network.as_ref().context("the nodes have no network of their own")?;
        network.heal()?;
        ensure!(network.is_as(|_, _| false)?, "the network was not healed");
        Ok(())
    }
}
