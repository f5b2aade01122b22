//! The host names of guests, and how VMs are found by them. Most are the name of their VM, so only the others have an index.

use imbl::OrdSet;

use crate::records::vm::Vm;
use crate::state::replicated::State;
use crate::values::id::VmId;
use crate::values::shared::Scoped;

/// Longest host name that Linux accepts, and longest part of one between dots (RFC 1035).
const HOST_NAME_MAX: usize = 64;
const LABEL_MAX: usize = 63;

/// The host name that a guest gets from its VM's name: small letters, digits and hyphens, in parts between dots that
/// neither begin nor end with a hyphen (RFC 1123). Two VMs' names may give the same host name.
pub fn host_name(vm: &str) -> String {
    let allowed = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' };
    let label = |part: &str| {
        let part: String = part.chars().map(allowed).take(LABEL_MAX).collect();
        part.trim_matches('-').to_owned()
    };
    let mut host = String::new();
    for part in vm.split('.').map(label).filter(|part| !part.is_empty()) {
        let dot = usize::from(!host.is_empty());
        if host.len() + dot + part.len() > HOST_NAME_MAX {
            break;
        }
        host.extend((dot > 0).then_some('.'));
        host.push_str(&part);
    }
    if host.is_empty() { "vm".to_owned() } else { host }
}

/// The entry of `vm` in [`State::odd_host_names`], if it has one.
pub(crate) fn entry(vm: &Vm) -> Option<(Scoped, VmId)> {
    let host = host_name(&vm.name);
    (host != vm.name).then(|| (Scoped::of(&vm.project, &host), vm.id))
}

impl State {
    /// The VMs of `project` whose guests have the host name `host`.
    pub(crate) fn vms_with_host_name(&self, project: &str, host: &str) -> impl Iterator<Item = &Vm> {
        let host = Scoped::of(project, host);
        let same = self.vm_names.get(&host);
        let odd = self
            .odd_host_names
            .range((host.clone(), VmId::default())..)
            .take_while(move |(of, _)| *of == host);
        same.into_iter().chain(odd.map(|(_, id)| id)).filter_map(|id| self.vms.get(id))
    }

    /// [`State::odd_host_names`], made from the records.
    pub(crate) fn index_host_names(&self) -> OrdSet<(Scoped, VmId)> {
        self.vms.values().filter_map(entry).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_guest_gets_a_host_name_whatever_its_vm_is_called() {
        let cases = [
            ("web", "web"),
            ("Web_1", "web-1"),
            ("drucker-", "drucker"),
            ("a..b", "a.b"),
            ("web.", "web"),
            ("a-.-b_", "a.b"),
            ("web.shop", "web.shop"),
            ("_._", "vm"),
        ];
        for (vm, host) in cases {
            assert_eq!(host_name(vm), host, "{vm}");
        }
    }
}
