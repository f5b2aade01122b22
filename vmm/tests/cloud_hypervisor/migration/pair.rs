//! Two drivers, and one guest that moves between them. The tests play the agent's part, and copy the disks themselves.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use holm_model::vm::{GuestProfile, StopMode};
use holm_model::{Epoch, Revision, VmId};
use holm_testing::{Wait, skip};
use holm_vmm::Hypervisor;
use holm_vmm::hypervisor::{Error, InstanceState, Outgoing, SendOptions, StartSpec};
use holm_vmm::test_guest::Variant;
use serde_json::Value;
use tokio::io::AsyncWriteExt;
use tokio::task::JoinHandle;

use crate::rig::{PATIENCE, Rig};

pub type Receiving = JoinHandle<Result<(), Error>>;

pub struct Pair {
    pub source: Rig,
    pub destination: Rig,
    /// The run on the source.
    pub spec: StartSpec,
    pub vm: VmId,
    witness: PathBuf,
}

/// A rig whose VMM is the stand-in from `jepsen`.
pub fn stand_in(test: &str) -> Option<Rig> {
    let program = Path::new(env!("CARGO_BIN_EXE_holm-vmm-shim")).with_file_name("stand-in-vmm");
    if !program.exists() {
        skip(test, "stand-in-vmm is not installed beside the tests. Run the tests with --workspace");
        return None;
    }
    Some(Rig::with_settings(|root, settings| {
        let copy = root.join("stand-in-vmm");
        holm_harness::binary::copy(&program, &copy).expect("copied");
        settings.vmm_binary = Some(copy);
    }))
}

impl Drop for Pair {
    /// Both rigs use the VM's cgroup, which the first one could not remove otherwise.
    fn drop(&mut self) {
        self.destination.end_processes();
    }
}

impl Pair {
    /// A stand-in guest that keeps writing, with more options of the stand-in.
    pub async fn writing(test: &str, options: &str) -> Option<Self> {
        let (source, destination) = (stand_in(test)?, stand_in(test)?);
        let witness = source.path().join("witness");
        std::fs::write(&witness, "").expect("witness");
        let cmdline = Some(format!("stand-in.witness={} {options}", witness.display()));
        let spec = StartSpec { cmdline, ..source.spec(Variant::Banner) };
        let mut pair = Self::start(source, destination, spec).await;
        pair.witness = witness;
        pair.until_writes_on(&pair.source).await;
        Some(pair)
    }

    /// A guest of the real VMM.
    pub async fn real(test: &str, variant: Variant) -> Option<Self> {
        Self::real_with_memory(test, variant, 64).await
    }

    pub async fn real_with_memory(test: &str, variant: Variant, memory_mib: u64) -> Option<Self> {
        let (source, destination) = (Rig::real(test).await?, Rig::real(test).await?);
        let spec = StartSpec { memory_mib, ..source.spec(variant) };
        Some(Self::start(source, destination, spec).await)
    }

    async fn start(source: Rig, destination: Rig, spec: StartSpec) -> Self {
        let spec = StartSpec { disk_gib: 1, profile: GuestProfile::Current, ..spec };
        source.driver.start(spec.clone()).await.expect("started");
        Self { source, destination, vm: spec.vm, spec, witness: PathBuf::new() }
    }

    /// The epoch of the reservation on the destination.
    pub fn to(&self) -> Epoch {
        Epoch(Revision(self.spec.epoch.0.0 + 10))
    }

    pub fn arriving_spec(&self) -> StartSpec {
        StartSpec { epoch: self.to(), ..self.spec.clone() }
    }

    pub fn misbehave(&self, option: &str) {
        std::fs::write(self.destination.path().join("stand-in.conf"), option).expect("options");
    }

    pub async fn begin_as(&self, spec: StartSpec) -> (Result<Box<dyn Outgoing>, Error>, Receiving) {
        let (near, far) = tokio::io::duplex(64 << 10);
        let driver = self.destination.driver.clone();
        let receiving = tokio::spawn(async move { driver.receive(spec, Box::new(far)).await });
        (
            self.source.driver.send(self.vm, SendOptions { downtime_ms: 60_000 }, Box::new(near)).await,
            receiving,
        )
    }

    pub async fn begin(&self) -> (Box<dyn Outgoing>, Receiving) {
        let (outgoing, receiving) = self.begin_as(self.arriving_spec()).await;
        (outgoing.expect("accepted"), receiving)
    }

    /// Sends the memory, copies the files and seals the epoch.
    pub async fn prepare_state(&self, outgoing: &mut dyn Outgoing) {
        outgoing.send_memory(Arc::default()).await.expect("memory");
        let [from, to] = [&self.source, &self.destination].map(|rig| rig.driver.storage());
        let log = |rig: &Rig| rig.vm_dir(self.vm).join("console.log");
        let mut files = vec![(from.root_path(self.vm), to.root_path(self.vm))];
        files.push((log(&self.source), log(&self.destination)));
        let volumes = self.spec.local_volumes.iter().map(|volume| volume.id.into());
        files.extend(volumes.map(|disk| (from.volume_path(disk), to.volume_path(disk))));
        for (from, to) in files {
            let directory = to.parent().expect("directory");
            std::fs::create_dir_all(directory).expect("directory");
            holm_harness::binary::copy(&from, &directory.join("copy")).expect("copied");
            std::fs::rename(directory.join("copy"), &to).expect("renamed");
        }
        self.source.driver.seal(self.vm, self.spec.epoch, self.to()).await.expect("sealed");
    }

    /// Runs a migration up to the point at which the hand-over is proposed.
    pub async fn transfer(&self) {
        let (mut outgoing, receiving) = self.begin().await;
        self.prepare_state(&mut *outgoing).await;
        outgoing.send_state().await.expect("state");
        receiving.await.expect("task").expect("received");
    }

    /// Completes the hand-over, and makes the destination the next source.
    pub async fn commit(&mut self, keep_paused: bool) -> Option<Duration> {
        let (vm, old) = (self.vm, &self.source.driver);
        let pause =
            self.destination.driver.resume_incoming(vm, self.to(), keep_paused).await.expect("resumed");
        old.stop(vm, StopMode::Force).await.expect("stopped");
        old.release(vm, self.spec.epoch).await.expect("released");
        self.source.assert_no_process_or_file(vm);
        old.forget(vm, crate::any_disposal()).await.expect("forgotten");
        self.spec = self.arriving_spec();
        std::mem::swap(&mut self.source, &mut self.destination);
        pause
    }

    pub async fn unseal(&self) {
        self.source.driver.unseal(self.vm, self.spec.epoch, self.to()).await.expect("unsealed");
    }

    pub async fn type_on_source(&self, keys: &str) {
        let mut console = self.source.driver.console(self.vm).await.expect("console");
        console.write_all(keys.as_bytes()).await.expect("typed");
    }

    /// Waits until the receiver is gone, and then until the guest writes on the source.
    pub async fn until_cancelled(&self) {
        self.destination.until(self.vm, |state| matches!(state, InstanceState::Ended(_))).await;
        self.destination.until_ended_on_disk(self.vm).await;
        self.destination.assert_no_process_or_file(self.vm);
        self.until_writes_on(&self.source).await;
    }

    /// The complete lines of the witness.
    pub fn events(&self) -> Vec<Value> {
        let text = std::fs::read_to_string(&self.witness).expect("witness");
        text.lines().map_while(|line| serde_json::from_str(line).ok()).collect()
    }

    /// Waits for new writes on `rig`, and checks that no write so far was lost or made twice.
    pub async fn until_writes_on(&self, rig: &Rig) {
        let (seen, mut wait) = (self.events().len(), Wait::up_to(PATIENCE));
        let disk = rig.driver.storage().root_path(self.vm);
        let is_write = |event: &&Value| event["event"] == "write" && event["disk"].as_str() == disk.to_str();
        while self.events()[seen..].iter().filter(is_write).count() < 3 {
            assert!(wait.pause_async().await, "the guest does not write: {:?}", self.events().last());
        }
        let mut written = 0;
        for event in self.events() {
            written += u64::from(event["event"] == "write");
            assert_eq!(event["number"], written, "{event}");
            assert!(
                event["found"].is_null() || event["found"] == written && event["missing"] == 0,
                "{event}"
            );
        }
    }
}
