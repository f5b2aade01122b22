//! `/os-quota-sets` and `/limits`. Holm has three of Nova's quotas, and the others are unlimited.

use std::collections::BTreeMap;

use holm_api::SetQuota;
use holm_model::{ResourceClass, State, limits};
use holm_node_ops::{Failure, Result, quotas};
use holm_node_server::Route;
use serde_json::{Value, json};

use crate::call::{Call, Reply, accepted, ok};
use crate::fields::Fields;

/// Nova's quotas with Holm's resource classes.
pub const QUOTAS: [(&str, &str); 3] = [("instances", "VMS"), ("cores", "VCPU"), ("ram", "MEMORY_MB")];
const UNLIMITED: i64 = -1;
/// The metadata of a VM also holds up to five fields of its server.
const METADATA_MAX: i64 = limits::KEYS_MAX as i64 - 5;
/// The quotas that cannot be changed, with their values and the microversion from which Nova omits them.
const FIXED: [(&str, i64, u32); 11] = [
    ("metadata_items", METADATA_MAX, u32::MAX),
    ("key_pairs", UNLIMITED, u32::MAX),
    ("server_groups", UNLIMITED, u32::MAX),
    ("server_group_members", UNLIMITED, u32::MAX),
    ("injected_files", 0, u32::MAX),
    ("injected_file_content_bytes", 0, u32::MAX),
    ("injected_file_path_bytes", 0, u32::MAX),
    ("floating_ips", 0, 36),
    ("fixed_ips", UNLIMITED, 36),
    ("security_groups", UNLIMITED, 36),
    ("security_group_rules", UNLIMITED, 36),
];

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/limits", show_limits, Reader, Project),
        endpoint!(GET, "/os-quota-sets/{id}", show, Reader, Project),
        endpoint!(GET, "/os-quota-sets/{id}/detail", show, Reader, Project),
        endpoint!(GET, "/os-quota-sets/{id}/defaults", show, Reader, Project),
        endpoint!(PUT, "/os-quota-sets/{id}", update, Administrator, Cluster => "Change the quota of {project=id}"),
        endpoint!(DELETE, "/os-quota-sets/{id}", delete, Administrator, Cluster => "Remove the quota of {project=id}"),
    ]
}

/// The limit and the usage of a resource class in a project.
pub fn amounts(state: &State, project: &str, class: &str) -> (i64, u64) {
    let class = ResourceClass::from(class.to_owned());
    let limit = state.quotas.get(project).and_then(|limits| limits.0.get(&class));
    (
        limit.map_or(UNLIMITED, |limit| i64::try_from(*limit).unwrap_or(i64::MAX)),
        state.usage.get(project).map_or(0, |used| used.get(&class)),
    )
}

fn quota_set(call: &Call, state: &State, project: &str) -> Value {
    let view = call.parts.uri.path().rsplit('/').next();
    let own = QUOTAS.map(|(name, class)| {
        let (limit, used) = amounts(state, project, class);
        (name, if view == Some("defaults") { UNLIMITED } else { limit }, used)
    });
    let fixed =
        FIXED.iter().filter(|(.., until)| call.version < *until).map(|(name, limit, _)| (*name, *limit, 0));
    let entry = |(name, limit, used): (&'static str, i64, u64)| match view {
        Some("detail") => (name, json!({"limit": limit, "in_use": used, "reserved": 0})),
        _ => (name, json!(limit)),
    };
    own.into_iter().chain(fixed).map(entry).collect()
}

fn check_no_user(call: &Call) -> Result<()> {
    call.asked("user_id").map_or(Ok(()), |_| {
        Err(Failure::invalid_query("user_id", "is not supported, because Holm has quotas only for projects"))
    })
}

async fn show(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let project = call.find_project(state, call.id())?;
    let mut set = quota_set(call, state, &project.name);
    set["id"] = json!(project.id);
    ok(json!({"quota_set": set}))
}

pub async fn set(call: &Call, limits: BTreeMap<String, Option<u64>>) -> Result<()> {
    check_no_user(call)?;
    let (body, intent) = (SetQuota { limits }, call.intent());
    if !body.limits.is_empty() {
        call.retry(|| quotas::set(&call.app, &intent, call.id(), &body)).await?;
    }
    Ok(())
}

/// Reads the quota `name`, if the request has it, as a limit of the resource class.
pub fn read_limit(fields: &mut Fields, name: &str, class: &str) -> Result<Option<(String, Option<u64>)>> {
    match fields.number::<i64>(name)? {
        Some(..UNLIMITED) => Err(Failure::invalid(name, "must be 0 or more, or -1 for no limit")),
        limit => Ok(limit.map(|limit| (class.to_owned(), u64::try_from(limit).ok()))),
    }
}

async fn update(call: &Call) -> Reply {
    let (mut fields, mut limits) = (call.fields("quota_set").await?, BTreeMap::new());
    for (name, class) in QUOTAS {
        limits.extend(read_limit(&mut fields, name, class)?);
    }
    for (name, limit, _) in FIXED {
        fields.one_of(name, &[&limit.to_string()], "Holm has quotas only for instances, cores and ram")?;
    }
    // Holm accepts a limit below the usage without force.
    fields.flag("force")?;
    fields.finish()?;
    set(call, limits).await?;
    let state = &call.read().await?.state;
    ok(json!({"quota_set": quota_set(call, state, &call.find_project(state, call.id())?.name)}))
}

async fn delete(call: &Call) -> Reply {
    set(call, QUOTAS.iter().map(|(_, class)| ((*class).to_owned(), None)).collect()).await?;
    accepted()
}

async fn show_limits(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let named = call.asked("tenant_id").or(call.asked("project_id"));
    let project = call.find_project(state, named.unwrap_or(call.project.name()))?.name;
    let [instances, cores, ram] = QUOTAS.map(|(_, class)| amounts(state, &project, class));
    let mut absolute = json!({"maxTotalInstances": instances.0, "totalInstancesUsed": instances.1,
        "maxTotalCores": cores.0, "totalCoresUsed": cores.1, "maxTotalRAMSize": ram.0, "totalRAMUsed": ram.1,
        "maxServerMeta": METADATA_MAX, "maxPersonality": 0, "maxPersonalitySize": 0, "maxTotalKeypairs": UNLIMITED,
        "maxServerGroups": UNLIMITED, "maxServerGroupMembers": UNLIMITED, "totalServerGroupsUsed": state.groups_of(&project).count()});
    if call.version < 36 {
        for (name, value) in [
            ("maxSecurityGroups", json!(UNLIMITED)),
            ("maxSecurityGroupRules", json!(UNLIMITED)),
            ("totalSecurityGroupsUsed", json!(state.security_groups_of(&project).count())),
            ("maxTotalFloatingIps", json!(0)),
            ("totalFloatingIpsUsed", json!(0)),
        ] {
            absolute[name] = value;
        }
    }
    if call.version < 39 {
        absolute["maxImageMeta"] = json!(limits::KEYS_MAX);
    }
    ok(json!({"limits": {"absolute": absolute, "rate": []}}))
}
