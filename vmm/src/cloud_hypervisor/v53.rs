//! Everything that guests on Cloud Hypervisor before v55.0 need. 0.7.0 has started such guests, and a host with a kernel before
//! Linux 6.8 still does.
//!
//! To end their support, delete this module with its calls, and the readers of `RunSpec::needs_v53_workarounds`. The shim has
//! two of those: the option that keeps a VMM after its guest's power-off, and the pace at the end of a long console input.

mod interfaces;
mod reminder;
mod version;

pub(super) use self::interfaces::{Repair, Replacements};
pub(super) use self::reminder::{Reminders, is_reminder};
pub(super) use self::version::ask_for_version;
