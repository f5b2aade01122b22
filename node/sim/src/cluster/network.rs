//! The network between the nodes: each direction of each link can be cut; messages are late, lost, repeated, and
//! overtake each other.

use super::event::{Ms, NodeIndex};
use crate::rng::Rng;

/// Links and their faults.
#[derive(Debug)]
pub struct Network {
    cut: Vec<Vec<bool>>,
    /// Share of lost messages, in percent.
    pub loss: u64,
    pub repeat: u64,
    /// Longest usual delay of a message.
    pub delay: Ms,
}

impl Network {
    /// A network without faults.
    pub fn new(nodes: usize) -> Self {
        Self { cut: vec![vec![false; nodes]; nodes], loss: 0, repeat: 0, delay: 5 }
    }

    /// Cuts the link from `from` to `to`.
    pub fn cut(&mut self, from: NodeIndex, to: NodeIndex) {
        self.cut[from][to] = true;
    }

    /// Ends all faults.
    pub fn heal(&mut self) {
        *self = Self::new(self.cut.len());
    }

    /// Restores all cut links, but keeps loss and delay.
    pub fn mend(&mut self) {
        for row in &mut self.cut {
            row.fill(false);
        }
    }

    /// Whether both nodes can hear each other.
    pub fn joined(&self, a: NodeIndex, b: NodeIndex) -> bool {
        !self.cut[a][b] && !self.cut[b][a]
    }

    /// Arrival times of a message sent now: none if it is lost, several if it is repeated.
    pub fn arrivals(&self, from: NodeIndex, to: NodeIndex, now: Ms, rng: &mut Rng) -> Vec<Ms> {
        if self.cut[from][to] || from != to && rng.percent(self.loss) {
            return Vec::new();
        }
        let mut delay = || {
            let usual = if from == to { 0 } else { 1 + rng.below(self.delay) };
            if from != to && rng.percent(1) { usual + rng.below(20 * self.delay) } else { usual }
        };
        let mut arrivals = vec![now + delay()];
        if self.repeat > 0 {
            let again = now + delay() + self.delay;
            if rng.percent(self.repeat) {
                arrivals.push(again);
            }
        }
        arrivals
    }
}
