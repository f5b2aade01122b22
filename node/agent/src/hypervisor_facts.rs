//! The capabilities and conditions that describe a node's Cloud Hypervisor and the guests that it can migrate.

use holm_api::check::SHMEM_HUGE_PAGES;
use holm_model::condition::{BOOT_HELPER_MISSING, KVM_MISSING};
use holm_model::hypervisor_versions;
use holm_model::hypervisors::is_top_without_vms;
use holm_model::limits::clip;
use holm_model::migration_facts::ADDRESS_BITS;
use holm_model::node::{HYPERVISOR_SHA256, HypervisorFacts, HypervisorKind};
use holm_model::{State, guests, image};
use holm_node_base::health::compares_hosts;
use holm_vmm::boot_helper::Grub;
use holm_vmm::cloud_hypervisor::{Binary, file_sha256};
use holm_vmm::host;
use holm_vmm::hypervisor::{Hypervisor, Selection};

/// Reads the program once for each version, because it has several megabytes.
#[derive(Default)]
pub struct HypervisorProbe {
    /// The program and its SHA-256.
    known: Option<(Binary, String)>,
}

impl HypervisorProbe {
    pub async fn capabilities(&mut self, driver: &dyn Hypervisor) -> Vec<(String, String)> {
        let Some(Selection { program, obstacle }) = driver.selection().await else { return Vec::new() };
        if self.known.as_ref().is_none_or(|(known, _)| *known != program) {
            let path = program.path.clone();
            let sha256 = holm_vmm::task::spawn_blocking(move || file_sha256(&path)).await;
            self.known = sha256.ok().and_then(Result::ok).map(|sha256| (program, sha256));
        }
        let found = [
            (ADDRESS_BITS, Some(host::guest_address_bits().to_string())),
            (SHMEM_HUGE_PAGES, shmem_huge_pages().filter(|_| holm_vmm::option_rom::IS_SUPPORTED)),
            (HYPERVISOR_SHA256, self.known.as_ref().map(|(_, sha256)| sha256.clone())),
            (hypervisor_versions::OBSTACLE, obstacle.as_deref().map(clip)),
        ];
        found.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
    }
}

/// The memory of a VM with a screen is shared, and has its own setting for huge pages. The selected value is in brackets.
fn shmem_huge_pages() -> Option<String> {
    let values = std::fs::read_to_string("/sys/kernel/mm/transparent_hugepage/shmem_enabled").ok()?;
    values.split(['[', ']']).nth(1).map(str::to_owned)
}

/// The condition of a node that cannot run the kinds of guests that its cluster has.
pub fn condition(
    state: &State,
    facts: &HypervisorFacts,
    expects_real_guests: bool,
) -> Option<(&'static str, String)> {
    match facts.kind {
        HypervisorKind::CloudHypervisor if needs_boot_helper(state) && facts.reason.is_empty() => {
            Grub::find().err().map(|missing| (BOOT_HELPER_MISSING, missing.to_owned()))
        }
        HypervisorKind::Simulated if expects_real_guests => {
            let message = format!(
                "the VMs of this node are simulated and run no guests: {}. Then restart holmd. To simulate on purpose, set \
                 `hypervisor.kind` to `simulated` in holmd.toml",
                facts.reason
            );
            Some((KVM_MISSING, message))
        }
        HypervisorKind::CloudHypervisor | HypervisorKind::Simulated => None,
    }
}

/// Whether the conditions about the hypervisor are the same in both states. Placement depends on them, so a change is reported at once.
pub fn has_same_inputs(before: &State, now: &State) -> bool {
    is_top_without_vms(before) == is_top_without_vms(now)
        && compares_hosts(before) == compares_hosts(now)
        && (before.images.ptr_eq(&now.images) || needs_boot_helper(before) == needs_boot_helper(now))
}

fn needs_boot_helper(state: &State) -> bool {
    state.images.values().any(|image| guests::is_set(&image.properties, image::BOOT_HELPER))
}
