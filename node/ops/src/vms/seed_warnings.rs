//! Warns of keys, passwords and user data that will not reach a new guest, and of a seed that would change an existing system.

use holm_api::image::OVA_NO_SEED;
use holm_api::{CreateVm, password, user_data};
use holm_model::image::{FROM_VM, Image, ImageKind, OS_TYPE};
use holm_model::vm::Vm;
use holm_model::{State, guests};

use crate::{Failure, Result};

const ONLY_FOR_RESCUE: &str =
    "the VM has no seed, so its SSH keys and its password reach only a rescue system";
const CHANGES_SYSTEM: &str = "the image is an existing system. If it has cloud-init, it gets new SSH host keys, a new host name and \
     new network settings. To keep them, create the VM with --no-seed";

/// Refuses a console password that cannot reach the guest. Only a cell may know the image.
pub(super) fn check_password(body: &CreateVm, image: Option<&Image>) -> Result<()> {
    if body.password_hash.is_none() || body.no_seed || body.restore.is_some() {
        return Ok(());
    }
    let os = image.and_then(|image| image.properties.get(OS_TYPE));
    let why = if os.is_some_and(|os| os.eq_ignore_ascii_case("windows")) {
        "Windows cannot use the hash of a password".to_owned()
    } else if let Some(why) = body.user_data.as_deref().and_then(user_data::password_obstacle) {
        format!("{why}. Change the user data if you need it")
    } else if let Some(image) =
        image.filter(|image| image.kind == ImageKind::Kernel && body.user_data.is_none())
    {
        format!("image `{}` is a kernel, whose guest gets a seed only with user data", image.name)
    } else {
        return Ok(());
    };
    Err(Failure::invalid("password_hash", format!("would have no effect, because {why}"))
        .hint("omit the password"))
}

/// The warnings that follow from the request alone, so that a top can give them too. Only a cell may know the image.
pub(super) fn of_request(body: &CreateVm, image: Option<&Image>) -> Vec<String> {
    if body.no_seed {
        let has_login =
            !body.ssh_keys.is_empty() || !body.keypairs.is_empty() || body.password_hash.is_some();
        return Vec::from_iter(has_login.then(|| ONLY_FOR_RESCUE.to_owned()));
    }
    let is_set = |key| image.is_some_and(|image| guests::is_set(&image.properties, key));
    let mut warnings = Vec::from_iter((is_set(OVA_NO_SEED) && !is_set(FROM_VM)).then_some(CHANGES_SYSTEM));
    if let Some(hash) = &body.password_hash {
        warnings.extend(body.user_data.as_deref().and_then(user_data::password_doubt));
        warnings.extend(password::warning(hash.trim()));
    }
    let kernel = image.filter(|image| image.kind == ImageKind::Kernel);
    let reach = match (kernel.map(|image| &image.name), &body.user_data) {
        (Some(name), Some(_)) => {
            Some(format!("image `{name}` is a kernel, so the user data only works if it contains cloud-init"))
        }
        (None, Some(text)) => {
            user_data::omits_default_user(text).then(|| user_data::NO_DEFAULT_USER.to_owned())
        }
        (_, None) => None,
    };
    reach.into_iter().chain(warnings.into_iter().map(str::to_owned)).collect()
}

/// The warnings for a new VM of this cluster.
pub(super) fn of(state: &State, vm: &Vm, body: &CreateVm) -> Vec<String> {
    let Some(image) = state.images.get(&vm.spec.image).filter(|_| vm.iso.is_none()) else {
        return Vec::new();
    };
    let has_no_login = !body.no_seed && image.kind != ImageKind::Kernel && !state.seeds.contains_key(&vm.id);
    let fix = match state.version() {
        1 => "To use SSH keys, install this release on every node and run `holm cluster upgrade`",
        _ => "Run `holm keypair create NAME`, and create the VM with `--keypair NAME` or `--password`",
    };
    let no_login = has_no_login
        .then(|| format!("no SSH key was given, so you may not be able to log in to the guest. {fix}"));
    no_login.into_iter().chain(of_request(body, Some(image))).collect()
}
