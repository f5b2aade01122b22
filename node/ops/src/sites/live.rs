//! The records of a project in the form of a site file.

use std::collections::BTreeMap;

use holm_api::backups::CreateBackupSchedule;
use holm_api::{CreateNetwork, CreateSecurityGroup, CreateVm, CreateVolume, NewSecurityRule, SecurityRule};
use holm_model::State;
use holm_model::network::{Network, NetworkKind};
use holm_model::vm::{Vm, VmStatus, WantPower};
use holm_site_file::{Declared, Live, Record, Site, SiteImage, SiteVm, to_yaml};

use super::{config, link};
use crate::Project;
use crate::backups::render;
use crate::security_groups::shown_rule;
use crate::vms::recipe::recipe;
use crate::volumes::volume_names;

/// The records that the file `site` can refer to, by their keys.
pub fn records(state: &State, project: &Project, site: &str) -> BTreeMap<String, Live> {
    let (name, mut records) = (project.name(), BTreeMap::new());
    let mut add = |id: String, record: Record, is_on: bool, foreign: Option<String>| {
        // The project's own record hides a shared one of the same name.
        if foreign.is_none() || !records.contains_key(&record.key()) {
            records.insert(record.key(), Live { id, record, is_on, foreign });
        }
    };
    let shared = |owner: &str| (owner != name).then(|| format!("it belongs to project `{owner}`"));
    let is_meant = |it: &&holm_model::image::Image| {
        it.project == name || state.find_usable_image(name, &it.name).is_some_and(|found| found.id == it.id)
    };
    for it in state.images.values().filter(is_meant) {
        let image = SiteImage {
            name: it.name.clone(),
            source: None,
            sha256: Some(it.sha256.clone()),
            properties: it.properties.clone(),
        };
        add(it.id.to_string(), Record::Image(image), false, shared(&it.project));
    }
    for it in state.networks.values().filter(|it| it.is_usable_by(name)) {
        add(it.id.to_string(), Record::Network(network(it)), false, shared(&it.project));
    }
    for it in state.security_groups.values().filter(|it| it.project == name) {
        let rules =
            it.rules.iter().map(|(number, rule)| new_rule(shown_rule(state, *number, rule))).collect();
        let group = CreateSecurityGroup {
            name: it.name.clone(),
            description: it.description.clone(),
            rules: Some(rules),
        };
        add(it.id.to_string(), Record::SecurityGroup(group), false, None);
    }
    let of_drills: Vec<_> = state
        .vault
        .drill_vms
        .keys()
        .filter_map(|id| state.vms.get(id))
        .flat_map(|vm| &vm.spec.volumes)
        .collect();
    for it in state
        .volumes
        .values()
        .filter(|it| it.project == name && !it.file.is_deleting && !of_drills.contains(&&it.id))
    {
        let volume = CreateVolume {
            name: it.name.clone(),
            size_gib: state.disk_of_volume(it.id).map(|disk| disk.size_gib),
            image: None,
            path: Some(it.path.clone()).filter(|path| !path.is_empty()),
            read_only: it.read_only,
            lock: it.lock,
            no_backup: it.no_backup,
        };
        add(it.id.to_string(), Record::Volume(volume), false, None);
    }
    let is_present = |it: &&Vm| {
        it.project == name && it.status != VmStatus::Deleting && !state.vault.drill_vms.contains_key(&it.id)
    };
    for it in state.vms.values().filter(is_present) {
        let foreign = it.from_top.then(|| "the top has created it. Change it there".to_owned());
        let is_on = it.power.want == WantPower::On || state.starts_again(it);
        add(it.id.to_string(), Record::Vm(Box::new(vm(state, project, it, is_on))), is_on, foreign);
    }
    if !project.is_only() {
        add("link".to_owned(), Record::Link(link::live(state)), false, None);
        for it in state.vault.schedules.values() {
            add(it.name.clone(), Record::BackupSchedule(schedule(render::schedule(state, it))), false, None);
        }
    }
    records.extend(config::records(state, project).into_iter().map(|it| (it.record.key(), it)));
    for other in state
        .fleet
        .sites
        .values()
        .filter(|other| (other.project.as_str(), other.name.as_str()) != (name, site))
    {
        for (key, owned) in &other.owned {
            if let Some(live) = records.get_mut(key).filter(|live| Some(&live.id) == owned.id.as_ref()) {
                live.foreign.get_or_insert_with(|| format!("it belongs to site file `{}`", other.name));
            }
        }
    }
    records
}

pub fn network(it: &Network) -> CreateNetwork {
    let bridge = if let NetworkKind::Bridge(bridge) = &it.kind { Some(bridge) } else { None };
    CreateNetwork {
        name: it.name.clone(),
        kind: if bridge.is_some() { holm_api::NetworkKind::Bridge } else { holm_api::NetworkKind::Nat },
        subnet: it.subnet().map(|subnet| subnet.to_string()),
        gateway: bridge.and(it.gateway()).map(|gateway| gateway.to_string()),
        range: bridge.and(it.range()).map(|(first, last)| format!("{first}-{last}")),
        device: bridge.map(|bridge| bridge.device.clone()),
        vlan: bridge.and_then(|bridge| bridge.vlan),
        ipv6: it.settings.subnet6.is_some(),
        subnet6: it.settings.subnet6.map(|subnet| subnet.to_string()),
        resolvers: it.settings.resolvers.iter().map(ToString::to_string).collect(),
        domain: it.settings.domain.clone(),
        encrypted: Some(it.settings.is_encrypted),
        allow: Some(it.settings.allowed.iter().map(ToString::to_string).collect()),
        force: false,
    }
}

pub fn new_rule(rule: SecurityRule) -> NewSecurityRule {
    let SecurityRule {
        number: _,
        direction,
        family,
        protocol,
        ports,
        remote_subnet,
        remote_group,
        description,
    } = rule;
    NewSecurityRule { direction, family, protocol, ports, remote_subnet, remote_group, description }
}

fn vm(state: &State, project: &Project, it: &Vm, is_on: bool) -> SiteVm {
    let described = recipe(state, project, it, it.updated_at);
    let request = described.request();
    let request = CreateVm {
        flavor: state.find_flavor(&request.flavor).map(|flavor| flavor.name.clone()).unwrap_or_default(),
        volumes: volume_names(state, &it.spec.volumes),
        // A restored VM withholds it from its guest, but still has it.
        user_data: state.seeds.get(&it.id).and_then(|seed| seed.user_data.clone()),
        password_hash: state.seeds.get(&it.id).and_then(|seed| seed.password_hash.clone()),
        off: !is_on,
        readiness: None,
        ..request
    };
    SiteVm {
        request,
        snapshot_schedule: described.snapshot_schedule,
        readiness: described.readiness,
        ..SiteVm::default()
    }
}

fn schedule(it: holm_api::backups::BackupSchedule) -> CreateBackupSchedule {
    CreateBackupSchedule {
        name: it.name,
        repository: Some(it.repository),
        at: it.at,
        time_zone: Some(it.time_zone),
        project: it.project,
        vms: it.vms,
        keep: Some(it.keep),
        max_pause_s: Some(it.max_pause_s),
        check_bytes: Some(it.check_bytes),
        drill_every_s: Some(it.drill_every_s),
        replace: false,
    }
}

/// A file with the present state of the records that `wanted` names or has owned, including their secrets.
pub fn before(state: &State, project: &Project, wanted: &Site) -> String {
    let owned = state.fleet.site(project.name(), &wanted.name).map(|site| &site.owned);
    let declared: BTreeMap<String, &Record> =
        wanted.records.iter().map(|it| (it.record.key(), &it.record)).collect();
    let kept = |(key, Live { mut record, id, foreign, .. }): (String, Live)| {
        if let (Record::Vm(old), Some(Record::Vm(new))) = (&mut record, declared.get(&key)) {
            old.request.allow_reserved_ports = new.request.allow_reserved_ports;
        }
        let is_owned = owned.and_then(|owned| owned.get(&key)).is_some_and(|it| it.id.as_ref() == Some(&id));
        ((declared.contains_key(&key) || is_owned) && foreign.is_none())
            .then_some(Declared { line: 0, record })
    };
    let records = records(state, project, &wanted.name).into_iter().filter_map(kept).collect();
    to_yaml(&Site { name: wanted.name.clone(), records, ..Site::default() })
}
