//! The records of downloads that began before cluster version 8. The log of such a cluster cannot hold them, so only this process has them.

use holm_model::{OperationId, Proposal, Reply, State, Timestamp};
use tokio::sync::watch;

/// Only the `downloads` of this state are used.
#[derive(Default)]
pub struct ImageDownloads(watch::Sender<State>);

impl ImageDownloads {
    pub fn contains(&self, id: OperationId) -> bool {
        self.0.borrow().download(id).is_some()
    }

    pub fn watch(&self) -> watch::Receiver<State> {
        self.0.subscribe()
    }

    /// Changes these records by the rules of the replicated ones.
    pub fn apply(&self, cluster: &State, now: Timestamp, proposal: Proposal) -> Reply {
        let (mut copy, mut reply) = (cluster.clone(), None);
        self.0.send_modify(|own| {
            copy.downloads = own.downloads.clone();
            reply = Some(holm_model::apply_hypothetically(&mut copy, now, proposal));
            own.downloads = copy.downloads;
        });
        reply.expect("the closure has run")
    }

    /// A copy of the cluster's state that also has these records.
    pub fn added_to(&self, cluster: &State) -> State {
        let (mut all, own) = (cluster.clone(), self.0.borrow());
        if !own.downloads.is_empty() {
            let known = own.downloads.values().filter(|it| cluster.has_project(&it.project));
            all.downloads = (0_u64..).zip(known.chain(cluster.downloads.values()).cloned()).collect();
        }
        all
    }
}
