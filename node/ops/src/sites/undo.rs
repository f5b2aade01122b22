//! A cell's side of an undo: the journal of a rollout, and the plan that reverses it. Only `assessment` has I/O.

mod assessment;
pub(super) mod journal;
mod order;
mod present;

pub use holm_site_file::reverse::StepResult;

pub use self::assessment::{assess, migration, plan, restore_command};
pub use self::journal::{after_step, before_step, taken_from};
pub use self::order::{order, overtaken};
pub use self::present::{awaited, reversal};
pub use super::order::UndoOrder;
