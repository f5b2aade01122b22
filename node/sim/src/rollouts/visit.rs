//! The calls of the top to a cell. This mirrors `node/background/src/rollouts.rs` and `node/ops/src/sites/from_top.rs`.

use holm_model::command::{FleetChange, RolloutChange, SiteChange};
use holm_model::rollout::Rollout;
use holm_model::rollouts::next_move;
use holm_model::{Timestamp, project, wanted};
use holm_node_cells::exchange::{SiteCall, SiteReply};
use holm_node_ops::rollouts::visits::{self, Next};
use holm_node_ops::sites::decision::{self, Decision};
use holm_node_ops::sites::{command, present, site_command};

use super::file::SITE;
use super::old_rules;
use super::oracle::Job;
use super::outcome::Count;
use super::requests::intent;
use super::world::{World, cell_id};

impl World {
    pub fn advance_rollouts(&mut self) {
        for number in Vec::from_iter(self.top.state().fleet.rollouts.keys().copied()) {
            let state = self.top.state();
            if let Some(next) = next_move(state, &state.fleet.rollouts[&number], Timestamp(self.top.now)) {
                self.log.trace(|| format!("  top: rollout {number}: {next:?}"));
                _ = self.top.write(command(FleetChange::Rollout { number, change: RolloutChange::Advance }));
            }
        }
    }

    pub fn visit(&mut self, at: usize) {
        if self.has_days {
            let (query, cluster) =
                (visits::query(self.top.state(), cell_id(at)), &mut self.cells[at].cluster);
            if let Some(change) = present::holds(cluster.state(), &query, Timestamp(cluster.now)) {
                cluster.write(command(change)).expect("the cell has just decided it");
            }
            self.expire_trash(at);
        }
        let (id, cell) = (cell_id(at), &mut self.cells[at]);
        if cell.states.as_of.revision != cell.cluster.state().revision {
            cell.states = present::states(cell.cluster.state());
        }
        let states = cell.states.clone();
        if let Some(change) = visits::observation(self.top.state(), id, &states) {
            self.log.trace(|| format!("  top: observes cell{at}"));
            self.top.write(command(change)).expect("the top has the cell");
        }
        let state = self.top.state().clone();
        if visits::observation(&state, id, &states).is_some() {
            return;
        }
        for (rollout, _) in wanted::due(&state, id) {
            let states = (!self.has_old_rules).then_some(&states);
            let changes = match visits::next(&state, id, rollout, states, Timestamp(self.top.now)) {
                Next::Call(call) => self.ask(at, rollout, *call),
                Next::Record(change) => vec![*change],
                Next::Wait => continue,
            };
            for change in changes {
                if self.top.write(command(change.clone())).is_ok()
                    && let FleetChange::Rollout { change, .. } = change
                {
                    self.check_report(at, rollout, &change);
                }
            }
        }
    }

    fn ask(&mut self, at: usize, rollout: &Rollout, mut call: SiteCall) -> Vec<FleetChange> {
        let (id, job) = (cell_id(at), self.job(at, rollout));
        let mut reply = self.deliver(at, &call, &job);
        if reply.is_none() {
            call.order =
                Some(visits::order(self.top.state(), id, rollout, false).expect("the file was checked"));
            if self.rng.percent(self.loss_percent) {
                self.cells[at].delayed = Some((call, job));
                return Vec::new();
            }
            reply = self.deliver(at, &call, &job);
        }
        if self.rng.percent(self.loss_percent) {
            self.log.count(Count::LostReplies);
            return Vec::new();
        }
        reply.map(|reply| visits::changes(id, rollout, &call, reply, None)).unwrap_or_default()
    }

    /// The cell's response. `job` is only for the oracle.
    pub fn deliver(&mut self, at: usize, call: &SiteCall, job: &Job) -> Option<SiteReply> {
        let cluster = &self.cells[at].cluster;
        let decided = match self.has_old_rules {
            true => old_rules::decide(cluster, call),
            false => decision::decide(cluster.state(), &intent(), call),
        };
        let changes = match decided.expect("the cell has the project") {
            Decision::Reply(reply) => return Some(reply),
            Decision::NeedsOrder => return None,
            Decision::Write(changes) => changes,
            Decision::Report => Vec::new(),
        };
        for change in &changes {
            self.cells[at]
                .cluster
                .write(site_command(SITE, change.clone()))
                .expect("the cell has just decided it");
            match change {
                SiteChange::Hold { .. } => {}
                SiteChange::Cancel => self.cells[at].history.abort(),
                _ => self.check_taken(at, job),
            }
        }
        let cluster = &self.cells[at].cluster;
        match self.has_old_rules {
            true => old_rules::report(cluster, changes == [SiteChange::Cancel]),
            false => decision::report(cluster.state(), project::DEFAULT, call),
        }
    }
}
