//! `holm security-group …`

use holm_api::security_group::Direction;
use holm_api::{CreateSecurityGroup, NewSecurityRule, PatchSecurityGroup, SecurityGroup};
use hyper::Method;

use super::{Context, named};
use crate::args::security_group::{Allow, Create, Revoke, Verb};
use crate::client::path;
use crate::error::Error;
use crate::output::record::security_group::rule_in_words;

const COLLECTION: &str = "security-groups";

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Create(typed) => create(cx, typed).await,
        Verb::List(typed) => {
            cx.list_of_project::<SecurityGroup>("/v1/security-groups", &typed, |of| {
                (&of.project, &mut of.name)
            })
            .await
        }
        Verb::Show(typed) => cx.output.one(&get(cx, &typed.group).await?),
        Verb::Allow(typed) => allow(cx, &typed).await,
        Verb::Revoke(typed) => revoke(cx, typed).await,
        Verb::Set(typed) => {
            let body = PatchSecurityGroup { description: Some(typed.description), ..Default::default() };
            let group = patch(cx, &typed.group, &body).await?;
            cx.output.done(&group, &format!("security group {} changed", group.name))
        }
        Verb::Delete(typed) => named::delete(cx, COLLECTION, "security-group", &typed).await,
    }
}

async fn get(cx: &Context, name: &str) -> Result<SecurityGroup, Error> {
    cx.client.get(&path::of(COLLECTION, name, "")?).await
}

async fn patch(cx: &Context, name: &str, body: &PatchSecurityGroup) -> Result<SecurityGroup, Error> {
    let look = format!("holm security-group show {name}");
    cx.client.write(Method::PATCH, &path::of(COLLECTION, name, "")?, body, &look).await
}

async fn create(cx: &Context, typed: Create) -> Result<(), Error> {
    let look = format!("holm security-group show {}", typed.name);
    let description = typed.description.unwrap_or_default();
    let body = CreateSecurityGroup { name: typed.name, description, rules: typed.no_rules.then(Vec::new) };
    let group: SecurityGroup = cx.client.write(Method::POST, "/v1/security-groups", &body, &look).await?;
    let allows =
        if typed.no_rules { "no connections yet" } else { "outgoing connections, and no incoming ones yet" };
    cx.output.done(&group, &format!("security group {} created. It allows {allows}", group.name))
}

async fn allow(cx: &Context, typed: &Allow) -> Result<(), Error> {
    let body = PatchSecurityGroup {
        description: None,
        add_rules: rules(typed)?,
        remove_rules: typed.remove_rules.clone(),
    };
    let group = patch(cx, &typed.group, &body).await?;
    // The cluster has just refused duplicates, so each new rule has one of the highest numbers.
    let added = &group.rules[group.rules.len().saturating_sub(body.add_rules.len())..];
    let removed = typed.remove_rules.iter().map(|number| format!("rule {number} of {} removed", group.name));
    let added = added
        .iter()
        .map(|rule| format!("rule {} of {} allows {}", rule.number, group.name, rule_in_words(rule)));
    cx.output.done(&group, &removed.chain(added).collect::<Vec<_>>().join("\n"))
}

async fn revoke(cx: &Context, typed: Revoke) -> Result<(), Error> {
    let before = get(cx, &typed.group).await?;
    let body = PatchSecurityGroup { remove_rules: typed.remove_rules, ..Default::default() };
    let group = patch(cx, &before.id.to_string(), &body).await?;
    let removed = before.rules.iter().filter(|rule| body.remove_rules.contains(&rule.number));
    let lines = removed
        .map(|rule| format!("rule {} of {} removed: {}", rule.number, group.name, rule_in_words(rule)));
    cx.output.done(&group, &lines.collect::<Vec<_>>().join("\n"))
}

/// One rule for each combination of a remote end and a port.
fn rules(typed: &Allow) -> Result<Vec<NewSecurityRule>, Error> {
    let mut services = typed
        .ports
        .iter()
        .map(|port| service(port, typed.protocol.as_deref()))
        .collect::<Result<Vec<_>, _>>()?;
    if services.is_empty() {
        services.push((typed.protocol.clone(), None));
    }
    let incoming = typed.from.iter().map(|remote| (Direction::Ingress, remote.trim()));
    let remotes = incoming.chain(typed.to.iter().map(|remote| (Direction::Egress, remote.trim())));
    let rules = remotes.flat_map(|(direction, remote)| {
        let named = Some(remote.to_owned()).filter(|remote| remote != "any");
        services.iter().cloned().map(move |(protocol, ports)| NewSecurityRule {
            direction,
            family: typed.family.map(Into::into),
            protocol,
            ports,
            remote_subnet: named.clone().filter(|remote| looks_like_address(remote)),
            remote_group: named.clone().filter(|remote| !looks_like_address(remote)),
            description: typed.description.clone().unwrap_or_default(),
        })
    });
    Ok(rules.collect())
}

/// The protocol and the ports of `443` or `53/udp`.
fn service(port: &str, protocol: Option<&str>) -> Result<(Option<String>, Option<String>), Error> {
    let (ports, protocol) = port_and_protocol(port, protocol)?;
    Ok((Some(protocol.unwrap_or("tcp").to_owned()), Some(ports.to_owned())))
}

/// Splits a port such as `53/udp`, whose protocol must agree with the one from `--protocol`.
pub fn port_and_protocol<'a>(
    text: &'a str,
    option: Option<&'a str>,
) -> Result<(&'a str, Option<&'a str>), Error> {
    match (text.split_once('/'), option) {
        (Some((_, own)), Some(other)) if !own.eq_ignore_ascii_case(other) => Err(Error::usage(
            format!("the port `{text}` contradicts `--protocol {other}`"),
            "give the protocol only once",
        )),
        (Some((port, own)), _) => Ok((port, Some(own))),
        (None, option) => Ok((text, option)),
    }
}

/// Also true for a mistyped address, so that the error is about the address and not about a missing group.
fn looks_like_address(text: &str) -> bool {
    text.contains([':', '/'])
        || text.contains('.') && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'.' | b'-'))
}
