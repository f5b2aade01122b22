//! A cluster of one node with the VM `db`, the repository `nas` and the schedule `nightly`.

use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context, Result, anyhow, ensure};
use rand::Rng;
use rand::rngs::StdRng;
use serde_json::Value;

use super::bucket::{self, Bucket};
use crate::checker::disk_contents::BASE_IMAGE;
use crate::harness::client::Call as Request;
use crate::harness::{Cluster, Setup, binary, wait_for};
use crate::workload::disks::{Cli, files, setup};

/// Time limit for the operations that follow a command.
const REST_LIMIT: Duration = Duration::from_secs(60);
/// The guest writes only below this offset.
const USED_BYTES: usize = 7 << 20;

pub(super) struct Site {
    pub cluster: Cluster,
    /// The files of the repository.
    pub store: PathBuf,
    /// The same files over S3.
    pub bucket: Bucket,
    cli: Cli,
    rng: StdRng,
}

impl Site {
    pub async fn start(dir: &Path, rng: StdRng) -> Result<Self> {
        let store = dir.join("store");
        fs::create_dir_all(&store)?;
        let bucket = Bucket::serve(&store).await?;
        let cluster = Cluster::start(&Setup::simulated(1)).await?;
        let cli = Cli { program: binary::holm()?, endpoints: cluster.daemons[0].addresses.api.to_string() };
        Ok(Self { cluster, store, bucket, cli, rng })
    }

    pub async fn prepare(&self, uses_bucket: bool, keep_last: usize) -> Result<()> {
        let node = &self.cluster.daemons[0];
        for request in [setup::import_image(), setup::lift_limits(&node.name)] {
            node.client().call::<Value>(request).await.context("cannot prepare the cluster")?;
        }
        self.run(&format!("vm create db --image {BASE_IMAGE} --memory 64M --disk 1G")).await?;
        let location =
            if uses_bucket { bucket::LOCATION.to_owned() } else { self.store.display().to_string() };
        let create = ["backup", "repository", "create", "nas", location.as_str()];
        self.cli.output_with(&create, &self.bucket.variables()).await.map_err(anyhow::Error::msg)?;
        // A grace period would hide wrong deletions.
        if self.run("backup repository set --help").await?.contains("--grace") {
            self.run("backup repository set nas --grace 0s").await?;
        }
        // The schedule must not start a run by itself.
        let hour = (UNIX_EPOCH.elapsed()?.as_secs() / 3600 + 12) % 24;
        let settings = format!("--at {hour:02}:00 --time-zone UTC --keep-last {keep_last} --no-drills");
        self.run(&format!("backup schedule create nightly {settings}")).await.map(drop)
    }

    /// Runs `holm`, and waits for the operations that follow. The inner result is that of the command.
    pub async fn attempt(&self, command: &str) -> Result<Result<String, String>> {
        let words: Vec<&str> = command.split(' ').collect();
        let result = self.cli.output(&words).await;
        Box::pin(wait_for("all operations to end", REST_LIMIT, || async {
            let page = self.get("/v1/operations").await?;
            let operations = page["items"].as_array().context("the list has no items")?;
            Ok(operations.iter().all(|it| it["state"] != "running").then_some(()))
        }))
        .await?;
        Ok(result)
    }

    /// As [`Site::attempt`], for a command that must succeed.
    pub async fn run(&self, command: &str) -> Result<String> {
        self.attempt(command).await?.map_err(|error| anyhow!("holm {command}: {error}"))
    }

    async fn get(&self, path: &str) -> Result<Value> {
        Ok(self.cluster.daemons[0].client().call::<Value>(Request::get(path)).await?.body)
    }

    pub async fn backups(&self) -> Result<Vec<String>> {
        Ok(self.run("backup list --vm db -o name").await?.lines().map(str::to_owned).collect())
    }

    pub async fn disk_file(&self, vm: &str) -> Result<PathBuf> {
        let record = self.get(&format!("/v1/vms/{vm}")).await?;
        let id = record["id"].as_str().context("the VM has no id")?;
        Ok(self.cluster.daemons[0].vm_root().join(id).join("root.img"))
    }

    /// Writes random bytes as the guest. They do not compress, so their pack is recognisable by its size.
    pub async fn write(&mut self, offset: u64, length: usize) -> Result<()> {
        let (path, mut bytes) = (self.disk_file("db").await?, vec![0; length]);
        self.rng.fill_bytes(&mut bytes);
        Ok(File::options().write(true).open(path)?.write_all_at(&bytes, offset)?)
    }

    /// Covers the size of the disk, the bytes of its used part, and the positions of all blocks that are not zero.
    pub async fn fingerprint(&self, vm: &str) -> Result<u64> {
        let path = self.disk_file(vm).await?;
        let (mut used, mut hasher) = (vec![0_u8; USED_BYTES], DefaultHasher::new());
        File::open(&path)?.read_exact_at(&mut used, 0)?;
        (path.metadata()?.len(), used, files::read_disk(&path)?).hash(&mut hasher);
        Ok(hasher.finish())
    }

    pub async fn copy_node(&mut self, to: &Path) -> Result<()> {
        self.while_stopped(|data| {
            let status = Command::new("cp").arg("-a").args([data, to]).status()?;
            ensure!(status.success(), "cannot copy {} ({status})", data.display());
            Ok(())
        })
        .await
    }

    pub async fn rewind_node(&mut self, copy: &Path) -> Result<()> {
        self.while_stopped(|data| {
            fs::remove_dir_all(data)?;
            Ok(fs::rename(copy, data)?)
        })
        .await
    }

    async fn while_stopped(&mut self, work: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
        let node = &mut self.cluster.daemons[0];
        node.stop()?;
        work(&node.data_dir())?;
        node.start()?;
        self.cluster.wait_ready(0).await?;
        self.cluster.wait_whole().await
    }
}
