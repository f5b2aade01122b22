//! How the simulated DRBD compares two copies when it connects, and how it resynchronises them.

use super::{Drbd, Files};
use crate::copies::record::NodeId;
use crate::copies::status::DiskState::{Consistent, Diskless, Inconsistent, Outdated, UpToDate};
use crate::copies::status::Link;

impl Drbd {
    /// Whether `n` aborts a connection because its unchanged peer has restarted. This completes its held writes.
    pub fn aborts_handshake(&self, n: usize, peer: usize) -> bool {
        let (own, other) = (self.status(n), self.status(peer));
        let equal = !self.ahead(n) && self.0[peer].files.is_some_and(|files| !files.ahead && !files.crashed);
        own.held && own.disk == UpToDate && other.disk == Consistent && equal
    }

    /// Connects two hosts that wait for each other. If they cannot agree, both stop trying.
    pub fn handshake(&mut self, a: usize, b: usize) {
        if let Some(n) = [(a, b), (b, a)].into_iter().find(|(n, peer)| self.aborts_handshake(*n, *peer)) {
            return self.edit(n.0, |files| files.ahead = true);
        }
        let before = *self;
        for (n, peer) in [(a, b), (b, a)] {
            self.0[n].status.link = Link::Connected(NodeId(peer as u64));
            self.0[n].status.held = false;
        }
        if (self.status(a).primary && self.status(b).primary) || self.negotiate(a, b).is_none() {
            *self = before;
            self.disconnect(a);
            self.disconnect(b);
        }
    }

    /// Ends the resynchronisation to `target`. Unless `noticed`, the link breaks before the source learns of it.
    pub fn finish_resync(&mut self, target: usize, noticed: bool, synchronous: bool) -> Option<()> {
        let source = self.peer(target)?;
        (self.status(target).disk == Inconsistent && self.status(source).disk == UpToDate).then_some(())?;
        let complete = self.complete(source);
        self.0[target].files = Some(Files { complete, cached: !synchronous, ..Files::EMPTY });
        if noticed {
            self.edit(source, |files| (files.ahead, files.crashed) = (false, false));
        } else {
            self.break_link(target);
        }
        self.set_disk(target, UpToDate);
        Some(())
    }

    /// Sets the disk states of a new connection, and begins a resynchronisation if one is needed.
    fn negotiate(&mut self, a: usize, b: usize) -> Option<()> {
        let attached = self.status(a).disk != Diskless && self.status(b).disk != Diskless;
        let target = if attached { self.choose_target(a, b)? } else { None };
        for (n, peer) in [(a, b), (b, a)] {
            let status = self.status(n);
            if status.primary && status.disk == Diskless {
                // A diskless primary accepts only the data generation that it last used.
                let same = !self.ahead(n) && self.ahead(peer) == self.0[n].overtaken;
                (same && matches!(self.status(peer).disk, Consistent | UpToDate)).then_some(())?;
            }
            let state = match status.disk {
                _ if target == Some(n) && status.primary && status.disk == UpToDate => return None,
                _ if target == Some(n) => Inconsistent,
                // This happens even if the peer has no disk, and therefore without a comparison.
                Consistent | Outdated => UpToDate,
                state => state,
            };
            self.set_disk(n, state);
            self.0[n].discard = false;
        }
        if let Some(target) = target {
            self.edit(target, |files| files.complete = false);
        }
        self.outlive(a, b);
        self.outlive(b, a);
        Some(())
    }

    /// The copy to overwrite, if any. The result is `None` for a split brain that no flag settles.
    fn choose_target(&self, a: usize, b: usize) -> Option<Option<usize>> {
        let only = |test: &dyn Fn(usize) -> bool| (test(a) != test(b)).then(|| if test(a) { a } else { b });
        let crashed = |n: usize| self.0[n].files.is_some_and(|files| files.crashed);
        if self.status(a).disk == Inconsistent || self.status(b).disk == Inconsistent {
            Some(only(&|n| self.status(n).disk == Inconsistent))
        } else if self.ahead(a) && self.ahead(b) {
            only(&|n| self.0[n].discard).map(Some)
        } else if self.ahead(a) || self.ahead(b) {
            Some(only(&|n| !self.ahead(n)))
        } else if crashed(a) || crashed(b) {
            Some(only(&|n| !self.status(n).primary).or(only(&|n| !crashed(n))).or(Some(b)))
        } else {
            Some(None)
        }
    }
}
