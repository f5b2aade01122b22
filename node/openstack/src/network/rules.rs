//! `/security-group-rules`. A rule of Neutron has one IP version, so a Holm rule for both appears as two.

use holm_api::{NewSecurityRule, PatchSecurityGroup};
use holm_model::security_group::{
    Direction, Family, ICMP, Remote, Rule, SecurityGroup, Spelling, protocol_name,
};
use holm_model::{Kind, State};
use holm_node_ops::security_groups::{self, request};
use holm_node_ops::{Failure, Result};
use holm_node_server::Route;
use serde_json::{Value, json};
use uuid::Uuid;

use super::owner::{intent_for_owner, owned};
use super::visible_groups;
use crate::call::{Call, Reply, created, no_content, ok};
use crate::fields::Fields;
use crate::formats::{masked, not_found};
use crate::listing;

/// The names of protocols that Neutron accepts besides Holm's own, with their IANA numbers.
const NEUTRON_PROTOCOLS: [(&str, &str); 7] = [
    ("ipip", "4"),
    ("egp", "8"),
    ("dccp", "33"),
    ("ipv6-encap", "41"),
    ("rsvp", "46"),
    ("pgm", "113"),
    ("udplite", "136"),
];

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/security-group-rules", list, Reader, Project),
        endpoint!(POST, "/security-group-rules", create, Operator, Project => "Add a rule to {security_group}"),
        endpoint!(GET, "/security-group-rules/{id}", show, Reader, Project),
        endpoint!(DELETE, "/security-group-rules/{id}", delete, Operator, Project => "Remove a rule from {security_group}"),
    ]
}

/// A rule as it applies to one IP version.
pub struct FamilyRule<'a> {
    pub group: &'a SecurityGroup,
    pub rule: &'a Rule,
    pub family: Family,
    number: u32,
}

impl FamilyRule<'_> {
    /// Numbers are never reused, and neither are these ids.
    pub fn id(&self) -> Uuid {
        masked(self.group.id.0, u128::from(self.number) << 1 | u128::from(self.family == Family::Ipv6))
    }
}

pub fn of(group: &SecurityGroup) -> impl Iterator<Item = FamilyRule<'_>> {
    group.rules.iter().flat_map(move |(&number, rule)| {
        let families = [Family::Ipv4, Family::Ipv6].into_iter().filter(|family| rule.covers(*family));
        families.map(move |family| FamilyRule { group, rule, family, number })
    })
}

fn remote(rule: &Rule) -> (Option<String>, Option<String>) {
    match rule.remote {
        Remote::Any => (None, None),
        Remote::Subnet(subnet) => (Some(subnet.to_string()), None),
        Remote::Group(group) => (None, Some(group.to_string())),
    }
}

pub fn record(state: &State, it: &FamilyRule<'_>) -> Value {
    let (rule, (subnet, group)) = (it.rule, remote(it.rule));
    let protocol = rule.protocol.map(|number| match (number, it.family) {
        (ICMP, Family::Ipv6) => "ipv6-icmp".to_owned(),
        _ => protocol_name(number),
    });
    let written = rule.spelling.as_deref().cloned().unwrap_or_default();
    let (protocol, subnet) = (written.protocol.or(protocol), written.subnet.or(subnet));
    let record = json!({"id": it.id(), "security_group_id": it.group.id, "direction": rule.direction,
        "ethertype": it.family.to_string(), "protocol": protocol, "description": rule.description,
        "port_range_min": rule.ports.map(|it| it.0), "port_range_max": rule.ports.map(|it| it.1),
        "remote_ip_prefix": subnet, "remote_group_id": group, "remote_address_group_id": null});
    owned(record, state, &it.group.project, it.group.created_at)
}

fn find<'a>(call: &Call, state: &'a State) -> Result<FamilyRule<'a>> {
    let visible = state
        .security_groups
        .values()
        .filter_map(|group| call.project.visible(Some(group), |it| &it.project));
    let id = call.id().parse::<Uuid>().ok();
    visible
        .flat_map(of)
        .find(|rule| Some(rule.id()) == id)
        .ok_or_else(|| not_found("security group rule", call.id()))
}

async fn list(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let listed: Vec<_> = match call.asked("security_group_id") {
        Some(id) if call.query.iter().filter(|(key, _)| key == "security_group_id").count() == 1 => {
            visible_groups::find(call, state, id).into_iter().collect()
        }
        _ => visible_groups::listed(call, state)?.collect(),
    };
    listing::answer(
        call,
        "security_group_rules",
        listed.into_iter().flat_map(of).map(|rule| record(state, &rule)).collect(),
    )
}

async fn show(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    ok(json!({"security_group_rule": record(state, &find(call, state)?)}))
}

/// Holm's `icmp` means the ICMP of the rule's IP version.
pub fn read_protocol(text: Option<String>) -> Option<String> {
    match text?.to_lowercase().as_str() {
        "any" => None,
        "ipv6-icmp" | "icmpv6" | "58" | "1" => Some("icmp".to_owned()),
        other => Some(
            NEUTRON_PROTOCOLS
                .iter()
                .find(|(name, _)| *name == other)
                .map_or(other, |(_, number)| number)
                .to_owned(),
        ),
    }
}

/// Reads a range of ports. Clients write -1 or nothing for all ports. With ICMP, the fields are a type and a code.
pub fn read_ports(
    fields: &mut Fields,
    [first, last]: [&str; 2],
    protocol: Option<&str>,
) -> Result<Option<String>> {
    let mut port = |key| Ok::<_, Failure>(fields.number::<i64>(key)?.filter(|port| *port != -1));
    match (port(first)?, port(last)?) {
        (None, None) => Ok(None),
        _ if protocol == Some("icmp") => Err(Failure::invalid(
            first,
            "is not supported with ICMP, because Holm does not filter by its types",
        )),
        (Some(0), Some(0)) if protocol.is_none() => Ok(None),
        (Some(first), Some(last)) => Ok(Some(format!("{first}-{last}"))),
        _ => Err(Failure::invalid(first, format!("and {last} must be given together"))),
    }
}

/// Adds a rule for one IP version to a group, and returns it in the form that `show` gives it.
pub async fn add(
    call: &Call,
    group: &str,
    mut rule: NewSecurityRule,
    spelling: Option<Spelling>,
    show: fn(&State, &FamilyRule<'_>) -> Value,
) -> Result<Value> {
    let (id, intent) =
        (visible_groups::find(call, &call.read().await?.state, group)?.id.to_string(), call.intent());
    // OpenStack reads 10.2.3.4/24 as 10.2.3.0/24.
    if let Some(subnet) = &mut rule.remote_subnet {
        *subnet = request::read_subnet("remote_subnet", subnet)?.trunc().to_string();
    }
    let patch = PatchSecurityGroup { add_rules: vec![rule], ..PatchSecurityGroup::default() };
    let accepted = call
        .retry(|| security_groups::update_spelled(&call.app, &intent, &id, &patch, spelling.as_ref()))
        .await?;
    let state = &accepted.published.state;
    let group = visible_groups::find(call, state, &id)?;
    // Other requests may have added rules since, so the new one is not always the last.
    let wanted = request::rule(&patch.add_rules[0], &|name| {
        security_groups::reference(state, &group.project, "remote_group_id", name)
    })?;
    let added = of(group).find(|it| it.rule.is_same_as(&wanted));
    Ok(show(state, &added.ok_or_else(|| Failure::gone(Kind::SecurityGroup, &accepted))?))
}

async fn create(call: &Call) -> Reply {
    let mut fields = call.fields("security_group_rule").await?;
    let (group, written) = (fields.need_text("security_group_id")?, fields.id("protocol")?);
    let protocol = read_protocol(written.clone());
    let family = match fields.text("ethertype")?.map(|text| text.to_lowercase()).as_deref() {
        None | Some("ipv4") => Family::Ipv4,
        Some("ipv6") => Family::Ipv6,
        Some(_) => return Err(Failure::invalid("ethertype", "must be IPv4 or IPv6")),
    };
    let rule = NewSecurityRule {
        direction: fields
            .take::<Direction>("direction")?
            .ok_or_else(|| Failure::missing("direction", "is required"))?,
        family: Some(family),
        ports: read_ports(&mut fields, ["port_range_min", "port_range_max"], protocol.as_deref())?,
        protocol,
        remote_subnet: fields.text("remote_ip_prefix")?,
        remote_group: fields.text("remote_group_id")?,
        description: fields.text("description")?.unwrap_or_default(),
    };
    // A rule belongs to the project of its group, so this only checks the caller's access.
    intent_for_owner(call, &mut fields).await?;
    fields.finish()?;
    let spelling =
        Spelling { protocol: written.map(|text| text.to_lowercase()), subnet: rule.remote_subnet.clone() };
    created(json!({"security_group_rule": add(call, &group, rule, Some(spelling), record).await?}))
}

/// Removes the rule in the path. If it is one half of a Holm rule, the other half replaces that in the same step.
pub async fn remove(call: &Call) -> Result<()> {
    let (state, intent) = (&call.read().await?.state, call.intent());
    let removed = find(call, state)?;
    let other = of(removed.group).find(|it| it.number == removed.number && it.family != removed.family);
    let kept = other.map(|FamilyRule { rule, family, .. }| {
        let (remote_subnet, remote_group) = remote(rule);
        NewSecurityRule {
            direction: rule.direction,
            family: Some(family),
            protocol: rule.protocol.map(protocol_name),
            ports: rule.ports.map(|(first, last)| format!("{first}-{last}")),
            remote_subnet,
            remote_group,
            description: rule.description.clone(),
        }
    });
    let patch = PatchSecurityGroup {
        description: None,
        add_rules: kept.into_iter().collect(),
        remove_rules: vec![removed.number],
    };
    let group = removed.group.id.to_string();
    call.retry(|| security_groups::update(&call.app, &intent, &group, &patch)).await.map(drop)
}

async fn delete(call: &Call) -> Reply {
    remove(call).await?;
    no_content()
}
