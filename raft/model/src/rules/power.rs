//! The decisions about a power failure. They keep three rules:
//!
//! 1. Once mains is stable, every VM that ran runs again without a person.
//! 2. No VM starts on a low battery, or while a UPS is about to switch its outlets off.
//! 3. No host is powered off for its UPS, unless the UPS will switch it on again or its battery is failing.
//!
//! A host that stays on always returns, because it either keeps its power or boots with the mains. In doubt, it therefore stays on.
//! `sched/tests/sched/power` checks the rules with a model of a site.

mod host;
mod status;
mod tracker;

pub use self::host::{Action, CycleResult, Host, Input, Setup};
pub use self::status::{CycleCommand, Status, has_pending_cycle, holds_starts, ups_of};
pub use self::tracker::{LOST_IS_OVER_MS, Reading, Supply};
