//! A better balance: which VMs to move where, and what each move gains.
//!
//! Balance is how evenly hosts are used: per class the variance, over the hosts that take VMs, of the share of
//! capacity that is claimed; weighted by the multipliers of the weighers Ram, Cpu and Disk. With a negative multiplier
//! the policy packs, and wants unevenness. The imbalance is the square root of that, in millionths of the capacity.
//! Shares are compared, not the free amounts that Nova weighs: free amounts cannot be even on hosts of different sizes.
//!
//! A running host that takes no VMs cannot be filled, so only its excess over the mean of the others counts.
//!
//! Greedy: the move that gains most, then the next on the picture it leaves; each VM once. Every move gains something,
//! so a plan ends, and no later plan undoes it. The threshold applies to the whole plan, because each of many small VMs
//! gains little. Only a move that stops a guest must reach it alone.
//! VMs that are on their way by an earlier plan count where they go.

mod balance;
mod due;
mod plan;

pub use self::balance::under_way;
pub use self::due::due;
pub use self::plan::{Bounds, Move, Plan, Scope, UnmovableVm, rebalance};
