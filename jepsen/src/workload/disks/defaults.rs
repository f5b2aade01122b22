//! The workload of the `defaults` test: one documented command after another, without any option that discards data.
//!
//! Each marker has its own block, so no guest overwrites one.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context, Result, anyhow};
use holm_api::trash::TrashItem;
use holm_api::{Vm, VmStatus, Volume};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde::de::DeserializeOwned;

use super::files::{self, Storage};
use super::{Cli, setup};
use crate::checker::disk_contents::BASE_IMAGE;
use crate::harness::Client;
use crate::history::defaults::{Kind, Step};

/// The block of marker 0. The image's own data comes before it.
const FIRST_BLOCK: u64 = 4096;
/// The blocks of other data in a new VM, which make its disk too large for a nearly full node.
const BALLAST: std::ops::Range<u64> = 1024..2048;
/// Markers are stored with this offset, so that they differ from those of the image.
const FIRST_MARKER: u64 = 1_000;

pub struct Workload {
    pub cli: Cli,
    pub storage: Storage,
    /// The directory for backups.
    pub backups: PathBuf,
    pub rng: StdRng,
    pub steps: Vec<Step>,
}

impl Workload {
    /// # Errors
    /// If the cluster refuses a request.
    pub async fn prepare(&self, mut client: Client) -> Result<()> {
        std::fs::create_dir_all(&self.backups)?;
        for request in
            self.storage.0.keys().map(|node| setup::lift_limits(node)).chain([setup::import_image()])
        {
            client.call::<serde_json::Value>(request).await.context("cannot prepare the cluster")?;
        }
        Ok(())
    }

    /// Lets the guests write, and runs the commands of `kind`. If these have no object, it creates a VM instead.
    ///
    /// # Errors
    /// If the cluster cannot be read, or a disk cannot be written.
    pub async fn step(&mut self, kind: Kind, is_nearly_full: bool) -> Result<Step> {
        let mut vms: Vec<Vm> = self.list("vm").await?;
        vms.retain(|vm| vm.status == VmStatus::Active && vm.task_state.is_none());
        vms.sort_by(|a, b| a.name.cmp(&b.name));
        let mut step = Step {
            kind,
            is_nearly_full,
            commands: Vec::new(),
            written: self.steps.last().map_or(0, |it| it.written),
            found: BTreeSet::new(),
        };
        self.write(&vms, &mut step).await?;
        let lines = match self.lines(kind, &vms).await? {
            Some(lines) => lines,
            None => {
                step.kind = Kind::Create;
                vec![self.creation()]
            }
        };
        for line in lines {
            // A restore must have newer data to keep.
            if matches!(step.kind, Kind::RestoreSnapshot | Kind::RestoreBackup) && step.commands.len() == 1 {
                self.write(&vms, &mut step).await?;
            }
            let error = self.cli.run(&Vec::from_iter(line.split(' '))).await.err();
            step.commands.push((line, error));
        }
        if step.kind == Kind::Create && step.has_succeeded() && !is_nearly_full {
            let (name, all) = (self.new_name(), self.list::<Vm>("vm").await?);
            let disk =
                self.root_disk(all.iter().find(|vm| vm.name == name).context("the new VM is not listed")?)?;
            BALLAST.into_iter().try_for_each(|block| files::write_block(&disk, block, Some(1)))?;
        }
        Ok(step)
    }

    /// The markers in all disk files of the nodes. Backups do not count.
    ///
    /// # Errors
    /// If a file has just been moved.
    pub fn markers(&self) -> Result<BTreeSet<u64>> {
        let blocks = self.storage.disks()?.into_values().flat_map(|disk| disk.content.unwrap_or_default());
        Ok(blocks.filter_map(|(_, marker)| marker.checked_sub(FIRST_MARKER)).collect())
    }

    async fn write(&mut self, vms: &[Vm], step: &mut Step) -> Result<()> {
        let volumes: Vec<Volume> = self.list("volume").await?;
        for vm in vms {
            let attached = volumes.iter().filter(|volume| vm.volumes.contains(&volume.name));
            let node = vm.node.as_deref().unwrap_or_default();
            let files =
                attached.map(|volume| self.storage.path(&format!("{node}/volumes/{}.img", volume.id)));
            for file in Vec::from_iter(files.chain([self.root_disk(vm)?])) {
                step.written += 1;
                files::write_block(&file, FIRST_BLOCK + step.written, Some(FIRST_MARKER + step.written))?;
            }
        }
        Ok(())
    }

    fn root_disk(&self, vm: &Vm) -> Result<PathBuf> {
        let node = vm.node.as_deref().context("a running VM has a node")?;
        Ok(self.storage.path(&format!("{node}/{}/root.img", vm.id)))
    }

    async fn list<T: DeserializeOwned>(&self, noun: &str) -> Result<Vec<T>> {
        let text = self.cli.output(&[noun, "list", "-o", "json"]).await.map_err(|error| anyhow!(error))?;
        let mut list: serde_json::Value = serde_json::from_str(&text)?;
        Ok(serde_json::from_value(list.get_mut("items").map(serde_json::Value::take).unwrap_or(list))?)
    }

    fn new_name(&self) -> String {
        format!("s{}", self.steps.len())
    }

    fn creation(&mut self) -> String {
        let options = ["", " --disk-loss recreate", " --disk-loss recreate --availability failover"];
        let options = options[self.rng.random_range(0..options.len())];
        format!("vm create {} --image {BASE_IMAGE} --memory 64M --disk 1G{options}", self.new_name())
    }

    async fn lines(&mut self, kind: Kind, vms: &[Vm]) -> Result<Option<Vec<String>>> {
        let Some(chosen) = vms.choose(&mut self.rng) else { return Ok(None) };
        let (vm, new, node) = (&chosen.name, self.new_name(), chosen.node.as_deref().unwrap_or_default());
        Ok(Some(match kind {
            Kind::Create => return Ok(None),
            Kind::AddVolume => {
                vec![format!("volume create {new} --size 1G"), format!("vm attach {vm} {new}")]
            }
            Kind::Restart => vec![format!("vm stop {vm}"), format!("vm start {vm}")],
            Kind::Snapshot => vec![format!("snapshot create {vm} {new}")],
            Kind::RestoreSnapshot => {
                vec![format!("snapshot create {vm} {new}"), format!("snapshot restore {vm} {new}")]
            }
            Kind::Clone => vec![format!("vm clone {vm} {new}")],
            Kind::Rebuild => vec![format!("vm rebuild {vm}")],
            Kind::Delete => vec![format!("vm delete {vm}")],
            Kind::Undelete => {
                let mut items: Vec<TrashItem> = self.list("trash").await?;
                items.sort_by(|a, b| a.name.cmp(&b.name));
                let Some(item) = items.choose(&mut self.rng) else { return Ok(None) };
                vec![format!("trash restore {} --name {new}", item.id)]
            }
            Kind::UndoReplacement => {
                let items: Vec<TrashItem> = self.list("trash").await?;
                match items.iter().find(|it| it.vm == Some(chosen.id) && it.node == node) {
                    Some(item) => vec![format!("trash restore {} --replace-disk", item.id)],
                    None => vec![format!("vm rebuild {vm}"), format!("trash restore {vm} --replace-disk")],
                }
            }
            Kind::RestoreBackup => {
                let place = self.backups.display();
                vec![
                    format!("vm backup {vm} --to {place}"),
                    format!("vm stop {vm}"),
                    format!("vm restore {place}/{vm} --replace-disk"),
                    format!("vm start {vm}"),
                ]
            }
            Kind::Migrate => vec![format!("vm migrate {vm}")],
            Kind::Maintenance => {
                let on = if self.rng.random_bool(0.25) { "on --migrate" } else { "on --pinned stop" };
                let back =
                    vms.iter().filter(|it| it.node == chosen.node).map(|it| format!("vm start {}", it.name));
                [on, "off"]
                    .map(|it| format!("node maintenance {node} {it}"))
                    .into_iter()
                    .chain(back)
                    .collect()
            }
            Kind::Rebalance => vec!["cluster rebalance --apply".to_owned()],
        }))
    }
}
