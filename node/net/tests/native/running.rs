//! The networks of a daemon that keeps running while the desired state changes.

use std::path::Path;

use holm_net::desired::DesiredState;
use holm_net::resolvers::Resolvers;
use holm_net::{Networks, Outcome, Scope, Settings};
use holm_testing::Wait;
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
    let mut wait = Wait::up_to(PATIENCE);
    loop {
        let observed = observe();
        if observed.trim() == expected {
            return;
        }
        assert!(wait.pause(), "expected {expected:?}, but found {observed:?}");
    }
}
