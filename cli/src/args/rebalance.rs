//! The arguments of `holm cluster rebalance`.

use clap::Args;

use super::value::{decimal, milliseconds};

#[derive(Debug, Args)]
pub struct Rebalance {
    /// Make the moves, and wait until they have finished.
    #[arg(long)]
    pub apply: bool,
    /// The maximum number of moves.
    #[arg(long, value_name = "N", default_value_t = 10)]
    #[arg(value_parser = super::value::between(1, 100_u32))]
    pub max_moves: u32,
    /// Move VMs only if all moves together gain at least this many percentage points. A move that stops a guest
    /// must gain that much by itself.
    #[arg(long, value_name = "POINTS", default_value = "1", value_parser = decimal)]
    pub min_gain: f64,
    /// Also migrate pinned VMs. No guest is then stopped for its move.
    #[arg(long)]
    pub migrate: bool,
    /// The longest pause of a guest in a live migration [default: 2s].
    #[arg(long, value_name = "DURATION", value_parser = milliseconds, requires = "apply")]
    pub max_pause: Option<u64>,
    /// Queue the migrations, and return without waiting for them.
    #[arg(long, requires = "apply")]
    pub no_wait: bool,
}
