//! The effect of a leader's death alone on a lease (rule 9): the longest time between the sending of two heartbeats of
//! a node that are both granted, over every phase of the death and every length of the elections. A lease whose ttl is
//! longer than that never ends because a leader died.

/// Durations that matter, in milliseconds.
#[derive(Clone, Copy, Debug)]
pub struct Times {
    /// Time between two heartbeats.
    pub heartbeat: u64,
    /// How long a node waits for an answer, and how many heartbeats may wait at once.
    pub patience: u64,
    pub in_flight: usize,
    /// Time from a heartbeat to its grant while a leader serves, the round included.
    pub answer: u64,
    pub election: (u64, u64),
    /// Number of failed elections before one succeeds.
    pub split: u64,
    /// Time from the election until the leader's BeginLeadership is applied.
    pub begin: u64,
}

impl Times {
    /// The defaults of the product.
    pub const PRODUCT: Self = Self {
        heartbeat: 1_000,
        patience: 2_000,
        in_flight: 2,
        answer: 100,
        election: (500, 900),
        split: 1,
        begin: 100,
    };

    /// The least ttl by rule 9.
    pub fn least_ttl(&self) -> u64 {
        3 * (2 * self.election.1 + 1_000)
    }

    /// The ttl that a leader's death at its worst moment needs.
    pub fn longest_gap(&self) -> u64 {
        let phases = (0..self.heartbeat + self.patience).step_by(STEP as usize);
        let elections = (self.election.0..=self.election.1).step_by(100);
        phases
            .flat_map(|phase| elections.clone().map(move |election| (phase, election)))
            .map(|(phase, election)| self.gap(phase, election * (1 + self.split)))
            .max()
            .unwrap_or(0)
    }

    /// The longest gap if the leader dies `phase` after the node's last heartbeat, and the next one serves after
    /// `leaderless` and its own beginning.
    fn gap(&self, phase: u64, leaderless: u64) -> u64 {
        let dies = 10 * self.heartbeat + phase;
        let serves = dies + leaderless + self.begin;
        let mut waiting: Vec<SentHeartbeat> = Vec::new();
        let (mut granted, mut longest) = (0, 0);
        for now in (0..serves + 10 * self.heartbeat).step_by(STEP as usize) {
            for beat in waiting.iter().filter(|beat| beat.granted && beat.until <= now) {
                granted = granted.max(beat.sent);
            }
            waiting.retain(|beat| beat.until > now);
            if now % self.heartbeat == 0 && waiting.len() < self.in_flight {
                // A heartbeat to a leader that dies before it has answered is lost, and the node waits for an answer in
                // vain.
                let heard = now + self.answer <= dies || now >= serves;
                let until = now + if heard { self.answer } else { self.patience };
                waiting.push(SentHeartbeat { sent: now, until, granted: heard });
            }
            longest = longest.max(now - granted);
        }
        longest
    }
}

/// Step in which times are tried.
const STEP: u64 = 50;

struct SentHeartbeat {
    sent: u64,
    until: u64,
    granted: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_ttl_outlasts_a_leaders_death_at_any_moment() {
        let times = Times::PRODUCT;
        let gap = times.longest_gap();
        assert_eq!((times.least_ttl(), gap), (8_400, 3_050));
    }

    #[test]
    fn the_shortest_lease_outlasts_two_split_votes() {
        let times = Times { split: 2, ..Times::PRODUCT };
        assert!(times.longest_gap() < times.least_ttl(), "{}", times.longest_gap());
    }

    #[test]
    fn a_lease_of_one_election_and_a_second_would_be_too_short() {
        let times = Times::PRODUCT;
        assert!(times.longest_gap() > times.least_ttl() / 3);
    }
}
