//! The networks that lack a protection which new ones have.

use crate::records::access::AccessMode;
use crate::records::network::Network;
use crate::rules::firewall;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;
use crate::values::version::Feature;

/// The most networks that one problem names.
const NAMED_MAX: usize = 10;

pub fn not_isolated(state: &State) -> Vec<Message> {
    let open = lacking(state, |network| !network.settings.is_isolated);
    open.map(|it| codes::problem_network_not_isolated(&it.name, &it.project)).collect()
}

pub fn unencrypted(state: &State) -> Vec<Message> {
    let is_exposed = state.access.mode == AccessMode::Closed && firewall::spans_hosts(state);
    let plain = lacking(state, move |it| {
        is_exposed && !it.settings.is_encrypted && !it.settings.is_encryption_chosen
    });
    plain.map(|it| codes::problem_network_unencrypted(&it.name, &it.project)).collect()
}

/// Finishing the upgrade switches some networks, so they are no problem before that.
fn lacking(state: &State, lacks: impl Fn(&Network) -> bool) -> impl Iterator<Item = &Network> {
    let networks = state.networks.values().filter(|it| it.is_nat() && state.supports(Feature::SafeNetworks));
    networks.filter(move |network| lacks(network)).take(NAMED_MAX)
}
