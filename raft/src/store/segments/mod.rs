//! The log as an append-only file in segments: entries, votes and markers in the order in which they were written, and
//! one disk sync for all waiting commands.

mod frame;
mod locations;
mod log;
mod open;
mod scan;
#[cfg(feature = "simulation")]
mod stored;
#[cfg(test)]
mod tests;

pub(super) use log::Segments;
pub(super) use open::is_segment;
#[cfg(feature = "simulation")]
pub(super) use stored::entries;
