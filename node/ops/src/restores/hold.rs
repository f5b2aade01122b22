//! Finds the reasons for which a restored VM must stay off.

use holm_api::settings::Setting;
use holm_api::{BeginRestore, CreateVm};
use holm_model::version::Feature;
use holm_model::vm::{Hold, MissingPart, Vm};
use holm_model::{ImageId, State, VmId, holds};

use super::fit::Fitted;
use super::request::Request;
use super::warnings::lacking_image;
use crate::Result;
use crate::vms::restore::to_request;
use crate::vms::unsafe_starts::refuse_hold;

pub fn of_new_vm(state: &State, request: &Request, project: &str, id: VmId, fitted: &Fitted) -> Hold {
    let CreateVm { networks, no_seed, .. } = &request.record.vm;
    let earlier = request.record.hold.as_deref().cloned().unwrap_or_default();
    let unfiltered =
        earlier.unfiltered_networks.iter().filter_map(|name| state.find_usable_network(project, name));
    let missing = fitted.conflicts.iter().filter_map(|conflict| {
        let name = conflict.value.clone();
        match conflict.setting {
            Setting::Network => {
                let saved = networks.iter().flatten().find(|port| port.network == name)?;
                let is_filtered = saved.security_groups.as_ref().is_some_and(|groups| !groups.is_empty())
                    || earlier.unfiltered_networks.contains(&name);
                Some(MissingPart::Network { name, is_filtered })
            }
            Setting::Group => Some(MissingPart::ServerGroup),
            // A copy leaves a shared volume to its original.
            Setting::Volume if fitted.is_copy && state.find_volume(project, &name).is_some() => None,
            Setting::Volume => Some(MissingPart::Volume(name)),
            _ => None,
        }
    });
    Hold {
        missing: missing
            .chain(earlier.missing.iter().cloned())
            .chain(unfiltered.map(|it| MissingPart::SecurityGroup(it.id)))
            .collect(),
        originals: if *no_seed { originals(state, request, id) } else { Vec::new() },
    }
}

/// `is_own` tells whether the backup is of `vm` or of a VM that it continues.
pub fn in_place(state: &State, request: &Request, vm: &Vm, awaited: &BeginRestore, is_own: bool) -> Hold {
    let saved = to_request(awaited).volumes;
    let filled: Vec<_> =
        saved.iter().filter_map(|one| Some(state.volume_for_restore(vm, one, &saved)?.id)).collect();
    let volumes = state.local_volumes_of(vm).map(|(volume, _)| volume);
    let empty = volumes.filter(|it| it.file.lacks_data && !it.no_backup && !filled.contains(&it.id));
    let originals = match vm.spec.has_no_seed && request.restores_root() {
        true if is_own => saved_originals(request),
        true => originals(state, request, vm.id),
        false => Vec::new(),
    };
    Hold { missing: empty.map(|it| MissingPart::VolumeData(it.id)).collect(), originals }
}

fn originals(state: &State, request: &Request, id: VmId) -> Vec<VmId> {
    holds::originals_of(state, id, VmId(request.record.id), &saved_originals(request))
}

fn saved_originals(request: &Request) -> Vec<VmId> {
    request.record.hold.iter().flat_map(|it| &it.originals).copied().map(VmId).collect()
}

/// The hold for the record of the restore of a VM with these `images`. A cluster that cannot store one needs `off`.
pub fn storable(
    state: &State,
    request: &Request,
    (project, id): (&str, VmId),
    images: &[ImageId],
    mut hold: Hold,
) -> Result<Hold> {
    let starts = request.record.was_on && !request.options.off && !request.options.salvage;
    hold.missing
        .extend(lacking_image(state, request, images).filter(|_| starts).map(|it| MissingPart::Image(it.id)));
    if !request.options.off {
        refuse_hold(state, project, id, &hold, starts)?;
    }
    Ok(if state.supports(Feature::IncompleteVms) { hold } else { Hold::default() })
}
