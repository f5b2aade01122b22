//! Fills in the defaults of a file's records, and spells their values as the cluster does, so that they can be compared as text.

use std::collections::BTreeMap;

use holm_api::backups::CreateBackupSchedule;
use holm_api::site::{Readiness, label};
use holm_api::{CreateNetwork, NewSecurityRule, PatchNetwork, PortRequest, user_data};
use holm_model::disk_snapshot::DEFAULT_MAX_PAUSE_S;
use holm_model::flavor::Size;
use holm_model::network::{DEFAULT_NETWORK, Network, NetworkKind};
use holm_model::port::Mac;
use holm_model::reply::Kind;
use holm_model::security_group::Direction;
use holm_model::smbios::Smbios;
use holm_model::version::Feature;
use holm_model::{SecurityGroupId, State};
use holm_node_cells::exchange::WantedImage;
use holm_site_file::{Record, Site, SiteVm};

use super::{config, link, live};
use crate::backups::{CHECK_BYTES, calendar, schedules};
use crate::networks::{request, settings};
use crate::vms::{guest, port_options, publish};
use crate::{Failure, Result, checked_name, replication, require_feature, security_groups};

/// `provided` are the images of the top, whose digests count where the file gives none.
pub fn canonical(state: &State, project: &str, site: &mut Site, provided: &[WantedImage]) -> Result<()> {
    let has_default = state.find_usable_network(project, DEFAULT_NETWORK).is_some()
        || site
            .records
            .iter()
            .any(|it| matches!(&it.record, Record::Network(network) if network.name == DEFAULT_NETWORK));
    let digests: BTreeMap<&str, &String> = provided.iter().map(|it| (it.name.as_str(), &it.sha256)).collect();
    let flavors = config::flavor_sizes(site);
    for declared in &mut site.records {
        let spelled = checked_name(declared.record.name()).and_then(|()| match &mut declared.record {
            Record::Link(it) => link::canonical(state, it).map(|spelled| *it = spelled),
            Record::Image(image) => {
                let of_top = digests.get(image.name.as_str()).copied().cloned();
                image.sha256 = image.sha256.as_ref().map(|hex| hex.trim().to_ascii_lowercase()).or(of_top);
                Ok(())
            }
            Record::Network(it) => network(state, it),
            Record::SecurityGroup(group) => {
                let outgoing =
                    || vec![NewSecurityRule { direction: Direction::Egress, ..NewSecurityRule::default() }];
                group.rules.get_or_insert_with(outgoing).iter_mut().try_for_each(|it| rule(state, it))
            }
            Record::Volume(it) if it.no_backup => {
                require_feature(state, Feature::ChosenDisks, "the key `no_backup`")
            }
            Record::Volume(_) => Ok(()),
            Record::Vm(it) => vm(state, project, it, has_default, &flavors),
            Record::Config(it) => config::canonical(state, project, it),
            Record::BackupSchedule(it) => schedule(it),
        });
        spelled.map_err(|failure| {
            let detail = format!(
                "line {}: {}: {}",
                declared.line,
                label(&declared.record.key()),
                in_file_terms(&failure)
            );
            Failure { hint: failure.hint, ..Failure::new(holm_api::Code::InvalidField, detail) }
        })?;
    }
    Ok(())
}

/// The detail with the key of the file in place of the API's field.
pub fn in_file_terms(failure: &Failure) -> String {
    let field = failure.field.as_deref().unwrap_or_default();
    let key = ["_bytes_per_s", "_mib", "_gib", "_ms", "_s"].iter().find_map(|unit| field.strip_suffix(unit));
    let key = key.or(field.strip_prefix("usb_"));
    match key.zip(failure.detail.strip_prefix(field)) {
        Some((key, rest)) => format!("{key}{rest}"),
        None => failure.detail.clone(),
    }
}

fn network(state: &State, it: &mut CreateNetwork) -> Result<()> {
    let patch = PatchNetwork {
        subnet6: it.subnet6.clone(),
        resolvers: Some(it.resolvers.clone()),
        domain: it.domain.clone(),
        allow: it.allow.clone().unwrap_or_default(),
        ..Default::default()
    };
    let kind = request::kind(it)?;
    let spelled = live::network(&Network {
        id: Default::default(),
        project: String::new(),
        name: it.name.clone(),
        kind: kind.clone().unwrap_or(NetworkKind::Nat { subnet: Default::default() }),
        number: 0,
        last_given: None,
        outdated_leases: Default::default(),
        settings: settings::changed(state, Default::default(), &Default::default(), &patch)?,
        created_at: Default::default(),
        revision: Default::default(),
    });
    *it = CreateNetwork {
        subnet: kind.and(spelled.subnet.clone()),
        ipv6: it.ipv6 || spelled.ipv6,
        encrypted: it.encrypted,
        allow: it.allow.as_ref().and(spelled.allow.clone()),
        force: it.force,
        ..spelled
    };
    Ok(())
}

fn rule(state: &State, it: &mut NewSecurityRule) -> Result<()> {
    let read = security_groups::request::rule(it, &|_| Ok(SecurityGroupId::default()))?;
    *it = NewSecurityRule {
        remote_group: it.remote_group.take(),
        ..live::new_rule(security_groups::shown_rule(state, 0, &read))
    };
    Ok(())
}

fn vm(
    state: &State,
    project: &str,
    it: &mut SiteVm,
    has_default_network: bool,
    declared_flavors: &BTreeMap<String, Size>,
) -> Result<()> {
    let request = &mut it.request;
    // A rollout must not finish the upgrade of a cell.
    if request.screen && !state.supports(Feature::Screen) {
        return Err(Failure::invalid("screen", "is not available until the cluster is upgraded")
            .hint("run `holm cluster upgrade`"));
    }
    request.usb.retain(|name| !name.is_empty());
    request.smbios = request.smbios.as_ref().map(Smbios::checked).transpose()?.flatten();
    if !request.usb.is_empty() {
        require_feature(state, Feature::Usb, "the key `usb`")?;
    }
    if request.smbios.is_some() {
        require_feature(state, Feature::Smbios, "the key `smbios`")?;
    }
    if request
        .limits
        .and_then(|it| it.disk_bytes_per_s)
        .is_some_and(|it| !holm_api::vm::DISK_BYTES_PER_S.contains(&it))
    {
        return Err(Failure::invalid("limits.disk_bandwidth", "must be between 1M and 1T per second"));
    }
    request.limits = request.limits.as_ref().map(holm_api::vm::GuestLimits::checked).transpose()?.flatten();
    if request.limits.is_some() {
        require_feature(state, Feature::GuestLimits, "the key `limits`")?;
    }
    if !request.flavor.is_empty() {
        let present = state.find_flavor(&request.flavor).map(|it| (&it.name, &it.size));
        let (name, size) = present
            .or(declared_flavors.get_key_value(&request.flavor))
            .ok_or_else(|| Failure::unknown_reference("flavor", Kind::Flavor, &request.flavor))?;
        request.flavor.clone_from(name);
        request.vcpus.get_or_insert(size.vcpus);
        request.memory_mib.get_or_insert(size.memory_mib);
        request.disk_gib.get_or_insert(size.disk_gib);
    }
    request.vcpus.get_or_insert(1);
    request.memory_mib.ok_or_else(|| Failure::missing("memory", "is required for a VM without a flavor"))?;
    let references = [&request.image]
        .into_iter()
        .chain(&request.kernel)
        .chain(&request.initramfs)
        .chain(&request.group)
        .chain(&request.volumes);
    let of_ports = request
        .networks
        .iter()
        .flatten()
        .flat_map(|port| port.security_groups.iter().flatten().chain([&port.network]));
    if let Some(id) = references.chain(of_ports).find(|name| name.parse::<uuid::Uuid>().is_ok()) {
        return Err(Failure::new(
            holm_api::Code::InvalidField,
            format!("`{id}` is an id, but a site file refers to records by name"),
        ));
    }
    if let Some(listed) = holm_api::catalog::is_catalog_name(&request.image)
        .then(|| holm_api::catalog::find(&request.image))
        .flatten()
    {
        request.image = listed.image_name;
    }
    request.availability = Some(replication::availability_of(request));
    request.ssh_keys = guest::keys(state, project, request)?;
    request.keypairs.clear();
    let checked = request.user_data.as_deref().map(user_data::check).transpose();
    request.user_data = checked
        .map_err(|refusal| Failure::invalid("user_data", refusal).own_sentence())?
        .map(|read| read.text);
    request.password_hash = guest::password_hash(request)?;
    request.publish =
        publish::read_all("publish", &request.publish)?.iter().map(ToString::to_string).collect();
    let default = has_default_network
        .then(|| PortRequest { network: DEFAULT_NETWORK.to_owned(), ..PortRequest::default() });
    request.networks.get_or_insert_with(|| Vec::from_iter(default)).iter_mut().try_for_each(interface)?;
    if let Some(schedule) = &mut it.snapshot_schedule {
        schedule.max_pause_s.get_or_insert(DEFAULT_MAX_PAUSE_S);
    }
    it.readiness.as_ref().map_or(Ok(()), |check| readiness(state, check))
}

fn interface(port: &mut PortRequest) -> Result<()> {
    port.ip =
        port.ip.as_deref().map(|text| request::read_ip("ip", text)).transpose()?.map(|ip| ip.to_string());
    let mac = port.mac.as_deref().map(|text| text.trim().parse::<Mac>()).transpose();
    port.mac = mac.map_err(|error| Failure::invalid("mac", error))?.map(|mac| mac.to_string());
    for text in port.extra_addresses.iter_mut().flatten() {
        *text = port_options::read_extra_address(text)?.to_string();
    }
    Ok(())
}

fn readiness(state: &State, check: &Readiness) -> Result<()> {
    check.validate()?;
    if check.is_extended() && !state.supports(Feature::Readiness) {
        return Err(Failure::invalid(
            "readiness",
            "can have only `port`, `path` and `timeout` until the cluster is upgraded",
        )
        .hint("run `holm cluster upgrade`"));
    }
    Ok(())
}

fn schedule(it: &mut CreateBackupSchedule) -> Result<()> {
    for time in &mut it.at {
        *time = calendar::show_minute(calendar::parse_minute("at", time)?);
    }
    it.time_zone = Some(calendar::checked_zone(it.time_zone.as_deref())?);
    it.keep.get_or_insert(schedules::KEEP);
    it.max_pause_s.get_or_insert(DEFAULT_MAX_PAUSE_S);
    it.check_bytes.get_or_insert(CHECK_BYTES);
    it.drill_every_s.get_or_insert(schedules::DRILL_EVERY_S);
    Ok(())
}
