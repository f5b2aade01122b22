//! The log, and the other reports from which an operator finds a fault.

pub mod error_chain;
pub mod host_logs;
pub mod log;
pub mod problems;
pub mod redact;
