//! The faults that begin a new generation of the cluster: a recovery from quorum loss, and the restore of a cluster backup.

use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use futures::future::try_join_all;
use serde_json::Value;

use super::Attack;
use crate::harness::client::Call;
use crate::harness::wait::wait_for;
use crate::harness::{Daemon, Setup, address, binary};
use crate::history::FaultKind;
use crate::workload::disks::Cli;

const LIMIT: Duration = Duration::from_secs(60);

impl Attack<'_> {
    /// Kills all nodes but one, which has every change and continues alone. The others then follow it.
    ///
    /// # Errors
    /// If a command fails, or the cluster does not become whole.
    pub async fn recover(&mut self) -> Result<()> {
        let survivor = self.random_node();
        let lost: Vec<_> = (0..self.cluster.daemons.len()).filter(|node| *node != survivor).collect();
        self.cluster.checkpoints(LIMIT).await?;
        let mut fault = self.announce(FaultKind::Recover, &lost).await?;
        let mut words = vec!["recover".to_owned()];
        for node in &lost {
            self.cluster.daemons[*node].kill()?;
            words.extend(["--confirm-node-off".to_owned(), self.cluster.daemons[*node].name.clone()]);
        }
        self.took_hold(&mut fault);
        let daemon = &self.cluster.daemons[survivor];
        wait_for("`holmd recover`", LIMIT, async || run(daemon, &words).await.map(Some)).await?;
        let words = follow(daemon);
        self.rejoin(&lost, &words).await?;
        self.wait_reported().await?;
        self.healed(fault);
        Ok(())
    }

    /// Saves the state to which [`rewind`](Self::rewind) returns.
    ///
    /// # Errors
    /// If the backup fails.
    pub async fn save_cluster(&self, cli: &Cli) -> Result<()> {
        let [backup, passphrase] = self.backup_files();
        std::fs::write(&passphrase, "a passphrase for tests\n")?;
        let words = [
            "cluster",
            "backup",
            &backup.to_string_lossy(),
            "--passphrase-file",
            &passphrase.to_string_lossy(),
        ];
        cli.run(&words).await.map_err(|error| anyhow!("holm cluster backup: {error}"))
    }

    /// Restores the saved state on an additional node, lets all nodes rejoin, and removes the additional node.
    ///
    /// # Errors
    /// If a command fails, or the cluster does not become whole.
    pub async fn rewind(&mut self) -> Result<()> {
        let nodes: Vec<_> = (0..self.cluster.daemons.len()).collect();
        let mut fault = self.announce(FaultKind::Rewind, &nodes).await?;
        let name = format!("restored-{}", fault.began_ns / 1_000_000_000);
        let dir = self.cluster.scratch.path().join(&name);
        let mut restored =
            Daemon::new(&name, address::pick(1)?[0], &dir, &binary::holmd()?, &Setup::simulated(1))?;
        let [backup, passphrase] = self.backup_files();
        restored.restore(&backup, &passphrase)?;
        restored.start()?;
        wait_for("the restored node", LIMIT, async || {
            restored.client().get::<Value>("/v1/cluster").await.map(Some)
        })
        .await?;
        let words = follow(&restored);
        self.rejoin(&nodes, &words).await?;
        self.took_hold(&mut fault);
        let old = &self.cluster.daemons[0];
        wait_for("the removal of the restored node", LIMIT, async || {
            let nodes: Value = old.client().get("/v1/nodes").await?;
            let nodes = nodes["items"].as_array().context("there is no list of nodes")?;
            if nodes.iter().all(|node| node["name"] != name) {
                return Ok(Some(()));
            }
            ensure!(nodes.iter().all(|node| node["up"] == true || node["name"] == name), "a node is down");
            old.client().raw(Call::delete(format!("/v1/nodes/{name}"))).await?;
            Ok(None)
        })
        .await?;
        self.wait_reported().await?;
        drop(restored);
        std::fs::remove_dir_all(dir)?;
        self.healed(fault);
        Ok(())
    }

    /// Runs `holmd recover --follow` on these nodes. A daemon also ends by itself when it meets a later generation. Like a service
    /// manager, this starts each daemon that is not running, once it has its plan.
    async fn rejoin(&mut self, nodes: &[usize], words: &[String]) -> Result<()> {
        let commands = try_join_all(nodes.iter().map(|node| run(&self.cluster.daemons[*node], words)));
        let mut commands = std::pin::pin!(commands);
        loop {
            if let Ok(ended) = tokio::time::timeout(Duration::from_millis(50), &mut commands).await {
                return ended.map(drop);
            }
            for daemon in &mut self.cluster.daemons {
                if daemon.data_dir().join("generation.json").exists()
                    && (daemon.ended_by_itself().is_some() || daemon.pid().is_none())
                {
                    daemon.start()?;
                }
            }
        }
    }

    fn backup_files(&self) -> [PathBuf; 2] {
        ["cluster.holm", "passphrase"].map(|name| self.cluster.scratch.path().join(name))
    }

    async fn wait_reported(&self) -> Result<()> {
        self.wait_healthy().await?;
        wait_for("all nodes to report after the recovery", LIMIT, async || {
            let cluster: Value = self.cluster.daemons[0].client().get("/v1/cluster").await?;
            Ok(cluster["recovery"]["unreported_nodes"].as_array().is_none_or(Vec::is_empty).then_some(()))
        })
        .await
    }
}

fn follow(member: &Daemon) -> Vec<String> {
    vec!["recover".to_owned(), "--follow".to_owned(), member.addresses.peer.to_string()]
}

/// Runs a command of `holmd` on a node's directory.
fn run(daemon: &Daemon, words: &[String]) -> impl Future<Output = Result<()>> + use<> {
    let (mut command, line) = (tokio::process::Command::from(daemon.command_with(words)), words.join(" "));
    async move {
        let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await?;
        ensure!(output.status.success(), "holmd {line}: {}", String::from_utf8_lossy(&output.stderr).trim());
        Ok(())
    }
}
