//! The faults of one node: kills, a missing or full file system, and lost files.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use holm_api::{Code, Node};
use rand::RngExt;
use rand::seq::IteratorRandom;
use serde_json::{Value, json};

use super::Attack;
use crate::checker::disk_contents::Model;
use crate::harness::client::Call;
use crate::harness::wait::wait_for;
use crate::history::disks::{Change, Disk};
use crate::history::{Fault, FaultKind};
use crate::workload::disks::files;

/// Time limit for a node to notice a fault or its end.
const LIMIT: Duration = Duration::from_secs(30);
const UNRECOGNISED: &str = "StorageUnrecognised";

/// A disk file that was taken away.
pub struct LostDisk {
    fault: Fault,
    disk: Disk,
    kept_at: PathBuf,
}

impl Attack<'_> {
    /// Kills a daemon and starts it again.
    ///
    /// # Errors
    /// If it does not return.
    pub async fn restart(&mut self, node: usize) -> Result<()> {
        self.cluster.daemons[node].kill()?;
        self.cluster.daemons[node].start()?;
        self.cluster.wait_ready(node).await.map(drop)
    }

    /// Starts a daemon without the file system of its VMs. Returns whether the node has reported that.
    ///
    /// # Errors
    /// If the daemon does not start.
    pub async fn unmount(&mut self, node: usize) -> Result<bool> {
        self.cluster.daemons[node].kill()?;
        self.cluster.scratch.disks[node].unbind()?;
        self.cluster.daemons[node].start()?;
        self.cluster.wait_ready(node).await?;
        let is_reported = async || Ok(self.has_condition(node, UNRECOGNISED).await?.then_some(()));
        Ok(wait_for(UNRECOGNISED, LIMIT, is_reported).await.is_ok())
    }

    /// Returns the file system to the running daemon. Lists the disks that the daemon has made without it.
    ///
    /// # Errors
    /// If it cannot be mounted.
    pub fn mount(&mut self, node: usize) -> Result<Vec<String>> {
        let daemon = &self.cluster.daemons[node];
        let created = files::list(&daemon.vm_root(), &daemon.name).into_iter();
        let created =
            created.filter(|(file, bytes)| files::is_disk(file, *bytes)).map(|(file, _)| file).collect();
        self.cluster.scratch.disks[node].bind(&daemon.vm_root())?;
        Ok(created)
    }

    /// Waits until a VM is gone. Returns whether that happened in time.
    pub async fn is_deleted(&self, node: usize, vm: &str) -> bool {
        let is_gone = async || {
            let read = self.cluster.daemons[node].client().raw(Call::get(format!("/v1/vms/{vm}"))).await;
            Ok(read.is_err_and(|error| error.code() == Some(Code::NotFound)).then_some(()))
        };
        wait_for("a deletion", LIMIT, is_gone).await.is_ok()
    }

    /// Waits until all nodes are up and accept VMs.
    ///
    /// # Errors
    /// If that takes too long.
    pub async fn wait_healthy(&self) -> Result<()> {
        self.cluster.wait_whole().await?;
        wait_for("the conditions of all nodes to clear", LIMIT, async || {
            for node in 0..self.cluster.daemons.len() {
                let conditions = self.node(node).await?.conditions;
                let is_obstacle =
                    |name: &&String| [UNRECOGNISED, "DiskFull", "DiskHung"].contains(&name.as_str());
                if let Some(name) = conditions.keys().find(is_obstacle) {
                    anyhow::bail!("{} has {name}", self.cluster.daemons[node].name);
                }
            }
            Ok(Some(()))
        })
        .await
    }

    async fn node(&self, node: usize) -> Result<Node> {
        let daemon = &self.cluster.daemons[node];
        daemon.client().get(&format!("/v1/nodes/{}", daemon.name)).await
    }

    async fn has_condition(&self, node: usize, condition: &str) -> Result<bool> {
        Ok(self.node(node).await?.conditions.contains_key(condition))
    }

    /// Takes the file of a disk away. Mostly, that is a disk of a VM. None if there is no disk.
    ///
    /// # Errors
    /// If the file cannot be moved.
    pub async fn lose_disk(&mut self, model: &Model) -> Result<Option<(LostDisk, Change)>> {
        let disks: Vec<_> = match self.rng.random_range(0..4) {
            0 => model.all_disks().collect(),
            1 => model.world.all_disks().collect(),
            _ => model.world.vms.values().flat_map(|vm| vm.disks()).collect(),
        };
        let present = disks.into_iter().filter(|disk| !disk.is_missing() && !disk.file.is_empty());
        let Some(disk) = present.choose(&mut self.rng).cloned() else { return Ok(None) };
        let node = self.node_of(&disk.file);
        let mut fault = self.announce(FaultKind::DiskFileLost, &[node]).await?;
        let kept_at = self.cluster.scratch.disks[node].mount_point().join("lost-disk");
        fs::rename(self.storage.path(&disk.file), &kept_at)
            .with_context(|| format!("cannot move {}", disk.file))?;
        self.took_hold(&mut fault);
        let change = Change { file: disk.file.clone(), content: None };
        Ok(Some((LostDisk { fault, disk, kept_at }, change)))
    }

    /// Puts the file back, if its disk is still missing from the same place.
    ///
    /// # Errors
    /// If the file cannot be moved.
    pub fn return_disk(&mut self, lost: LostDisk, model: &Model) -> Result<Option<Change>> {
        let LostDisk { fault, disk: Disk { file, content, .. }, kept_at } = lost;
        let path = self.storage.path(&file);
        let is_wanted = model.all_disks().any(|disk| disk.file == file && disk.is_missing())
            && path.parent().is_some_and(|dir| dir.exists());
        if is_wanted { fs::rename(kept_at, path) } else { fs::remove_file(kept_at) }?;
        self.healed(fault);
        Ok(is_wanted.then_some(Change { file, content }))
    }

    /// Deletes a file that is not a disk, and mostly restarts its daemon. Each name of a file is equally likely, but a run begins
    /// with `epoch.json`.
    ///
    /// # Errors
    /// If the node does not recover from the loss.
    pub async fn lose_other_file(&mut self, is_first: bool) -> Result<()> {
        let mut others = self.storage.list();
        others.retain(|(file, bytes)| !files::is_disk(file, *bytes));
        let name_of = |file: &str| file.rsplit('/').next().unwrap_or_default().to_owned();
        let names: std::collections::BTreeSet<_> = others.iter().map(|(file, _)| name_of(file)).collect();
        let name = names.iter().filter(|name| !is_first || *name == "epoch.json").choose(&mut self.rng);
        let named = others.iter().filter(|(file, _)| Some(&name_of(file)) == name);
        let Some((file, _)) = named.choose(&mut self.rng) else { return Ok(()) };
        let (node, path) = (self.node_of(file), self.storage.path(file));
        let mut fault = self.announce(FaultKind::OtherFileLost, &[node]).await?;
        fs::remove_file(&path).with_context(|| format!("cannot remove {file}"))?;
        self.journal.write(&json!({"type": "lost", "file": file}));
        self.took_hold(&mut fault);
        if is_first || self.rng.random_bool(0.7) {
            self.restart(node).await?;
        }
        if file.ends_with("/epoch.json") || file.ends_with("/storage.json") {
            let is_back = async || {
                if self.has_condition(node, UNRECOGNISED).await? && file.ends_with("/storage.json") {
                    let daemon = &self.cluster.daemons[node];
                    daemon
                        .client()
                        .post::<Value>(&format!("/v1/nodes/{}/accept-storage", daemon.name), json!({}))
                        .await?;
                }
                Ok(path.exists().then_some(()))
            };
            wait_for(&format!("a new {file}"), LIMIT, is_back).await?;
        }
        self.wait_healthy().await?;
        self.healed(fault);
        Ok(())
    }
}
