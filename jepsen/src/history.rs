//! The recorded history: every operation with its beginning, its end and its outcome, on one monotonic clock; and the
//! journal, a JSONL file that is written as things happen.

pub mod backup_faults;
pub mod defaults;
pub mod disks;
pub mod journal;
pub mod operation;
pub mod partial;
pub mod recorder;
pub mod small_site;
pub mod stored;
pub mod witness;

pub use journal::Journal;
pub use operation::{Fault, FaultKind, Operation, Outcome};
pub use recorder::Recorder;
