//! The log as an append-only file in segments: entries, votes and markers in the order in which they were written, and
//! one disk sync for all waiting commands.

mod frame;
mod locations;
mod log;
mod open;
mod scan;
mod stored;
#[cfg(test)]
mod tests;

pub(super) use log::Segments;
pub(super) use open::is_segment;
pub(crate) use stored::entries;
