//! A top and its cells, simulated: real state machines, the product's own choice of cells, tasks and news, and between them a
//! network that loses, delays and repeats every message. Leaders of the top come and go, users create and delete on both sides, and
//! now and then the top is restored from an old backup.
//!
//! Checked after every event: no VM has ever run in two cells, and the quota is kept, with VMs that are created on
//! site of cells that are cut off. At the end, when all links are whole: every acknowledged request is
//! one VM in one cell, or an error with its reason and nothing in any cell; what was deleted is nowhere; the top lists what the cells
//! have.

pub(crate) mod cell;
mod messages;
pub mod scale;
mod sim;

use std::fmt;

pub use sim::run;

/// The run to make.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    pub seed: u64,
    /// A bug to plant, to see that the checks find it.
    pub bug: Option<Bug>,
    pub trace: bool,
    /// The first cell is cut off for a whole day, and steps are longer.
    pub day: bool,
}

/// Bugs that a run can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Bug {
    /// A hand-over without an answer counts as refused.
    SilenceIsRefusal,
    /// A cell that is asked to take a VM back does not use up the key of its hand-over.
    KeyStaysUsable,
    /// A share of the quota that is taken back is free before the cell knows.
    LoanEndsAtOnce,
}

/// The end of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    pub violation: Option<String>,
    pub figures: Statistics,
    pub trace: String,
}

/// What happened in runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Statistics {
    pub requests: u64,
    pub built: u64,
    pub refused_by_cells: u64,
    pub deleted: u64,
    pub leaders: u64,
    pub restores: u64,
    pub lost_messages: u64,
}

impl Statistics {
    pub fn add(&mut self, other: &Self) {
        self.requests += other.requests;
        self.built += other.built;
        self.refused_by_cells += other.refused_by_cells;
        self.deleted += other.deleted;
        self.leaders += other.leaders;
        self.restores += other.restores;
        self.lost_messages += other.lost_messages;
    }
}

impl fmt::Display for Statistics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} requests, {} built, {} refused by a cell, {} deleted; {} leaders of the top, {} restores, {} messages lost",
            self.requests,
            self.built,
            self.refused_by_cells,
            self.deleted,
            self.leaders,
            self.restores,
            self.lost_messages
        )
    }
}
