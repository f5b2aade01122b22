//! Everything that a node needs to carry a download out. Later releases read it too, so fields are only added, with defaults.
//!
//! Only administrators choose addresses, because a node can reach servers that the caller cannot.

use std::collections::BTreeMap;

use holm_api::image_download::StartImageDownload;
use holm_api::{Code, CreateVm, catalog};
use holm_model::access::AccessRole;
use holm_model::image::Image;
use holm_model::{ImageId, State};
use holm_store::download::{Expected, is_address};
use serde::{Deserialize, Serialize};

use crate::{Caller, Failure, Intent, Project, Result, checked_name};

const ADDRESS_MAX: usize = 4096;
const MIRROR_VARIABLE: &str = "HOLM_IMAGE_MIRROR";

/// Addresses and the VM can contain secrets, so this type has no `Debug`.
#[derive(Clone, Serialize, Deserialize)]
pub struct Order {
    pub name: String,
    /// As the caller gave it.
    pub source: String,
    /// It includes the mirror of the node that got the request, so a successor uses the same server.
    pub address: String,
    pub checksum: Option<String>,
    /// The address of the published checksums, which count if there is no `checksum`.
    pub checksum_file: Option<String>,
    pub properties: BTreeMap<String, String>,
    pub vm: Option<Box<CreateVm>>,
    /// Whether the caller only wants a VM with the catalogue's image, however that was imported.
    accepts_present: bool,
    caller: String,
    role: AccessRole,
    only_project: Option<String>,
}

impl Order {
    /// Validates the source and the name, and checks that the caller may use that source.
    pub fn new(caller: &Caller, body: &StartImageDownload) -> Result<Self> {
        let checksum = body.checksum.as_ref().map(|hex| hex.trim().to_ascii_lowercase());
        if checksum.as_ref().is_some_and(|hex| Expected::new(hex).is_none()) {
            return Err(Failure::invalid("checksum", "must have 64 or 128 hexadecimal digits"));
        }
        let (name, address, checksum_file) = locate(caller, body)?;
        checked_name(&name)?;
        let published = catalog::find(&body.source).map(|_| catalog::public_property());
        Ok(Self {
            name,
            source: body.source.clone(),
            address,
            accepts_present: body.vm.is_some() && body.name.is_none() && checksum.is_none(),
            checksum,
            checksum_file,
            properties: published.into_iter().collect(),
            vm: body.vm.clone(),
            caller: caller.name.clone(),
            role: caller.role,
            only_project: caller.project.clone(),
        })
    }

    /// A new write with the rights of the caller.
    pub fn intent(&self, project: &str) -> Result<Intent> {
        let caller = Caller::new(self.caller.clone(), self.role, self.only_project.clone());
        let project = Project::new(&caller, Some(project.to_owned()))?;
        Ok(Intent::new(caller, project, &[]))
    }

    /// An image from elsewhere that makes the download unnecessary.
    pub fn present<'a>(&self, state: &'a State, project: &str) -> Option<&'a Image> {
        state
            .find_usable_image(project, &self.name)
            .filter(|image| self.accepts_present && state.holds_image(image))
    }

    /// The request for the VM, once the image has this id.
    pub fn vm_from(&self, image: ImageId) -> Option<CreateVm> {
        let mut vm = self.vm.as_deref()?.clone();
        *vm.iso.as_mut().unwrap_or(&mut vm.image) = image.to_string();
        Some(vm)
    }
}

/// The name of the new image, its address, and the address of its published checksums.
fn locate(caller: &Caller, body: &StartImageDownload) -> Result<(String, String, Option<String>)> {
    if let Some(listed) = catalog::find(&body.source) {
        let mirrors = std::env::var(MIRROR_VARIABLE).unwrap_or_default();
        let listed = listed.on_mirror(mirrors.split(',')).map_err(|unknown| {
            let detail = format!("{MIRROR_VARIABLE} of this node names the unknown distribution `{unknown}`");
            Failure::new(Code::WrongState, detail).hint("correct the variable, and restart holmd")
        })?;
        let [file, sums] =
            [&listed.path, &listed.checksum_path].map(|path| format!("{}/{path}", listed.base_url));
        return Ok((body.name.clone().unwrap_or(listed.image_name), file, Some(sums)));
    }
    if !is_address(&body.source)
        || body.source.len() > ADDRESS_MAX
        || body.source.contains(char::is_whitespace)
    {
        let message = format!(
            "must be a name from the catalogue, or an http or https address without spaces, of at most {ADDRESS_MAX} bytes"
        );
        return Err(Failure::invalid("source", message).hint("`holm image catalog` lists the names"));
    }
    caller.require(AccessRole::Administrator, "a download from an address")?;
    let name = body.name.clone().ok_or_else(|| Failure::missing("name", "is required with an address"))?;
    Ok((name, body.source.clone(), None))
}
