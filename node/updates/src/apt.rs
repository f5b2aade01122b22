//! The host's packages, through apt and dpkg.

mod addition;
mod cache;
mod install;
mod plan;
mod simulation;
mod space;
mod state;

pub use self::addition::add_once;
pub use self::cache::discard;
pub use self::install::{install, renew_initramfs};
pub use self::plan::{Plan, Request, Versions, prepare};
pub use self::simulation::Change;
pub use self::state::{
    Link, changed_at, check_complete, check_supported, doubt, inputs, is_busy, lists_as_of, pending, refresh,
};
