//! The parts that all resources share: the layer around every request, routes and their rights, parsing and
//! rendering. This module imports no resource.

pub mod answer;
pub mod audit_entry;
pub mod browser;
pub mod caller;
pub mod cross_site;
pub mod description;
pub mod edge;
pub mod extract;
pub mod framing;
pub mod gate;
mod grant_choice;
mod headers;
pub mod openstack;
pub mod page;
pub mod problem;
pub mod proxy;
mod query;
pub mod range;
mod relayed_problem;
pub mod rights;
pub mod route;
pub mod session;
pub mod traffic;
pub mod upgrade;
pub mod wait;
pub mod websocket;

pub use self::answer::Answer;
pub use self::extract::{Change, LargeChange, Named, NamedPair, NoBody};
pub use self::headers::{GoalHeader, MatchHeader, ProjectHeader, WriteHeaders};
pub use self::page::{Keys, Page, checked_limit};
pub use self::query::{Query, Repeated};
pub use self::route::Route;
pub use self::traffic::Traffic;
