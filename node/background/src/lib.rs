//! The work that continues without a request. Each task reads the cluster state, so another node or a new process can take over.

pub mod adopted;
pub mod adoptions;
pub mod alerts;
pub mod audit_copies;
pub mod audit_export;
pub mod backups;
pub mod downloads;
pub mod event_log;
pub mod host_updates;
pub mod leader;
pub mod own_faults;
pub mod readiness;
pub mod release_parts;
pub mod rollouts;
pub mod sites;
mod top_contact;
pub mod upgrade;
pub mod workflows;
