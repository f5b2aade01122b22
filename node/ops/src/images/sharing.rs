//! Refuses the use of another project's private image, and lets only administrators share one.

use holm_api::Code;
use holm_model::access::AccessRole;
use holm_model::image::{Image, SHARED};

use crate::{Caller, Failure, Result};

/// Checks that `project` can make a new VM, root disk or volume from the image.
pub fn check_offered(image: &Image, project: &str) -> Result<()> {
    if image.is_offered_to(project) { Ok(()) } else { Err(refusal(image, project)) }
}

pub fn refusal(image: &Image, project: &str) -> Failure {
    let Image { name, project: owner, .. } = image;
    Failure::new(Code::Forbidden, format!("image `{name}` is private to the project `{owner}`")).hint(format!(
        "import an image into the project `{project}`. If all projects may read this one's data, an administrator can run \
         `holm image set {name} --property {SHARED}=true --project {owner}`"
    ))
}

/// Checks the value that a request gives to [`SHARED`].
pub fn check_request(caller: &Caller, value: Option<&String>) -> Result<()> {
    match value.map(String::as_str) {
        Some("true") => caller.require(AccessRole::Administrator, "sharing an image with all projects"),
        None | Some("false") => Ok(()),
        Some(_) => Err(Failure::invalid("properties", format!("`{SHARED}` must be true or false"))),
    }
}
