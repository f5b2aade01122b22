//! Shared parts of all resources: the layer round all requests, reading requests, writing answers, and how state is
//! read and written. It knows no resource.

pub mod answer;
pub mod blocking;
pub mod caller;
pub mod cross_site;
pub mod edge;
pub mod extract;
pub mod framing;
pub mod gate;
pub mod names;
pub mod openapi;
pub mod page;
pub mod problem;
pub mod project;
pub mod proxy;
pub mod read;
pub mod record;
pub mod recovery;
pub mod rights;
pub mod session;
pub mod traffic;
pub mod upgrade;
pub mod write;

pub use self::answer::Answer;
pub use self::blocking::run_blocking;
pub use self::caller::Caller;
pub use self::extract::{Change, Named, NoBody, Query, Repeated};
pub use self::names::{node_name, node_ref, timestamp, vm_name};
pub use self::openapi::{MatchHeader, ProjectHeader, WriteHeaders};
pub use self::page::checked_limit;
pub use self::problem::{Failure, Result, checked_name};
pub use self::project::Project;
pub use self::read::{READ_TIMEOUT, Snapshot};
pub use self::record::{
    DeleteRequest, Keys, ListRequest, Listed, Record, ShowRequest, View, change, changed, created, find,
};
pub use self::traffic::Traffic;
pub use self::write::{Accepted, Basis, Intent, attempt, perform};
