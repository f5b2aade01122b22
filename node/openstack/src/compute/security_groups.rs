//! Security groups in Nova's older form, which shows only ingress rules, and the groups of a server.

use holm_api::security_group::{Direction, Family};
use holm_api::{Code, NewSecurityRule};
use holm_model::State;
use holm_model::port::Port;
use holm_model::security_group::{Remote, SecurityGroup, has_ports, protocol_name};
use holm_model::vm::Vm;
use holm_node_ops::{Failure, security_groups};
use holm_node_server::Route;
use serde_json::{Value, json};

use crate::call::{Call, Reply, accepted, ok};
use crate::fields::Fields;
use crate::formats::{not_found, project_id};
use crate::network::rules::{self, FamilyRule};
use crate::network::{groups, groups_of, ports, visible_groups};

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/os-security-groups", list, Reader, Project),
        endpoint!(POST, "/os-security-groups", create, Operator, Project => "Create {security_group}"),
        endpoint!(GET, "/os-security-groups/{id}", show, Reader, Project),
        endpoint!(PUT, "/os-security-groups/{id}", update, Operator, Project => "Change {security_group=id}"),
        endpoint!(DELETE, "/os-security-groups/{id}", delete, Operator, Project => "Delete {security_group=id}"),
        endpoint!(POST, "/os-security-group-rules", create_rule, Operator, Project => "Add a rule to {security_group}"),
        endpoint!(DELETE, "/os-security-group-rules/{id}", delete_rule, Operator, Project => "Remove a rule from {security_group}"),
        endpoint!(GET, "/servers/{id}/os-security-groups", list_of_server, Reader, Project),
    ]
}

fn rule_record(state: &State, it: &FamilyRule<'_>) -> Value {
    let all_ports = it.rule.protocol.map(|protocol| if has_ports(protocol) { (1, 65_535) } else { (-1, -1) });
    let ports = it.rule.ports.map(|(first, last)| (i32::from(first), i32::from(last))).or(all_ports);
    let (ip_range, group) = match it.rule.remote {
        Remote::Any => {
            (json!({"cidr": if it.family == Family::Ipv4 { "0.0.0.0/0" } else { "::/0" }}), json!({}))
        }
        Remote::Subnet(subnet) => (json!({"cidr": subnet}), json!({})),
        Remote::Group(id) => {
            let name = state.security_groups.get(&id).map(|group| &group.name);
            (json!({}), json!({"name": name, "tenant_id": project_id(state, &it.group.project)}))
        }
    };
    json!({"id": it.id(), "parent_group_id": it.group.id, "ip_protocol": it.rule.protocol.map(protocol_name),
        "from_port": ports.map(|it| it.0), "to_port": ports.map(|it| it.1), "ip_range": ip_range, "group": group})
}

fn record(state: &State, group: &SecurityGroup) -> Value {
    let ingress = rules::of(group).filter(|it| it.rule.direction == Direction::Ingress);
    json!({"id": group.id, "name": group.name, "description": group.description, "tenant_id": project_id(state, &group.project),
        "rules": ingress.map(|it| rule_record(state, &it)).collect::<Value>()})
}

async fn list(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    ok(
        json!({"security_groups": visible_groups::listed(call, state)?.map(|group| record(state, group)).collect::<Value>()}),
    )
}

async fn list_of_server(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let groups = groups_of(state, state.ports_of(call.project.find_vm(state, call.id())?.id));
    ok(json!({"security_groups": groups.map(|group| record(state, group)).collect::<Value>()}))
}

async fn show(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    ok(json!({"security_group": record(state, visible_groups::find(call, state, call.id())?)}))
}

async fn create(call: &Call) -> Reply {
    let (published, id) = groups::create_group(call).await?;
    ok(
        json!({"security_group": record(&published.state, visible_groups::find(call, &published.state, &id)?)}),
    )
}

async fn update(call: &Call) -> Reply {
    groups::update_group(call).await?;
    show(call).await
}

async fn delete(call: &Call) -> Reply {
    // Nova responds with 400 where Neutron responds with 409.
    let as_in_nova = |failure: Failure| match failure.code {
        Code::InUse => Failure { code: Code::InvalidField, ..failure },
        _ => failure,
    };
    groups::delete_group(call).await.map_err(as_in_nova)?;
    accepted()
}

async fn create_rule(call: &Call) -> Reply {
    let mut fields = call.fields("security_group_rule").await?;
    let group =
        fields.id("parent_group_id")?.ok_or_else(|| Failure::missing("parent_group_id", "is required"))?;
    let (protocol, remote_group) = (rules::read_protocol(fields.id("ip_protocol")?), fields.id("group_id")?);
    // Nova ignores the subnet of a rule that names a group.
    let remote_subnet = fields.text("cidr")?.filter(|_| remote_group.is_none());
    let is_ipv6 = remote_subnet.as_ref().is_some_and(|subnet| subnet.contains(':'));
    let rule = NewSecurityRule {
        direction: Direction::Ingress,
        family: Some(if is_ipv6 { Family::Ipv6 } else { Family::Ipv4 }),
        ports: rules::read_ports(&mut fields, ["from_port", "to_port"], protocol.as_deref())?,
        protocol,
        remote_subnet: remote_subnet.clone(),
        remote_group,
        description: String::new(),
    };
    fields.finish()?;
    let mut record = rules::add(call, &group, rule, None, rule_record).await?;
    // Nova repeats the subnet as it was written.
    if let Some(subnet) = remote_subnet {
        record["ip_range"]["cidr"] = subnet.into();
    }
    ok(json!({"security_group_rule": record}))
}

async fn delete_rule(call: &Call) -> Reply {
    rules::remove(call).await?;
    accepted()
}

/// The actions `addSecurityGroup` and `removeSecurityGroup`, which apply to all interfaces.
pub async fn set_member(call: &Call, vm: &Vm, mut options: Fields, is_member: bool) -> Reply {
    let name = options.need_text("name")?;
    options.finish()?;
    let state = &call.read().await?.state;
    let group = security_groups::reference(state, &vm.project, "name", &name)
        .map_err(|_| not_found("security group", &name))?;
    let present = state.ports_of(vm.id);
    if present.is_empty() {
        return Err(Failure::new(Code::WrongState, format!("server `{}` has no network interface", vm.name)));
    }
    if !is_member && groups_of(state, present).all(|it| it.id != group) {
        return Err(not_found("server's security group", &name));
    }
    let change = |port: &Port| {
        let mut groups = port.options.groups.clone();
        let is_changed = if is_member { groups.insert(group) } else { groups.remove(&group) };
        is_changed.then_some(groups)
    };
    ports::regroup(call, state, vm, &change).await?;
    accepted()
}
