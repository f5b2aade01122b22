//! `holm flavor set`

use holm_api::{Flavor, PatchFlavor};
use hyper::Method;

use crate::args::flavor::Set;
use crate::args::value::once;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;

pub async fn run(cx: &Context, typed: Set) -> Result<(), Error> {
    let (target, look) =
        (path::of("flavors", &typed.flavor, "")?, format!("holm flavor show {}", typed.flavor));
    let body = PatchFlavor { extra_specs: once(typed.extra_specs)? };
    let flavor: Flavor = cx.client.write(Method::PATCH, &target, &body, &look).await?;
    cx.output.done(&flavor, &format!("flavor {} changed. Existing VMs keep their extra specs", flavor.name))
}
