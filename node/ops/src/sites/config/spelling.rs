//! Makes the values in a file comparable with those of the cluster.

use holm_api::{CreateFlavor, CreateServerGroup};
use holm_model::State;
use holm_site_file::{Config, ConfigKind};

use super::values::typed;
use super::{policies, repositories, targets, usb_devices};
use crate::Result;

/// Spells the values as `config::records` does. Omitted secrets of an existing record get their present values.
pub fn canonical(state: &State, project: &str, it: &mut Config) -> Result<()> {
    match it.kind {
        ConfigKind::Flavor => typed::<CreateFlavor>(it).map(drop),
        ConfigKind::ServerGroup => typed::<CreateServerGroup>(it).map(drop),
        ConfigKind::Policy | ConfigKind::Scheduler | ConfigKind::AlertPolicy => {
            policies::canonical(state, project, it)
        }
        ConfigKind::UsbDevice => usb_devices::canonical(state, project, it),
        ConfigKind::AlertTarget => targets::canonical(state, it),
        ConfigKind::Repository => repositories::canonical(state, it),
    }
}
