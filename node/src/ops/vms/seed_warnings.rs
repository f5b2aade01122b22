//! Warns of keys, passwords and user data that will not reach a new guest, and of a seed that would change an existing system.

use holm_api::image::OVA_NO_SEED;
use holm_api::{CreateVm, password, user_data};
use holm_model::image::{FROM_VM, ImageKind};
use holm_model::vm::Vm;
use holm_model::{State, guests};

const ONLY_FOR_RESCUE: &str =
    "the VM has no seed, so its SSH keys and its password reach only a rescue system";
const CHANGES_SYSTEM: &str = "the image is an existing system. If it has cloud-init, it gets new SSH host keys, a new host name and \
     new network settings. To keep them, create the VM with --no-seed";

pub(super) fn of(state: &State, vm: &Vm, body: &CreateVm) -> Vec<String> {
    if vm.iso.is_some() {
        return Vec::new();
    }
    if vm.spec.has_no_seed {
        let has_login =
            !body.ssh_keys.is_empty() || !body.keypairs.is_empty() || body.password_hash.is_some();
        return Vec::from_iter(has_login.then(|| ONLY_FOR_RESCUE.to_owned()));
    }
    let is_set = |key| guests::is_set(&vm.spec.image_properties, key);
    let mut warnings = Vec::from_iter((is_set(OVA_NO_SEED) && !is_set(FROM_VM)).then_some(CHANGES_SYSTEM));
    if let Some(seed) = state.seeds.get(&vm.id)
        && let Some(hash) = &seed.password_hash
    {
        warnings.extend(seed.user_data.as_deref().and_then(user_data::password_obstacle));
        warnings.extend(password::warning(hash));
    }
    login_warning(state, vm).into_iter().chain(warnings.into_iter().map(str::to_owned)).collect()
}

/// A warning if the user may be unable to log in to the guest.
fn login_warning(state: &State, vm: &Vm) -> Option<String> {
    let image = state.images.get(&vm.spec.image)?;
    if let Some(seed) = state.seeds.get(&vm.id) {
        if image.kind == ImageKind::Kernel && (seed.user_data.is_some() || seed.password_hash.is_some()) {
            let (name, given) =
                (&image.name, if seed.user_data.is_some() { "user data" } else { "password" });
            return Some(format!(
                "image `{name}` is a kernel, so the {given} only works if it contains cloud-init"
            ));
        }
        let omits_default = seed.user_data.as_deref().is_some_and(user_data::omits_default_user);
        return omits_default.then(|| user_data::NO_DEFAULT_USER.to_owned());
    }
    if image.kind == ImageKind::Kernel {
        return None;
    }
    let fix = match state.version() {
        1 => "To use SSH keys, install this release on every node and run `holm cluster upgrade`",
        _ => "Run `holm keypair create NAME`, and create the VM with `--keypair NAME` or `--password`",
    };
    Some(format!("no SSH key was given, so you may not be able to log in to the guest. {fix}"))
}
