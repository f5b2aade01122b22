//! The policies of the cluster, the scheduler and alerts in the form of a site file.
//!
//! Compared records omit their defaults. Open settings are the exception, because their omission means the present value.

use std::sync::LazyLock;

use holm_api::{PatchAlertPolicy, PatchClusterPolicy, SetSchedulerPolicy};
use holm_model::State;
use holm_model::policy::WEIGHERS;
use holm_node_base::app::App;
use holm_site_file::{Config, ConfigKind};
use serde_json::{Map, Value, json};

use super::values::typed;
use crate::placement::convert::thousandths;
use crate::{Failure, Intent, Result, alerts, cluster, placement, replication};

pub fn shown(state: &State) -> [Config; 3] {
    let mut policies = in_full(state);
    policies.iter_mut().for_each(drop_implied);
    policies
}

fn in_full(state: &State) -> [Config; 3] {
    let (it, copies) = (&state.policy, &state.policy.replication);
    let policy = PatchClusterPolicy {
        lease_ttl_ms: Some(it.lease_ttl_ms),
        margin_ms: Some(it.margin_ms),
        autostart_wait_ms: Some(it.autostart_wait_ms),
        migrations_per_node: Some(it.migrations_per_node),
        trash_ms: Some(it.trash_ms),
        fixed_addresses: Some(it.fixed_addresses),
        migration_bandwidth_bytes_per_s: Some(it.migration_rate_bytes_per_s.unwrap_or(0)),
        replace_copy_after_ms: Some(copies.replace_after_ms.unwrap_or(0)),
        verify_copies_every_ms: Some(copies.verify_every_ms.unwrap_or(0)),
        resync_bandwidth_bytes_per_s: Some(copies.resync_rate_bytes_per_s),
        trusted_link: Some(link_text(copies.trusted_link)),
    };
    let it = placement::policy::shown_policy(state);
    let scheduler = SetSchedulerPolicy {
        filters: Some(it.filters),
        weighers: None,
        max_instances_per_host: Some(it.max_instances_per_host),
        max_io_ops_per_host: Some(it.max_io_ops_per_host),
        isolated_images: Some(it.isolated_images),
        isolated_nodes: Some(it.isolated_nodes),
        restrict_isolated_hosts_to_isolated_images: Some(it.restrict_isolated_hosts_to_isolated_images),
        reserve_after_s: Some(it.reserve_after_s),
        build_timeout_s: Some(it.build_timeout_s),
        n_plus_one: Some(it.n_plus_one),
        preemption: Some(it.preemption),
    };
    let mut scheduler = json!(scheduler);
    scheduler["weighers"] =
        shown_weighers(WEIGHERS.iter().map(|(name, _)| (*name, state.scheduler.multiplier(name))));
    [
        Config::new(ConfigKind::Policy, json!(policy)),
        Config::new(ConfigKind::Scheduler, scheduler),
        Config::new(ConfigKind::AlertPolicy, json!(state.alerts.policy)),
    ]
}

fn link_text(subnet: Option<ipnet::IpNet>) -> String {
    subnet.map_or_else(|| "none".to_owned(), |subnet| subnet.to_string())
}

/// The multipliers that differ from their defaults, as decimal texts.
fn shown_weighers<'a>(multipliers: impl Iterator<Item = (&'a str, i64)>) -> Value {
    let changed = multipliers.filter(|(name, by)| !WEIGHERS.iter().any(|it| it.0 == *name && it.1 == *by));
    Value::Object(
        changed.map(|(name, by)| (name.to_owned(), Value::String(decimal(by).to_string()))).collect(),
    )
}

fn decimal(thousandths: i64) -> f64 {
    thousandths as f64 / 1e3
}

/// The multipliers of the record, in thousandths.
fn read_weighers(it: &Config) -> Result<Vec<(&str, i64)>> {
    let mut multipliers = Vec::new();
    for (name, value) in it.values.get("weighers").and_then(Value::as_object).into_iter().flatten() {
        let field = format!("weighers.{name}");
        let number = value.as_str().and_then(|text| text.trim().parse::<f64>().ok());
        let number = number.ok_or_else(|| Failure::invalid(&field, "must be a number such as -1 or 2.5"))?;
        multipliers.push((name.as_str(), thousandths(&field, number)?));
    }
    Ok(multipliers)
}

fn defaults(kind: ConfigKind) -> &'static Map<String, Value> {
    static DEFAULTS: LazyLock<[Config; 3]> = LazyLock::new(|| in_full(&State::default()));
    &DEFAULTS.iter().find(|it| it.kind == kind).expect("the kind is that of a policy").values
}

/// Removes the values that an omitted key means.
fn drop_implied(it: &mut Config) {
    let kind = it.kind;
    it.values.retain(|api, value| kind.is_open(api) || defaults(kind).get(api) != Some(&*value));
}

/// Removes the values of a policy that a new cluster has too.
pub fn drop_defaults(it: &mut Config) {
    let defaults = defaults(it.kind);
    it.values.retain(|api, value| defaults.get(api) != Some(&*value));
}

pub fn canonical(state: &State, project: &str, it: &mut Config) -> Result<()> {
    if it.values.contains_key("trusted_link") {
        let body: PatchClusterPolicy = typed(it)?;
        let subnet = replication::policy::merged(state.policy.replication, &body)?.trusted_link;
        it.values.insert("trusted_link".to_owned(), link_text(subnet).into());
    }
    if it.kind == ConfigKind::Scheduler {
        canonical_scheduler(state, project, it)?;
    }
    drop_implied(it);
    Ok(())
}

fn canonical_scheduler(state: &State, project: &str, it: &mut Config) -> Result<()> {
    let body = scheduler_request(it)?;
    if body.filters.as_ref().is_some_and(Vec::is_empty) {
        return Err(Failure::invalid("filters", "cannot be empty. Omit the key for the default filters"));
    }
    let shown = placement::policy::shown_policy(state).isolated_images;
    let image = |name: &String| match state.find_usable_image(project, name) {
        _ if name.contains('/') || shown.contains(name) => name.clone(),
        Some(image) => format!("{}/{}", image.project, image.name),
        None => format!("{project}/{name}"),
    };
    let node = |name: &String| state.find_node(name).map_or_else(|| name.clone(), |node| node.name.clone());
    let weighers = shown_weighers(read_weighers(it)?.into_iter());
    it.values.insert("weighers".to_owned(), weighers);
    it.values
        .insert("isolated_images".to_owned(), body.isolated_images.iter().flatten().map(image).collect());
    it.values.insert("isolated_nodes".to_owned(), body.isolated_nodes.iter().flatten().map(node).collect());
    Ok(())
}

/// The request turns off the weighers that it does not name, so it gets the defaults too.
fn scheduler_request(it: &Config) -> Result<SetSchedulerPolicy> {
    let mut weighers = Map::new();
    for (name, by) in WEIGHERS.iter().filter(|(_, by)| *by != 0) {
        weighers.insert((*name).to_owned(), decimal(*by).into());
    }
    for (name, by) in read_weighers(it)? {
        weighers.insert(name.to_owned(), decimal(by).into());
    }
    let mut request = it.clone();
    request.values.insert("weighers".to_owned(), Value::Object(weighers));
    typed(&request)
}

pub async fn put(app: &App, intent: &Intent, it: &Config) -> Result<()> {
    let mut full = Config { kind: it.kind, values: defaults(it.kind).clone() };
    full.values.retain(|api, _| !it.kind.is_open(api));
    full.values.extend(it.values.clone());
    match it.kind {
        ConfigKind::Scheduler => {
            placement::policy::set(app, intent, Some(&scheduler_request(&full)?)).await?
        }
        ConfigKind::AlertPolicy => {
            alerts::set_policy(app, intent, &typed::<PatchAlertPolicy>(&full)?).await?
        }
        _ => cluster::set_policy(app, intent, &typed::<PatchClusterPolicy>(&full)?).await?,
    };
    Ok(())
}
