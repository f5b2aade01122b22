//! Decides who may download the file of an image.

use holm_model::access::AccessRole;
use holm_model::image::{FROM_VM, Image};

use crate::audit::notes;
use crate::ops::{Caller, Result};

/// Checks the caller's role, and adds the download to the audit log. Nodes and cells fetch images for their VMs without either.
pub fn admit(caller: &Caller, image: &Image) -> Result<()> {
    if caller.is_node() || caller.cell().is_some() {
        return Ok(());
    }
    if image.properties.get(FROM_VM).is_some_and(|value| value != "false") {
        caller.require(
            AccessRole::Operator,
            &format!("image `{}` contains the disk of a VM, so downloading it", image.name),
        )?;
    }
    notes::download(holm_model::Kind::Image, &image.name);
    Ok(())
}
