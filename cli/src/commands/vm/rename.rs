//! `holm vm rename`

use holm_api::Vm;
use holm_api::vm::{RenameVm, split_cell};
use hyper::Method;

use crate::args::vm_metadata::Rename;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;

pub async fn run(cx: &Context, typed: &Rename) -> Result<(), Error> {
    let before: Vm = cx.client.get(&path::of("vms", &typed.vm, "")?).await?;
    // A request that is repeated after a lost response would no longer find the old name.
    let target = path::of("vms", &before.id.to_string(), "/rename")?;
    let name = typed.name.strip_prefix(&format!("{}/", before.project)).unwrap_or(&typed.name);
    let name = match split_cell(name) {
        (name, cell) if cell.is_none() || cell == before.cell.as_deref().or(split_cell(&typed.vm).1) => {
            name.to_owned()
        }
        _ => {
            return Err(Error::usage(
                "a rename cannot change the cell of a VM",
                "use `holm vm move` for that",
            ));
        }
    };
    let look = format!("holm vm show {}", before.id);
    let vm: Vm = cx.client.write(Method::POST, &target, &RenameVm { name }, &look).await?;
    output::warn(&vm.warnings);
    let (old, new) = (before.full_name(), vm.full_name());
    if old == new {
        return cx.output.done(&vm, &format!("VM {old} already has this name"));
    }
    let sentence = format!(
        "VM {old} is now named {new}. Its guest gets the new host name at its next start, and its earlier backups stay \
         under the name {}",
        before.name
    );
    cx.output.done(&vm, &sentence)
}
