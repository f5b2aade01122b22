//! Daemons for tests of REST: started as in `holm-harness`, with requests that return unparsed answers. Everything is
//! stopped and removed when a test ends, even if it panics; a failed test prints the daemons' logs.

mod auto;
mod host;
mod requests;

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use bytes::Bytes;
use holm_harness::http::Endpoint;
pub use holm_harness::http::HttpResponse;
use holm_harness::{Setup, address, binary, http, process};
pub use holm_testing::PATIENCE;
use holm_testing::Wait;
use holm_vmm::test_guest;
use hyper::{Method, StatusCode};
use serde_json::{Value, json};
use tempfile::TempDir;

/// A running daemon, with its folder.
pub struct Daemon {
    pub name: String,
    /// `host:port` of its REST service.
    pub api: String,
    pub peer: String,
    /// Declared first, so that the process ends before its folder is removed.
    process: holm_harness::Daemon,
    dir: TempDir,
    /// The address that requests are sent to.
    endpoint: Endpoint,
}

impl Daemon {
    /// Starts the first node of a new cluster, and waits until it serves.
    pub async fn first() -> Self {
        Self::first_on(|_| {}).await
    }

    /// Starts the first node of a new cluster that runs `program`.
    pub async fn first_of(program: &Path) -> Self {
        let mut daemon = Self::unmade("n1");
        daemon.process.use_program(program);
        daemon.process.init("test").expect("a cluster can be made");
        daemon.serving().await
    }

    /// Starts the first node; `mount` prepares the path of its data directory.
    pub async fn first_on(mount: impl FnOnce(&Path)) -> Self {
        let daemon = Self::prepared("n1", &Setup::simulated(1));
        mount(&daemon.data_dir());
        daemon.process.init("test").expect("a cluster can be made");
        daemon.serving().await
    }

    /// Starts the first node with a copy of the program at `program`, and with real guests on networks; so the caller
    /// must be in a network namespace of its own. `configure` gets the data directory.
    pub async fn first_real(program: &Path, configure: impl FnOnce(&Path)) -> Self {
        binary::copy(Path::new(env!("CARGO_BIN_EXE_holmd")), program).expect("the program can be copied");
        let mut daemon = Self::prepared("n1", &Setup { networks: true, ..Setup::real(1) });
        daemon.process.use_program(program);
        daemon.process.init("test").expect("a cluster can be made");
        configure(&daemon.data_dir());
        daemon.serving().await
    }

    /// Starts a further node of the cluster of `seed`, and waits until it serves.
    pub async fn joined(name: &str, seed: &Daemon) -> Self {
        Self::joined_on(name, seed, |_| {}).await
    }

    /// Starts a further node; `mount` prepares the path of its data directory.
    pub async fn joined_on(name: &str, seed: &Daemon, mount: impl FnOnce(&Path)) -> Self {
        let daemon = Self::prepared(name, &Setup::simulated(1));
        mount(&daemon.data_dir());
        daemon.join(seed);
        daemon.serving().await
    }

    /// Types `holmd join` until it succeeds: after half a minute without an answer it gives up.
    fn join(&self, seed: &Daemon) {
        let mut wait = Wait::up_to(PATIENCE);
        while let Err(error) = self.process.join(&seed.process) {
            assert!(wait.pause(), "a node can join: {error:#}");
        }
    }

    /// Starts the first node of a cluster that is restored from a backup.
    pub async fn restored(name: &str, backup: &Path, passphrase: &Path) -> Self {
        Self::prepared(name, &Setup::simulated(1)).restore_here(backup, passphrase).await
    }

    /// Restores a cluster at the addresses of an unmade daemon.
    pub async fn restore_here(self, backup: &Path, passphrase: &Path) -> Self {
        self.process.restore(backup, passphrase).expect("the cluster can be restored");
        self.serving().await
    }

    /// The error when a cluster is not restored.
    pub fn refusal_to_restore(backup: &Path, passphrase: &Path) -> String {
        let daemon = Self::prepared("new", &Setup::simulated(1));
        daemon.process.restore(backup, passphrase).expect_err("it was restored").to_string()
    }

    /// A further node of a closed cluster, which it joins by `token`. It serves requests through its Unix socket.
    pub async fn invited(name: &str, token: &str) -> Self {
        let mut daemon = Self::prepared(name, &Setup::simulated(1));
        daemon.process.join_by_token(token).expect("a node can join");
        daemon.use_socket();
        daemon.serving().await
    }

    /// A further node that joins with `words`; in the place of `old`, with its name and addresses, if that is given.
    ///
    /// # Errors
    /// When it is not admitted.
    pub async fn joined_by(name: &str, old: Option<&Daemon>, words: &[&str]) -> anyhow::Result<Self> {
        let mut daemon = Self::unmade(name);
        if let Some(old) = old {
            daemon.take_addresses_of(old);
        }
        daemon.process.prepare(words)?;
        Ok(daemon.serving().await)
    }

    /// Gives a host the addresses of another one, which is gone.
    pub fn take_addresses_of(&mut self, old: &Daemon) {
        self.process.addresses = old.process.addresses;
        (self.api, self.peer) = (old.api.clone(), old.peer.clone());
        self.process.follow_addresses();
        self.endpoint = self.process.endpoint();
    }

    /// Gives the stopped daemon addresses that were free, and tells it where other members are now.
    pub fn move_away(&mut self, members: &[(&str, &str)]) {
        let addresses = address::pick(1).expect("there are free addresses")[0];
        let members =
            members.iter().flat_map(|(name, addr)| ["--member".to_owned(), format!("{name}={addr}")]);
        self.process.move_to(addresses, &members.collect::<Vec<_>>()).expect("a node can move");
        (self.api, self.peer) = (addresses.api.to_string(), addresses.peer.to_string());
        self.endpoint = self.process.endpoint();
    }

    /// What another command of `holmd` prints for this node's folder, or its error.
    pub fn say(&self, words: &[&str]) -> Result<String, String> {
        let words: Vec<String> = words.iter().map(|&word| word.to_owned()).collect();
        self.process.say(&words).map_err(|error| error.to_string())
    }

    /// The error of a host that asks to join a closed cluster by `token`, and is refused.
    pub fn refusal_to_invite(name: &str, token: &str) -> String {
        let late = Self::prepared(name, &Setup::simulated(1));
        late.process.join_by_token(token).expect_err("it joined").to_string()
    }

    /// Starts the daemon, and does not wait until it serves.
    pub fn begin(&mut self) {
        self.process.start().expect("holmd can be run");
    }

    /// A further node of a closed cluster, which is not started. `holmd join` is killed before its step `step` and typed once more;
    /// whether it had so many steps.
    pub fn invited_again(name: &str, token: &str, step: u32) -> (Self, bool) {
        let mut daemon = Self::unmade(name);
        let is_killed = daemon.make_again(&["join", token], step);
        daemon.use_socket();
        (daemon, is_killed)
    }

    /// A host that is no node yet.
    pub fn unmade(name: &str) -> Self {
        Self::prepared(name, &Setup::simulated(1))
    }

    /// Makes the host a node by `holmd` with `words`, and does not start it. The command is killed before its step `step` and typed
    /// once more; whether it had so many steps.
    pub fn make_again(&mut self, words: &[&str], step: u32) -> bool {
        self.again_at(step, |process| process.prepare(words))
    }

    /// Calls another command of `holmd` for this node's folder. It is killed before its step `step` and typed once more; whether it
    /// had so many steps.
    pub fn say_again(&mut self, words: &[&str], step: u32) -> bool {
        let words: Vec<String> = words.iter().map(|&word| word.to_owned()).collect();
        self.again_at(step, |process| process.say(&words).map(drop))
    }

    fn again_at(&mut self, step: u32, command: impl Fn(&holm_harness::Daemon) -> anyhow::Result<()>) -> bool {
        self.kill_before_step(step);
        let is_killed = command(&self.process).is_err();
        self.kill_before_step(0);
        if is_killed {
            command(&self.process).expect("the same command finishes the work");
        }
        is_killed
    }

    /// Another command of `holmd`, with its steps counted, for `data_dir` in place of this node's folder.
    pub fn command_for(&mut self, data_dir: &Path, words: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_holmd"));
        self.process.steps().expect("steps are counted").apply(&mut command);
        command.args(words).arg("--data-dir").arg(data_dir);
        command
    }

    /// Starts the first node of a new cluster, with its steps counted.
    pub async fn first_with_steps() -> Self {
        let mut daemon = Self::unmade("n1");
        daemon.make_again(&["init"], 0);
        daemon.serving().await
    }

    /// Starts the daemon again, so that its steps are counted: they are from a start on, and if this was asked for before.
    pub async fn count_steps(&mut self) {
        self.kill_before_step(0);
        self.stop();
        self.restart().await;
    }

    /// Makes each file that this node's programs remove a step, too.
    pub fn count_removals(&mut self) {
        self.process.steps().and_then(|steps| steps.count_removals()).expect("steps are counted");
    }

    /// Kills this node's programs before their step after so many more, until it is set to 0.
    pub fn kill_before_step(&mut self, step: u32) {
        self.process.steps().and_then(|steps| steps.kill_before(step)).expect("steps are counted");
    }

    /// Starts a daemon again that has ended.
    pub async fn restart(&mut self) {
        self.process.start().expect("holmd can be run");
        self.is_up().await;
    }

    /// Sends requests through the Unix socket from now on, as root does.
    pub fn use_socket(&mut self) {
        let socket = self.process.run_dir().join("api.sock");
        self.endpoint = Endpoint::Unix(Box::leak(socket.into_boxed_path()));
    }

    /// Three nodes, all voters, with a flavor `tiny` and an image `guest` for VMs.
    pub async fn three() -> Vec<Self> {
        Self::three_prepared(|_| {}).await
    }

    /// Three nodes that run `program`.
    pub async fn three_of(program: &Path) -> Vec<Self> {
        Self::three_prepared(|daemon| daemon.process.use_program(program)).await
    }

    /// Three nodes, each of which can be killed before any of its steps.
    pub async fn three_by_steps() -> Vec<Self> {
        Self::three_prepared(|daemon| daemon.kill_before_step(0)).await
    }

    async fn three_prepared(prepare: impl Fn(&mut Self)) -> Vec<Self> {
        Self::three_configured(prepare, |_| {}).await
    }

    /// `configure` runs when a node has its settings, before its first start.
    async fn three_configured(prepare: impl Fn(&mut Self), configure: impl Fn(&Self)) -> Vec<Self> {
        let mut nodes: Vec<Self> = Vec::new();
        for name in ["n1", "n2", "n3"] {
            let mut daemon = Self::prepared(name, &Setup::simulated(1));
            prepare(&mut daemon);
            match nodes.first() {
                None => daemon.process.init("test").expect("a cluster can be made"),
                Some(first) => daemon.join(first),
            }
            configure(&daemon);
            nodes.push(daemon.serving().await);
        }
        let first = &nodes[0];
        first
            .until("all three vote", async |first| {
                let members = first.get("/v1/cluster").await.json["members"].clone();
                let votes = |member: &Value| member["role"] == "voter" || member["role"] == "leader";
                (members.as_array()?.iter().filter(|member| votes(member)).count() == 3).then_some(())
            })
            .await;
        // Enough CPUs for the tests, however few the machine has.
        let roomy = json!({"inventory": {"VCPU": {"total": 64, "allocation_ratio": 1}}});
        for node in ["n1", "n2", "n3"] {
            first.patch(&format!("/v1/nodes/{node}"), roomy.clone()).await.expect(200);
        }
        first.make_guest().await;
        nodes
    }

    /// Makes a flavor `tiny` and an image `guest` for VMs.
    pub async fn make_guest(&self) {
        let tiny = json!({"name": "tiny", "vcpus": 1, "memory_mib": 16});
        self.post("/v1/flavors", tiny).await.expect(201);
        let kernel = test_guest::elf(test_guest::Variant::Banner);
        self.send(Method::POST, "/v1/images?name=guest&kind=kernel", &[], kernel.into()).await.expect(201);
    }

    /// Kills the daemon, if it runs; [`Daemon::again`] starts it.
    pub fn kill(&mut self) {
        if self.process.ended_by_itself().is_none() && self.process.pid().is_some() {
            self.process.kill().expect("our child can be killed");
        }
    }

    /// Sends a signal to the running daemon. After `SIGSTOP` its connections stay open and silent, as those of a cut link do.
    pub fn signal(&self, signal: nix::sys::signal::Signal) {
        let pid = nix::unistd::Pid::from_raw(self.process.pid().expect("the daemon runs"));
        holm_testing::send_signal(pid, signal);
    }

    /// Stops the daemon as a service manager does.
    pub fn stop(&mut self) {
        self.process.stop().expect("the daemon stops in order");
    }

    /// Starts `program` in place of the stopped daemon.
    pub async fn again_as(self, program: &Path) -> Self {
        let mut daemon = self;
        daemon.process.use_program(program);
        daemon.serving().await
    }

    /// The error of `program` when it refuses to start in place of the stopped daemon.
    pub fn refusal_of(&mut self, program: &Path) -> String {
        self.process.use_program(program);
        let output = self.process.run_command().output().expect("the program can be run");
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(!output.status.success(), "{said}");
        said
    }

    /// The error of `program` when the cluster of this daemon refuses to admit it.
    pub fn refusal_to_join(&self, program: &Path) -> String {
        let mut late = Self::prepared("late", &Setup::simulated(1));
        late.process.use_program(program);
        late.process.join(&self.process).expect_err("it joined").to_string()
    }

    /// The exit code of a daemon that ended by itself, if it had one. Returned only once.
    pub fn ended(&mut self) -> Option<Option<i32>> {
        self.process.ended_by_itself().map(|status| status.code())
    }

    /// Waits until the daemon has ended by itself.
    pub async fn until_ended(&mut self) {
        let mut wait = Wait::up_to(PATIENCE);
        while self.ended().is_none() {
            assert!(wait.pause_async().await, "{} still runs", self.name);
        }
    }

    /// Starts a killed daemon again.
    pub async fn again(self) -> Self {
        self.serving().await
    }

    /// Starts daemons that were stopped, of which one alone would have no majority.
    pub async fn again_together(mut nodes: Vec<Self>) -> Vec<Self> {
        for node in &mut nodes {
            node.process.start().expect("holmd can be run");
        }
        for node in &nodes {
            node.is_up().await;
        }
        nodes
    }

    /// Sets the wall clock of this host wrong by so much, for a daemon that runs or is started later.
    pub fn set_wall_clock_ahead(&mut self, by: Duration) {
        self.set_wall_clock(i64::try_from(by.as_millis()).expect("years fit"));
    }

    /// Sets the wall clock of this host back by so much.
    pub fn set_wall_clock_back(&mut self, by: Duration) {
        self.set_wall_clock(-i64::try_from(by.as_millis()).expect("years fit"));
    }

    fn set_wall_clock(&mut self, by_ms: i64) {
        if self.process.clocks().is_err() {
            self.process.own_clocks().expect("a C compiler makes the clocks");
        }
        self.process
            .clocks()
            .and_then(|clocks| clocks.set_wall_offset_ms(by_ms))
            .expect("the clock can be set");
    }

    fn prepared(name: &str, setup: &Setup) -> Self {
        let addresses = address::pick(1).expect("there are free addresses")[0];
        let dir = TempDir::new_in(holm_testing::short_temp_dir()).expect("a directory can be made");
        let program = Path::new(env!("CARGO_BIN_EXE_holmd"));
        let process = holm_harness::Daemon::new(name, addresses, dir.path(), program, setup);
        let process = process.expect("a folder can be used");
        let [api, peer] = [addresses.api, addresses.peer].map(|address| address.to_string());
        let endpoint = process.endpoint();
        Self { name: name.to_owned(), api, peer, process, dir, endpoint }
    }

    /// Starts a killed daemon again; it logs to `log`, with this `filter`.
    pub async fn again_logging_to(mut self, log: Stdio, filter: &str) -> Self {
        let mut command: Command = self.process.run_command();
        command.args(["--log", filter]).stdout(Stdio::null()).stderr(log);
        self.process.start_as(&mut command).expect("holmd can be run");
        self.is_up().await;
        self
    }

    async fn serving(mut self) -> Self {
        self.process.start().expect("holmd can be run");
        self.is_up().await;
        self
    }

    pub async fn is_up(&self) {
        self.until("it is ready and up", async |daemon| {
            let path = format!("/v1/nodes/{}", daemon.name);
            let node = daemon.try_get(&path).await?;
            (node.status == StatusCode::OK && node.json["up"] == true).then_some(())
        })
        .await;
    }

    /// Repeats `met` until it returns a value; fails after the test's time limit.
    pub async fn until<T>(&self, what: &str, met: impl AsyncFn(&Self) -> Option<T>) -> T {
        let mut wait = Wait::up_to(PATIENCE);
        loop {
            if let Some(answer) = met(self).await {
                return answer;
            }
            assert!(wait.pause_async().await, "{}: waited in vain until {what}", self.name);
        }
    }

    /// Waits until a VM has `status`.
    pub async fn until_status(&self, vm: &str, status: &str) -> Value {
        self.until(&format!("VM {vm} is {status}"), async |daemon| {
            let answer = daemon.get(&format!("/v1/vms/{vm}")).await;
            (answer.json["status"] == status).then_some(answer.json)
        })
        .await
    }

    pub fn data_dir(&self) -> PathBuf {
        self.process.data_dir()
    }

    pub fn run_dir(&self) -> PathBuf {
        self.process.run_dir()
    }

    pub fn path(&self) -> &Path {
        self.dir.path()
    }
}

/// Sends one request to the daemon at `api`.
pub async fn send_to(
    api: &str,
    method: Method,
    path: &str,
    headers: &[(&str, &str)],
    body: Bytes,
) -> anyhow::Result<HttpResponse> {
    http::send(&Endpoint::Tcp(api.parse()?), method, path, headers, body).await
}

/// An address of this host on which no daemon listens.
pub fn address() -> IpAddr {
    address::pick(1).expect("there are free addresses")[0].api.ip()
}

impl Drop for Daemon {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("---- log of {} ----\n{}", self.name, self.process.log());
        }
        // Guests outlive their daemon, and end with their shims. Each shim has a folder in the run directory.
        if std::fs::read_dir(self.run_dir()).into_iter().flatten().flatten().any(|it| it.path().is_dir()) {
            let mut found = process::of_folder(self.path());
            found.retain(|it| it.command.contains("holmd"));
            // The daemon ends first, so that it restarts no guest.
            found.sort_by_key(|it| it.command.contains("shim "));
            for process in found {
                let _ = process.kill();
            }
            // A killed shim leaves its cgroup.
            for vm in std::fs::read_dir(self.data_dir().join("vms")).into_iter().flatten().flatten() {
                for root in ["/sys/fs/cgroup/holm-guests", "/sys/fs/cgroup/unified/holm-guests"] {
                    let group = std::path::Path::new(root).join(vm.file_name());
                    let is_busy = |error: std::io::Error| error.kind() == std::io::ErrorKind::ResourceBusy;
                    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(5);
                    while std::fs::remove_dir(&group).is_err_and(is_busy)
                        && std::time::Instant::now() < deadline
                    {
                        std::thread::yield_now();
                    }
                }
            }
        }
    }
}
