//! The operator's settings for leases and migrations, and announced network work (FENCING.md, rules 9 and 10).

use std::collections::BTreeSet;

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::apply::migration::check_rate;
use crate::command::{EndFreeze, SetClusterPolicy, SetFreeze, SettleLeaseTtl, ShortenLease};
use crate::records::cluster_policy::{
    AUTOSTART_WAIT_MS_MAX, FREEZE_MS_MAX, Freeze, LEASE_TTL_MS_MAX, LEASE_TTL_MS_MIN, MARGIN_MS_MAX,
    MARGIN_MS_MIN, MIGRATIONS_PER_NODE_MAX,
};
use crate::records::trash::TRASH_MS_MAX;
use crate::values::codes;
use crate::values::limits;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn set_cluster_policy(&mut self, c: &SetClusterPolicy) -> Result<Outcome, Reason> {
        check_expected(c.expected, self.state.policy.revision)?;
        let mut policy = self.state.policy;
        for (field, given, allowed, value) in [
            ("lease_ttl_ms", c.lease_ttl_ms, LEASE_TTL_MS_MIN..=LEASE_TTL_MS_MAX, &mut policy.lease_ttl_ms),
            ("margin_ms", c.margin_ms, MARGIN_MS_MIN..=MARGIN_MS_MAX, &mut policy.margin_ms),
            (
                "autostart_wait_ms",
                c.autostart_wait_ms,
                0..=AUTOSTART_WAIT_MS_MAX,
                &mut policy.autostart_wait_ms,
            ),
            ("trash_ms", c.trash_ms, 0..=TRASH_MS_MAX, &mut policy.trash_ms),
        ] {
            let Some(given) = given else { continue };
            if !allowed.contains(&given) {
                let (least, most) = (allowed.start(), allowed.end());
                return Err(invalid(field, codes::out_of_range(&given, &least, &most)));
            }
            *value = given;
        }
        if let Some(count) = c.migrations_per_node {
            if !(1..=MIGRATIONS_PER_NODE_MAX).contains(&count) {
                let message = codes::out_of_range(&count, &1, &MIGRATIONS_PER_NODE_MAX);
                return Err(invalid("migrations_per_node", message));
            }
            policy.migrations_per_node = count;
        }
        if let Some(rate) = c.migration_rate_bytes_per_s {
            let limit = Some(rate).filter(|rate| *rate > 0);
            limit.map_or(Ok(()), |rate| check_rate("migration_bandwidth_bytes_per_s", rate))?;
            policy.migration_rate_bytes_per_s = limit;
        }
        if let Some(replication) = c.replication {
            replication.check()?;
            policy.replication = replication;
        }
        policy.fixed_addresses = c.fixed_addresses.unwrap_or(policy.fixed_addresses);
        // Leases of the longer ttl may still be held, also leases that no later leader knows of.
        policy.longest_ttl_ms = policy.longest_ttl_ms.max(policy.lease_ttl_ms);
        policy.revision = self.revision;
        self.keep_expiries(policy.trash_ms);
        self.state.policy = policy;
        self.event(Kind::Policy, "cluster", "cluster", "changed", "");
        Ok(Outcome::Nothing)
    }

    pub(super) fn settle_lease_ttl(&mut self, c: &SettleLeaseTtl) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        if self.state.policy.revision != c.policy {
            return Err(wrong_state(codes::policy_changed()));
        }
        self.state.policy.longest_ttl_ms = self.state.policy.lease_ttl_ms;
        Ok(Outcome::Nothing)
    }

    pub(super) fn set_freeze(&mut self, c: &SetFreeze) -> Result<Outcome, Reason> {
        let Some(for_ms) = c.for_ms else {
            let Some(freeze) = self.state.freeze.as_mut().filter(|freeze| !freeze.over) else {
                return Err(wrong_state(codes::not_frozen()));
            };
            freeze.over = true;
            self.event(Kind::Cluster, "freeze", "freeze", "ended", codes::freeze_cancelled());
            return Ok(Outcome::Nothing);
        };
        if for_ms == 0 || for_ms > FREEZE_MS_MAX {
            return Err(invalid("for_ms", codes::out_of_range(&for_ms, &1, &FREEZE_MS_MAX)));
        }
        if let Some(reason) = &c.reason {
            limits::text("reason", reason, limits::MESSAGE_MAX)?;
        }
        // Leases of the earlier freeze may be held until its end, so the longer of both freezes counts.
        let before = self.state.freeze.as_ref().map_or(0, |freeze| freeze.longest_ms.max(freeze.for_ms));
        let message = match &c.reason {
            Some(reason) => codes::labelled(&codes::freeze_length(&(for_ms / 1000)), reason),
            None => codes::freeze_length(&(for_ms / 1000)),
        };
        self.state.freeze = Some(Freeze {
            since: self.at,
            for_ms,
            longest_ms: for_ms.max(before),
            reason: c.reason.clone(),
            revision: self.revision,
            over: false,
            short: BTreeSet::new(),
            extension_ms: None,
        });
        self.event(Kind::Cluster, "freeze", "freeze", "began", message);
        Ok(Outcome::Nothing)
    }

    pub(super) fn shorten_lease(&mut self, c: &ShortenLease) -> Result<Outcome, Reason> {
        if !self.state.nodes.contains_key(&c.node) {
            return Err(not_found(Kind::Node, c.node));
        }
        match self.state.freeze.as_mut().filter(|freeze| freeze.revision == c.freeze) {
            None => Err(wrong_state(codes::freeze_over())),
            Some(freeze) if !freeze.over => Err(wrong_state(codes::freeze_not_cancelled())),
            Some(freeze) => {
                freeze.short.insert(c.node);
                Ok(Outcome::Nothing)
            }
        }
    }

    pub(super) fn end_freeze(&mut self, c: &EndFreeze) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        if self.state.freeze.as_ref().is_none_or(|freeze| freeze.revision != c.freeze) {
            return Err(wrong_state(codes::freeze_over()));
        }
        self.state.freeze = None;
        self.event(Kind::Cluster, "freeze", "freeze", "ended", codes::freeze_leases_ended());
        Ok(Outcome::Nothing)
    }
}
