//! Flavors, server groups, USB devices, policies, alert targets and backup repositories in site files.

mod access;
mod policies;
mod repositories;
mod spelling;
mod targets;
mod usb_devices;
mod values;

use std::collections::BTreeMap;

use holm_api::{Code, CreateAlertTarget, CreateFlavor, CreateServerGroup, PatchFlavor, PatchServerGroup};
use holm_model::State;
use holm_model::flavor::Size;
use holm_node_base::app::App;
use holm_site_file::{Config, ConfigKind, ConfigStep, Live, Record, Site};
use serde_json::json;

pub use self::access::{check_access, keep_ownership};
pub use self::policies::drop_defaults;
pub use self::repositories::test_passphrases;
pub use self::spelling::canonical;
use self::values::typed;
use crate::{Failure, Intent, Project, Result, alerts, flavors, groups, usb};

/// The records of the cluster, with their secrets.
pub fn records(state: &State, project: &Project) -> Vec<Live> {
    let live =
        |id: String, config: Config| Live { id, record: Record::Config(config), is_on: false, foreign: None };
    let mut records = Vec::new();
    for it in state.groups.values().filter(|it| it.project == project.name()) {
        let values =
            json!({"name": it.name, "policy": it.policy, "max_server_per_host": it.max_server_per_host});
        records.push(live(it.id.to_string(), Config::new(ConfigKind::ServerGroup, values)));
    }
    for it in state.flavors.values() {
        let values = json!({
            "name": it.name,
            "vcpus": it.size.vcpus,
            "memory_mib": it.size.memory_mib,
            "disk_gib": it.size.disk_gib,
            "extra_specs": it.extra_specs,
        });
        let is_copy = state.top.as_ref().is_some_and(|top| top.common.flavors.contains(&it.name));
        let foreign = is_copy.then(|| "the top copies it to its cells. Change it there".to_owned());
        records.push(Live { foreign, ..live(it.id.to_string(), Config::new(ConfigKind::Flavor, values)) });
    }
    records.extend(usb_devices::records(state, project));
    if project.is_only() {
        return records;
    }
    records.extend(policies::shown(state).map(|it| live(it.name().to_owned(), it)));
    records.extend(
        state
            .alerts
            .targets
            .values()
            .map(|it| live(it.created.to_string(), targets::shown(&it.name, &it.channel))),
    );
    records
        .extend(state.vault.repositories.values().map(|it| live(it.id.to_string(), repositories::shown(it))));
    records
}

/// The sizes of the valid flavors that the file declares.
pub fn flavor_sizes(site: &Site) -> BTreeMap<String, Size> {
    let flavors = site.records.iter().filter_map(|it| match &it.record {
        Record::Config(config) if config.kind == ConfigKind::Flavor => typed::<CreateFlavor>(config).ok(),
        _ => None,
    });
    flavors
        .map(|it| (it.name, Size { vcpus: it.vcpus, memory_mib: it.memory_mib, disk_gib: it.disk_gib }))
        .collect()
}

/// Returns the warnings. `state` is the one before the step.
pub async fn make(app: &App, intent: &Intent, state: &State, step: &ConfigStep) -> Result<Vec<String>> {
    match step {
        ConfigStep::Put(it) => Box::pin(put(app, intent, state, it)).await,
        ConfigStep::Remove(it) => Box::pin(remove(app, intent, it)).await.map(|()| Vec::new()),
    }
}

async fn put(app: &App, intent: &Intent, state: &State, it: &Config) -> Result<Vec<String>> {
    match it.kind {
        ConfigKind::Flavor => return put_flavor(app, intent, state, it).await,
        ConfigKind::Repository => return Box::pin(repositories::put(app, intent, state, it)).await,
        ConfigKind::ServerGroup => put_group(app, intent, state, it).await?,
        ConfigKind::UsbDevice => return usb_devices::put(app, intent, it).await,
        ConfigKind::Policy | ConfigKind::Scheduler | ConfigKind::AlertPolicy => {
            policies::put(app, intent, it).await?
        }
        ConfigKind::AlertTarget => {
            let body: CreateAlertTarget = typed(it)?;
            alerts::create_target(app, intent, &CreateAlertTarget { replace: true, ..body }).await?;
        }
    }
    Ok(Vec::new())
}

async fn remove(app: &App, intent: &Intent, it: &Config) -> Result<()> {
    match it.kind {
        ConfigKind::Flavor => flavors::delete(app, intent, it.name()).await.map(drop),
        ConfigKind::ServerGroup => groups::delete(app, intent, it.name()).await.map(drop),
        ConfigKind::UsbDevice => usb::delete(app, intent, it.name()).await.map(drop),
        ConfigKind::AlertTarget => alerts::delete_target(app, intent, it.name()).await.map(drop),
        ConfigKind::Policy | ConfigKind::Scheduler | ConfigKind::AlertPolicy => {
            policies::put(app, intent, &Config::new(it.kind, json!({}))).await
        }
        ConfigKind::Repository => {
            Err(Failure::new(Code::WrongState, "a site file never deletes a repository"))
        }
    }
}

async fn put_flavor(app: &App, intent: &Intent, state: &State, it: &Config) -> Result<Vec<String>> {
    let body: CreateFlavor = typed(it)?;
    let Some(present) = state.find_flavor(&body.name) else {
        return flavors::create(app, intent, &body).await.map(|_| flavors::warnings(&body));
    };
    if present.extra_specs != body.extra_specs {
        let keys = present.extra_specs.keys().chain(body.extra_specs.keys());
        let extra_specs = keys.map(|key| (key.clone(), body.extra_specs.get(key).cloned())).collect();
        flavors::update(app, intent, &body.name, &PatchFlavor { extra_specs }).await?;
    }
    Ok(Vec::new())
}

async fn put_group(app: &App, intent: &Intent, state: &State, it: &Config) -> Result<()> {
    let body: CreateServerGroup = typed(it)?;
    let Some(present) = state.find_group(intent.project.name(), &body.name) else {
        return groups::create(app, intent, &body).await.map(drop);
    };
    // A patch cannot remove the limit, so it sets the default.
    let max_server_per_host = body.max_server_per_host.or(present.max_server_per_host.and(Some(1)));
    groups::update(app, intent, &body.name, &PatchServerGroup { name: None, max_server_per_host })
        .await
        .map(drop)
}

#[cfg(test)]
mod tests {
    use holm_model::access::AccessRole;

    use super::*;
    use crate::Caller;

    fn file(text: &str) -> Site {
        holm_site_file::read(&format!("version: 1\nname: shop\n{text}"), &BTreeMap::new(), &BTreeMap::new())
            .unwrap()
    }

    #[test]
    fn sections_need_their_role_and_cluster_version() {
        let operator = Caller { role: AccessRole::Operator, ..Caller::root() };
        let refusal = |caller: &Caller, text: &str| {
            let live =
                |it| Live { id: String::new(), record: Record::Config(it), is_on: false, foreign: None };
            let visible = Vec::from(policies::shown(&State::default()).map(live));
            check_access(&State::default(), caller, "default", &file(text), visible).err().map(|it| it.code)
        };
        for text in [
            "flavors: [{name: small, vcpus: 1, memory: 1G}]",
            "policy: {autostart_wait: 7m}",
            "scheduler: {weighers: {Ram: 7}}",
            "alert_policy: {delay: 7m}",
            "alert_targets: [ops]",
            "backup_repositories: [{name: nas, location: /mnt/nas}]",
        ] {
            assert_eq!(refusal(&operator, text), Some(Code::Forbidden), "{text}");
            assert_eq!(refusal(&Caller::root(), text), Some(Code::WrongState), "{text}");
        }
        // These pass the check of the role.
        for text in
            ["server_groups: [{name: a, policy: affinity}]", "scheduler: {}", "policy: {autostart_wait: 1m}"]
        {
            assert_eq!(refusal(&operator, text), Some(Code::WrongState), "{text}");
        }
        assert_eq!(refusal(&operator, "images: [debian]"), None);
    }

    #[test]
    fn defaults_in_any_spelling_equal_omitted_keys() {
        let site = file(
            "policy: {autostart_wait: 1m}\nscheduler: {weighers: {Ram: 1.0}}\nalert_policy: {delay: 15}",
        );
        for declared in site.records {
            let Record::Config(mut config) = declared.record else { panic!() };
            canonical(&State::default(), "default", &mut config).unwrap();
            assert!(config.values.is_empty(), "{:?}", config.values);
        }
    }
}
