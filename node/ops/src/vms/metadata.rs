//! The names, tags, descriptions and protection of VMs, and the search for VMs by tag or address.

use std::net::Ipv4Addr;

use holm_api::vm::RenameVm;
use holm_api::{Code, CreateVm, PatchVm, VmListQuery};
use holm_model::command::{self, MetadataChange};
use holm_model::port::Mac;
use holm_model::reply::Outcome;
use holm_model::vm::{DiskLoss, Vm, VmMetadata, check_tag};
use holm_model::{Command, names};
use holm_node_base::app::Shared;

use super::change;
use crate::admission::Admitted;
use crate::{Failure, Intent, Result, checked_name};

/// Renames a VM. Its guest keeps its instance id, so cloud-init does not set it up again.
pub async fn rename(app: &Shared, intent: &Intent, name: &str, body: &RenameVm) -> Result<Admitted> {
    checked_name(&body.name)?;
    let expected = intent.expected;
    let command = |vm| Command::RenameVm(command::RenameVm { vm, name: body.name.clone(), expected });
    let mut admitted = change(app, intent, name, &command).await?;
    let warning =
        changed_vm(&admitted).and_then(|vm| names::odd_host_name(&admitted.accepted.published.state, vm));
    admitted.warnings.extend(warning);
    Ok(admitted)
}

/// The VM as a write has left it.
pub fn changed_vm(admitted: &Admitted) -> Option<&Vm> {
    let Outcome::Vm(id) = &admitted.accepted.done.outcome else { return None };
    admitted.accepted.published.state.vms.get(id)
}

pub fn of_new_vm(body: &CreateVm) -> VmMetadata {
    let tags = body.tags.iter().cloned().collect();
    VmMetadata {
        description: body.description.clone(),
        tags,
        protected: body.protected,
        pairs: body.metadata.clone(),
    }
}

/// The part of `body` that concerns the metadata. None if there is no such part, so that the cluster keeps its version.
pub fn to_change(body: &PatchVm) -> Option<Box<MetadataChange>> {
    let set = |tags: &Vec<String>| tags.iter().cloned().collect();
    let change = MetadataChange {
        description: body.description.clone(),
        tags: body.tags.as_ref().map(set),
        add_tags: set(&body.add_tags),
        remove_tags: set(&body.remove_tags),
        protected: body.protected,
        pairs: body.metadata.clone(),
    };
    (change != MetadataChange::default()).then(|| Box::new(change))
}

/// Refuses a change of the metadata that apply would refuse.
pub fn check_change(vm: &Vm, body: &PatchVm) -> Result<()> {
    to_change(body).map(|change| holm_model::changed_metadata(&vm.metadata, &change)).transpose()?;
    Ok(())
}

/// A warning if the VM is protected, but its owner has also allowed Holm to recreate its disk.
pub fn protection_warning(vm: &Vm) -> Option<String> {
    let loses_disk = vm.spec.size.disk_gib > 0
        && vm.spec.policies.disk_loss == DiskLoss::Recreate
        && !vm.spec.policies.is_replicated;
    (vm.metadata.protected && loses_disk).then(|| {
        format!(
            "VM `{}` is protected, but its disk loss is `recreate`. It still loses its root disk if its node fails",
            vm.name
        )
    })
}

/// The tags and the address that the VMs of a list must have.
#[derive(Clone, Copy)]
pub struct Filter<'a> {
    tags: &'a [String],
    address: Option<Address>,
}

#[derive(Clone, Copy)]
enum Address {
    Ip(Ipv4Addr),
    Mac(Mac),
}

impl<'a> Filter<'a> {
    /// # Errors
    /// `invalid_query`, if no VM could have the tag or the address.
    pub fn of(query: &'a VmListQuery) -> Result<Self> {
        for tag in &query.tag {
            check_tag("tag", tag).map_err(|reason| Failure { code: Code::InvalidQuery, ..reason.into() })?;
        }
        Ok(Self { tags: &query.tag, address: query.address.as_deref().map(parse_address).transpose()? })
    }

    /// Whether a VM with this metadata and these interfaces passes.
    pub fn accepts(&self, metadata: &VmMetadata, ports: impl Fn() -> Vec<(Mac, Option<Ipv4Addr>)>) -> bool {
        let has_address = |address| {
            ports().into_iter().any(|(mac, ip)| match address {
                Address::Ip(wanted) => ip == Some(wanted),
                Address::Mac(wanted) => mac == wanted,
            })
        };
        self.tags.iter().all(|tag| metadata.tags.contains(tag)) && self.address.is_none_or(has_address)
    }
}

fn parse_address(text: &str) -> Result<Address> {
    let text = text.trim();
    let address = text.parse().map(Address::Ip).or_else(|_| text.parse().map(Address::Mac));
    address.map_err(|_| {
        Failure::invalid_query("address", format!("must be an IPv4 address or a MAC address, not {text:?}"))
            .hint("for example, use 10.0.0.5 or 52:54:00:12:34:56")
    })
}
