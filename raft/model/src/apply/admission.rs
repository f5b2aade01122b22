//! N+1 admission, checked where no other admission can come in between. Under a policy that refuses VMs that break N+1,
//! a command that takes room from the failover VMs is admitted only with a judgement: a failover VM when it is created,
//! when failover is asked of it, and when it is started, since a VM that is off stays with its node; any other VM when
//! it is created, started without a host, moved, evacuated or freed from its node, and once more when it is placed
//! after it has waited.
//!
//! The judgement takes filters and weighers, so the proposer makes it, on a state of some revision. Apply checks that
//! since that revision no other VM was admitted and the policy did not change. The loss of a node since then is found
//! by the next judgement, as if the node had gone a moment after the admission.

use crate::apply::context::Cx;
use crate::records::policy::NPlusOne;
use crate::values::id::Revision;
use crate::values::reply::Reason;

impl Cx<'_> {
    /// Admits a VM that takes room, if N+1 was judged to hold with the VM at revision `judged`.
    ///
    /// # Errors
    /// See [`Self::check_admission`].
    pub(super) fn admit(&mut self, judged: Option<Revision>) -> Result<(), Reason> {
        self.check_admission(judged)?;
        self.outdate_admissions();
        Ok(())
    }

    /// Records that this entry takes capacity, which earlier checks of N+1 have not seen.
    pub(super) fn outdate_admissions(&mut self) {
        if self.state.scheduler.n_plus_one == NPlusOne::Refuse {
            self.state.admitted = self.revision;
        }
    }

    /// Whether a VM judged at revision `judged` is admitted; `None` means that the command carries no judgement.
    ///
    /// # Errors
    /// [`Reason::Unadmitted`], if the policy is `refuse` and N+1 was not judged, or was judged too early.
    pub(super) fn check_admission(&self, judged: Option<Revision>) -> Result<(), Reason> {
        if self.state.scheduler.n_plus_one != NPlusOne::Refuse {
            return Ok(());
        }
        // VMs of one entry are judged together, so an admission of this entry does not outdate them.
        let before = Some(self.state.admitted).filter(|admitted| *admitted != self.revision);
        let since = before.unwrap_or_default().max(self.state.scheduler.revision);
        match judged.unwrap_or_default() < since {
            true => Err(Reason::Unadmitted { since }),
            false => Ok(()),
        }
    }
}
