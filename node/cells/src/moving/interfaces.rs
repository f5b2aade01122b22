//! Compares the interfaces of a moving VM with those of its copy.

use std::collections::BTreeSet;

use holm_api::Port;

use crate::exchange::RefusedValue;

/// An address or a published port that the copy lacks.
pub struct Loss<'a> {
    value: &'a str,
    effect: String,
}

impl Loss<'_> {
    /// The sentence for the user, if the new cell refuses this value.
    pub fn explained_by(&self, refused: &[RefusedValue]) -> Option<String> {
        let refused = refused.iter().find(|refused| refused.value == self.value)?;
        Some(format!("{} ({})", self.effect, refused.reason))
    }

    /// The sentence that an earlier step of the move has stored.
    pub fn recorded_in(&self, changes: &[String]) -> Option<String> {
        changes.iter().find(|change| change.starts_with(&self.effect)).cloned()
    }
}

/// The settings that only `original` has. None if the interfaces differ in any other way.
pub fn losses<'a>(original: &'a [Port], copy: &[Port]) -> Option<Vec<Loss<'a>>> {
    let is_copy = original.len() == copy.len()
        && original.iter().zip(copy).all(|(before, now)| is_copy_of(before, now))
        && published_only_by(copy, original).is_empty();
    let mut losses = Vec::new();
    let mut lose = |value: &'a str, effect: String| losses.push(Loss { value, effect });
    for (before, now) in original.iter().zip(copy) {
        let network = &now.network;
        if before.mac != now.mac {
            lose(
                &before.mac,
                format!("MAC address {} on network `{network}` is now {}", before.mac, now.mac),
            );
        }
        if let Some(ip) = before.ip.as_ref().filter(|_| before.ip != now.ip) {
            let now = now.ip.as_deref().unwrap_or("assigned by the site's DHCP server");
            lose(ip, format!("address {ip} on network `{network}` is now {now}"));
        }
        for extra in before.extra_addresses.iter().filter(|extra| !now.extra_addresses.contains(extra)) {
            lose(extra, format!("extra address {extra} on network `{network}` is no longer allowed"));
        }
    }
    for port in published_only_by(original, copy) {
        lose(port, format!("published port {port} is closed"));
    }
    is_copy.then_some(losses)
}

fn published_only_by<'a>(ports: &'a [Port], others: &[Port]) -> Vec<&'a String> {
    let published = ports.iter().flat_map(|port| &port.publish);
    published.filter(|publish| others.iter().all(|other| !other.publish.contains(publish))).collect()
}

/// Whether `copy` has the network, the security groups and the limits of `original`, and no other extra addresses.
fn is_copy_of(original: &Port, copy: &Port) -> bool {
    let limits = |port: &Port| (port.ingress_bits_per_s, port.egress_bits_per_s);
    // Each cell has its own order of the groups.
    let groups = |port: &Port| port.security_groups.iter().cloned().collect::<BTreeSet<_>>();
    original.network == copy.network
        && limits(original) == limits(copy)
        && groups(original) == groups(copy)
        && copy.extra_addresses.iter().all(|extra| original.extra_addresses.contains(extra))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closed_port_needs_a_conflict_and_is_never_opened_again() {
        let (open, closed) =
            ([Port { publish: vec!["8080:80".into()], ..Port::default() }], [Port::default()]);
        let loss = losses(&open, &closed).unwrap().remove(0);
        let refused = |value: &str| [RefusedValue { value: value.into(), reason: "taken".into() }];
        assert_eq!(loss.explained_by(&refused("8443:443")), None);
        let change = "published port 8080:80 is closed (taken)";
        assert_eq!(loss.explained_by(&refused("8080:80")).as_deref(), Some(change));
        assert_eq!(loss.recorded_in(&[change.to_owned()]).as_deref(), Some(change));
        assert!(losses(&closed, &open).is_none());
    }

    #[test]
    fn copy_must_have_the_restrictions_of_the_original() {
        let original = Port {
            security_groups: vec!["a".into(), "b".into()],
            egress_bits_per_s: Some(64_000),
            extra_addresses: vec!["10.0.0.9".into()],
            ..Port::default()
        };
        let accepts = |change: fn(&mut Port)| {
            let mut copy = original.clone();
            change(&mut copy);
            is_copy_of(&original, &copy)
        };
        assert!(accepts(|copy| copy.security_groups.reverse()));
        assert!(accepts(|copy| copy.extra_addresses.clear()));
        assert!(!accepts(|copy| copy.security_groups.truncate(1)));
        assert!(!accepts(|copy| copy.egress_bits_per_s = None));
        assert!(!accepts(|copy| copy.extra_addresses.push("10.0.0.8".into())));
    }
}
