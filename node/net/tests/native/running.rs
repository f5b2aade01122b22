//! The networks of a daemon that keeps running while the desired state changes.

use std::path::Path;
use std::time::{Duration, Instant};

use holm_net::desired::DesiredState;
use holm_net::resolvers::Resolvers;
use holm_net::{Networks, Outcome, Scope, Settings};
use tokio::runtime::{Builder, Runtime};

use crate::namespace::{Namespace, PATIENCE};
use crate::node::Node;

pub struct Running {
    networks: Networks,
    runtime: Runtime,
    namespace: Namespace,
}

impl Running {
    /// Starts a daemon. The host's resolvers are those in the file `resolv.conf` in `run_dir`.
    pub fn start(node: &mut Node, run_dir: &Path) -> Self {
        node.host.scope = Scope::of(run_dir);
        let networks = Networks::open(Settings {
            run_dir: run_dir.into(),
            cluster: holm_model::ClusterId(uuid::Uuid::nil()),
            owner: 0,
            address: node.host.address,
            resolvers: Resolvers(run_dir.join("resolv.conf")),
            managers: node.host.managers.clone(),
        });
        let runtime =
            node.namespace.run(|| Builder::new_multi_thread().worker_threads(1).enable_all().build());
        Self { networks, runtime: runtime.expect("a runtime"), namespace: node.namespace.clone() }
    }

    pub fn try_follow(&mut self, revision: u64, wanted: &DesiredState) -> Outcome {
        self.namespace.run(|| {
            let _entered = self.runtime.enter();
            self.networks.follow(revision, wanted.clone())
        })
    }

    /// Applies the state of a revision. Any problem fails the test.
    #[track_caller]
    pub fn follow(&mut self, revision: u64, wanted: &DesiredState) {
        assert_eq!(self.try_follow(revision, wanted).problems, [].into());
    }
}

/// Waits until `observe` returns `expected`.
#[track_caller]
pub fn wait_for(expected: &str, mut observe: impl FnMut() -> String) {
    let begun = Instant::now();
    loop {
        let observed = observe();
        if observed.trim() == expected {
            return;
        }
        assert!(begun.elapsed() < PATIENCE, "expected {expected:?}, but found {observed:?}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Whether the test can run here with one more program. Reports why not.
pub fn is_possible_with(program: &str, test: &str) -> bool {
    if !crate::namespace::is_possible(test) {
        return false;
    }
    let is_installed = Namespace::new().succeeds(&format!("command -v {program}"));
    if !is_installed {
        let line = format!("SKIPPED: {test}: needs the program {program}\n");
        drop(std::io::Write::write_all(&mut std::io::stderr(), line.as_bytes()));
    }
    is_installed
}
