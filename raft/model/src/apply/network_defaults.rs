//! Gives existing `nat` networks isolation and encryption where that cuts no guest. The others become problems.

use crate::apply::context::{Cx, invalid, wrong_state};
use crate::records::access::AccessMode;
use crate::records::allowance::Allowance;
use crate::records::network::{Network, NetworkKind, NetworkSettings};
use crate::records::vm::{VmStatus, WantPower};
use crate::rules::firewall;
use crate::state::replicated::State;
use crate::values::reply::{Kind, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    /// Brings the networks of an earlier cluster version to the present defaults.
    pub(super) fn secure_existing_networks(&mut self) {
        self.change_nat_networks(|state, network, settings| {
            settings.is_isolated = state.users_of_network(network.id).next().is_none();
            // The record does not tell a default from a request, and only a request may end this encryption.
            settings.is_encryption_chosen = settings.is_encrypted;
        });
        self.follow_access_mode();
    }

    /// Encrypts the networks of a closed cluster, and those of an open one no longer, unless a user has chosen otherwise.
    pub(super) fn follow_access_mode(&mut self) {
        self.change_nat_networks(|state, network, settings| {
            if !settings.is_encryption_chosen {
                settings.is_encrypted = state.access.mode == AccessMode::Closed
                    && (settings.is_encrypted || encryption_cuts_no_guest(state, network));
            }
        });
    }

    /// An open cluster has no keys for WireGuard, and an encryption that a user chose must never end without a request.
    pub(super) fn check_no_encryption_is_chosen(&self) -> Result<(), Reason> {
        let is_chosen = |settings: &NetworkSettings| {
            settings.is_encrypted && (settings.is_encryption_chosen || !self.supports(Feature::SafeNetworks))
        };
        let encrypted = self.state.networks.values().filter(|network| is_chosen(&network.settings));
        let names: Vec<&str> = encrypted.map(|network| network.name.as_str()).take(10).collect();
        if names.is_empty() {
            Ok(())
        } else {
            Err(wrong_state(codes::encrypted_networks_need_closed_cluster(&names)))
        }
    }

    /// A later project with the same name must not inherit the allowances.
    pub(super) fn forget_allowances_of(&mut self, project: &str) {
        self.change_nat_networks(|_, _, settings| settings.allowed.retain(|it| !it.names(project)));
    }

    pub(super) fn check_isolation(
        &self,
        kind: &NetworkKind,
        settings: &NetworkSettings,
    ) -> Result<(), Reason> {
        let allowed = &settings.allowed;
        if matches!(kind, NetworkKind::Bridge(_)) && (settings.is_isolated || !allowed.is_empty()) {
            return Err(invalid(
                if allowed.is_empty() { "isolated" } else { "allow" },
                codes::isolation_of_lan(),
            ));
        }
        if allowed.len() > limits::ALLOWANCES_MAX {
            return Err(invalid("allow", codes::too_many_entries(&allowed.len(), &limits::ALLOWANCES_MAX)));
        }
        allowed.iter().try_for_each(|allowance| match allowance {
            Allowance::Projects(one, other) => {
                self.check_project(one).and_then(|()| self.check_project(other))
            }
            Allowance::HostService(..) | Allowance::LowPorts => Ok(()),
        })
    }

    fn change_nat_networks(&mut self, change: impl Fn(&State, &Network, &mut NetworkSettings)) {
        let networks = self.state.networks.clone();
        for network in networks.values().filter(|network| network.is_nat()) {
            let mut settings = network.settings.clone();
            change(self.state, network, &mut settings);
            if settings != network.settings {
                self.event(Kind::Network, network.id, &network.name, "updated", "");
                self.state
                    .networks
                    .insert(network.id, Network { settings, revision: self.revision, ..network.clone() });
                self.update_network_needs(network.id);
            }
        }
    }
}

/// Encryption lowers the MTU under a running guest, and a stopped one needs WireGuard for its next start.
fn encryption_cuts_no_guest(state: &State, network: &Network) -> bool {
    let has_mesh = firewall::check_no_mesh_is_missing(state).is_ok();
    state
        .users_of_network(network.id)
        .all(|vm| has_mesh && vm.power.want == WantPower::Off && vm.status == VmStatus::Shutoff)
}
