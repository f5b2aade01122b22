//! Finds the detached volume that a request names, and checks that it can be saved.

use holm_api::Code;
use holm_model::backup::VOLUME_PREFIX;
use holm_model::backups::volumes::{vm_with, was_used};
use holm_model::names::qualified_name;
use holm_model::version::Feature;
use holm_model::volume::Volume;
use holm_model::{State, VmId};

use crate::{Failure, Project, Result, require_feature};

/// The detached volume that `word` names. None if it is meant for a VM, which goes first without [`VOLUME_PREFIX`].
pub fn find_detached<'a>(state: &'a State, project: &Project, word: &str) -> Option<Result<&'a Volume>> {
    let id = match word.strip_prefix(VOLUME_PREFIX) {
        Some(name) => crate::volumes::find(state, project, name),
        None if project.find_vm(state, word).is_ok() => return None,
        None => Ok(crate::volumes::find(state, project, word).ok()?),
    };
    Some(id.and_then(|id| {
        let volume = &state.volumes[&id];
        let Some(vm) = vm_with(state, volume) else { return Ok(volume) };
        let vm = qualified_name(&vm.project, &vm.name);
        Err(Failure::new(Code::WrongState, format!("volume `{}` is attached to VM `{vm}`", volume.name))
            .hint(format!("name the VM `{vm}` instead")))
    }))
}

pub(super) fn item_to_save(state: &State, volume: &Volume) -> Result<VmId> {
    let Volume { name, project, .. } = volume;
    let refuse = |why: &str, hint: String| {
        Err(Failure::new(Code::WrongState, format!("volume `{name}` {why}")).hint(hint))
    };
    if !volume.is_local() {
        return refuse("is shared, so Holm does not read it", "back it up on its storage".to_owned());
    }
    if volume.no_backup {
        let hint = format!("to include it, run `holm volume set {name} --backup on --project {project}`");
        return refuse("is left out of backups", hint);
    }
    if !was_used(volume) || volume.is_lost() {
        return refuse(
            "has no data to save",
            format!("check it with `holm volume show {name} --project {project}`"),
        );
    }
    require_feature(state, Feature::DetachedBackups, "the backup of a detached volume")?;
    Ok(VmId(volume.id.0))
}
