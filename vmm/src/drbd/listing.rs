//! The names of resources, and the facts that only `drbdsetup events2` shows.

use holm_model::VmId;

use super::Error;
use super::programs::Program;

const PREFIX: &str = "holm-";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listing {
    pub devices: Vec<Device>,
    /// Whether a listed resource holds its I/O because it has lost its peer.
    pub is_held_for_fencing: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Device {
    pub resource: String,
    pub minor: u32,
}

pub fn resource_name(vm: VmId) -> String {
    format!("{PREFIX}{vm}")
}

pub fn is_ours(resource: &str) -> bool {
    resource.strip_prefix(PREFIX).is_some_and(|id| id.parse::<VmId>().is_ok())
}

/// Lists one resource, or `all`.
pub fn read(resource: &str) -> Result<Listing, Error> {
    Ok(parse(&Program::Drbdsetup.run(&["events2", "--now", resource], None)?))
}

fn parse(text: &str) -> Listing {
    let mut listing = Listing::default();
    for line in text.lines() {
        let field = |key: &str| line.split(' ').find_map(|word| word.strip_prefix(key));
        if line.starts_with("exists resource ") {
            let mut reasons = field("suspended:").unwrap_or_default().split(',');
            listing.is_held_for_fencing |= reasons.any(|reason| reason == "fencing");
        } else if line.starts_with("exists device ")
            && let (Some(resource), Some(Ok(minor))) = (field("name:"), field("minor:").map(str::parse))
        {
            listing.devices.push(Device { resource: resource.to_owned(), minor });
        }
    }
    listing
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn devices_are_listed_with_their_resource() {
        let listing = parse(include_str!("captured/events.txt"));
        let devices: Vec<_> = listing.devices.iter().map(|d| (d.resource.as_str(), d.minor)).collect();
        assert_eq!(devices, [("r0", 1000), ("r0", 1001), ("x", 3)]);
        assert!(!listing.is_held_for_fencing);
    }

    #[test]
    fn missing_data_is_not_a_hold_for_fencing() {
        let is_held = |reasons| {
            parse(&format!("exists resource name:r0 role:Primary suspended:{reasons}\n")).is_held_for_fencing
        };
        assert_eq!(["fencing", "no-data,fencing", "no-data"].map(is_held), [true, true, false]);
    }

    #[test]
    fn own_resources_have_the_prefix_and_a_vm_id() {
        assert!(is_ours(&resource_name(VmId::default())));
        assert!(!is_ours("holm-database") && !is_ours("r0"));
    }
}
