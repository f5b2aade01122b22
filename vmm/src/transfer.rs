//! Copies the files of a VM to another node over one [`Link`](crate::link::Link), while the VM runs or is stopped.
//!
//! ```text
//! Sender::open ─► round ─► round … ─► finish            receive
//!      │            │                   │
//!      │            │                   └─ the last changes ─► sync ─► the disks are complete and can start
//!      │            └─ all data that the destination lacks ─► sync
//!      └─ the list of files ─► check the space ─► begin the epoch with incomplete disks
//! ```
//!
//! The destination verifies the BLAKE3 hash of every message before it acts on it. Neither node records how far a transfer
//! has come. To resume, the destination reads its files from storage and reports their hashes, so a power cut cannot make
//! it claim data that it has lost.
//!
//! Each side has one blocking thread for its files and one task for the link, with short queues between them.

mod arrival;
mod channel;
mod connection;
mod departure;
mod error;
mod estimate;
mod item;
mod message;
mod output;
mod pieces;
mod receiver;
mod record;
mod rounds;
mod sender;
mod writer;

pub use self::departure::Departure;
pub use self::error::Error;
pub use self::receiver::receive;
pub use self::sender::{Round, Sender};
pub use self::writer::headroom_bytes;
