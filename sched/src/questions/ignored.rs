//! Finds requests of a VM that have no effect, since the policy has their filter off, or since nothing in Holm reads
//! them. They are reported when the VM is created and explained, so that nothing is ignored in silence.

use std::collections::BTreeMap;

use holm_model::State;
use holm_model::extra_specs::{self, AGGREGATES, CAPABILITIES, TRAIT};
use holm_model::scheduling::Scheduling;
use holm_model::vm::VmSpec;

use crate::rules::filters::{ComputeCapabilities, ImageProperties};

/// Properties that say what an image is, for people, for `holm vm ssh` and for the hypervisor. They are not requests
/// to the scheduler.
const ABOUT_THE_IMAGE: [&str; 3] = ["os_admin_user", "os_distro", "os_type"];
/// The same for Holm's own properties, and for those that an import takes from an archive.
const OWN_PREFIXES: [&str; 4] = ["archive_sha256", "holm:", "ova_", "vma_"];

/// A sentence for each filter that `spec` needs and the policy does not ask, and one for the keys that nothing reads.
pub fn ignored(state: &State, spec: &VmSpec) -> Vec<String> {
    let off = disabled(state, wished(&spec.scheduling).into_iter().chain(asked(state, spec)));
    // Flavors made before such keys were refused may still have them.
    let unread = keys(&spec.extra_specs, |key| !extra_specs::is_read(key));
    off.chain(unread.map(|keys| format!("the flavor requests {keys}, which Holm ignores"))).collect()
}

/// The first of the VM's own placement rules whose filter is disabled.
pub fn ignored_rule(state: &State, wish: &Scheduling) -> Option<String> {
    disabled(state, wished(wish)).next()
}

/// A filter that can be off, with the VM's request, if it has one.
type Request = (&'static str, Option<String>);

fn disabled(state: &State, requests: impl IntoIterator<Item = Request>) -> impl Iterator<Item = String> {
    let off =
        requests.into_iter().filter(|(filter, _)| !state.scheduler.filters.iter().any(|on| on == filter));
    off.filter_map(|(filter, what)| {
        Some(format!(
            "the request for {} has no effect, because the filter {filter} is disabled. To enable it, \
             run `holm scheduler set --enable {filter}`",
            what?
        ))
    })
}

fn wished(wish: &Scheduling) -> [Request; 5] {
    let some = |any: bool, what: &str| any.then(|| what.to_owned());
    [
        ("AvailabilityZone", wish.availability_zone.as_ref().map(|zone| format!("the zone `{zone}`"))),
        ("NodeSelector", some(!wish.node_selector.is_empty(), "node labels")),
        ("SameHost", some(!wish.same_host.is_empty(), "the same node as other VMs")),
        ("DifferentHost", some(!wish.different_host.is_empty(), "a different node from other VMs")),
        ("SimpleCidrAffinity", wish.near.as_ref().map(|near| format!("a node near `{near}`"))),
    ]
}

/// The requests of the VM's flavor and image.
fn asked(state: &State, spec: &VmSpec) -> [Request; 5] {
    let of_flavor = |scope: &str| keys(&spec.extra_specs, |key| key.starts_with(scope));
    let of_image = |is: fn(&str) -> bool| keys(&spec.image_properties, is);
    // A key without a scope is about a fact where a node has it, and else about aggregates.
    let is_fact = |key: &str| extra_specs::is_free(key) && ComputeCapabilities::is_known(state, key);
    let is_of_aggregates = |key: &str| extra_specs::is_free(key) && !is_fact(key);
    let facts = keys(&spec.extra_specs, |key| key.starts_with(CAPABILITIES) || is_fact(key));
    let of_aggregates = keys(&spec.extra_specs, |key| key.starts_with(AGGREGATES) || is_of_aggregates(key));
    [
        ("ComputeCapabilities", facts),
        ("AggregateExtraSpecs", of_aggregates),
        ("Traits", of_flavor(TRAIT).or_else(|| of_image(|key| key.starts_with(TRAIT)))),
        ("ImageProperties", of_image(ImageProperties::reads)),
        (
            "AggregateImagePropertiesIsolation",
            of_image(|key| {
                !ImageProperties::reads(key)
                    && !key.starts_with(TRAIT)
                    && !ABOUT_THE_IMAGE.contains(&key)
                    && !OWN_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
            }),
        ),
    ]
}

fn keys(map: &BTreeMap<String, String>, is: impl Fn(&str) -> bool) -> Option<String> {
    let keys: Vec<String> = map.keys().filter(|key| is(key)).map(|key| format!("`{key}`")).collect();
    (!keys.is_empty()).then(|| keys.join(", "))
}
