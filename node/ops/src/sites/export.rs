//! Describes a project as a site file without secrets, and warns of everything that the file omits.

mod omissions;

use std::collections::BTreeSet;

use holm_api::CreateVm;
use holm_api::site::{ExportQuery, Link, SiteExport, label};
use holm_model::State;
use holm_model::access::AccessRole;
use holm_model::network::NetworkKind;
use holm_model::project::DEFAULT;
use holm_model::version::Feature;
use holm_site_file::{Config, ConfigKind, Declared, Live, Record, Site, to_yaml};

use self::omissions::{Omission, Omissions};
use super::{config, live};
use crate::vms::publish;
use crate::{Caller, Project, Result, checked_name};

struct Export<'a> {
    state: &'a State,
    project: &'a str,
    is_administrator: bool,
    with_addresses: bool,
    /// The keys of the records that the file owns or can adopt.
    available: BTreeSet<String>,
    omitted: Omissions,
}

pub fn export(state: &State, caller: &Caller, project: &Project, query: &ExportQuery) -> Result<SiteExport> {
    let known = project.known(state)?;
    let mut own: Vec<_> = state.fleet.sites.values().filter(|site| site.project == known).collect();
    // The undo of a file's first rollout leaves a file without records.
    if own.len() > 1 {
        own.retain(|site| !site.owned.is_empty());
    }
    let name = query
        .name
        .clone()
        .unwrap_or_else(|| if let [only] = own[..] { only.name.clone() } else { "site".to_owned() });
    checked_name(&name)?;
    let (present, applied) = (live::records(state, project, &name), state.fleet.site(known, &name));
    let mut export = Export {
        state,
        project: known,
        is_administrator: caller.role >= AccessRole::Administrator,
        with_addresses: query.with_addresses,
        available: present
            .iter()
            .filter(|(_, it)| it.foreign.is_none())
            .map(|(key, _)| key.clone())
            .collect(),
        omitted: Omissions::default(),
    };
    let mut records = Vec::new();
    for (key, it) in present {
        let is_owned = applied.is_some_and(|site| site.owned.contains_key(&key));
        records.extend(export.record(&key, it, is_owned).map(|record| Declared { line: 0, record }));
    }
    export.omitted.add_records_without_keys(state, known, export.is_administrator);
    let project = Some(known.to_owned()).filter(|name| name != DEFAULT);
    let site = Site { name, project, records, ..Site::default() };
    Ok(SiteExport { text: to_yaml(&site), warnings: export.omitted.warnings() })
}

impl Export<'_> {
    /// A record that the file owns stays in it, because applying the export would otherwise prune the record.
    fn record(&mut self, key: &str, live: Live, is_owned: bool) -> Option<Record> {
        let Live { mut record, foreign, .. } = live;
        let is_cluster_wide = match &mut record {
            Record::Link(link) if *link == Link::default() => return None,
            Record::Config(it) if it.kind.is_cluster_wide() && !self.is_administrator => return None,
            Record::Config(it) if it.kind.is_policy() => {
                config::drop_defaults(it);
                if it.values.is_empty() {
                    return None;
                }
                true
            }
            Record::Config(it) => it.kind.is_cluster_wide(),
            Record::Link(_) | Record::BackupSchedule(_) => true,
            _ => false,
        };
        if is_cluster_wide && self.project != DEFAULT && !is_owned {
            return self.omit(Omission::ClusterWide, label(key));
        }
        // A file may declare a flavor that it cannot own, and its VMs need the flavor in another cluster.
        if let Some(why) = foreign.filter(|_| record.section() != ConfigKind::Flavor.section()) {
            return self.omit(Omission::Foreign(why), label(key));
        }
        match &mut record {
            Record::Config(it) => return self.without_secrets(key, it.clone(), is_owned),
            Record::Image(it) => self.omitted.add(Omission::ImageSources, &it.name),
            // A file that states the default of an open cluster would turn the encryption off in a closed one.
            Record::Network(it) => {
                let network = self.state.find_network(self.project, &it.name);
                let is_chosen = network.is_some_and(|it| it.is_nat() && it.settings.is_encryption_chosen);
                it.encrypted = it.encrypted.filter(|_| is_chosen);
                it.allow.take_if(|allowed| allowed.is_empty());
            }
            Record::Vm(it) => self.vm(&mut it.request),
            _ => {}
        }
        Some(record)
    }

    fn without_secrets(&mut self, key: &str, mut it: Config, is_owned: bool) -> Option<Record> {
        if !self.state.supports(Feature::SiteAccess) {
            return self.omit(Omission::Version, label(key));
        }
        let secrets = it.take_secrets();
        if !secrets.is_empty() {
            let record = format!("{} ({})", label(key), secrets.join(", "));
            // Another cluster would refuse the whole file for this record.
            if !is_owned {
                return self.omit(Omission::RecordsWithSecrets, record);
            }
            self.omitted.add(Omission::Secrets, &record);
        }
        Some(Record::Config(it))
    }

    fn vm(&mut self, request: &mut CreateVm) {
        let (state, project) = (self.state, self.project);
        let mut has_lost_rule = false;
        for others in [&mut request.same_host, &mut request.different_host] {
            let count = others.len();
            others.retain(|other| self.available.contains(&format!("vms/{other}")));
            has_lost_rule |= others.len() < count;
        }
        let mut has_lost_address = false;
        for port in request.networks.iter_mut().flatten().filter(|_| !self.with_addresses) {
            let is_lan = state
                .find_usable_network(project, &port.network)
                .is_some_and(|it| matches!(it.kind, NetworkKind::Bridge(_)));
            (port.ip, port.mac) = (port.ip.take().filter(|_| is_lan), None);
            has_lost_address = true;
        }
        let has_reserved_port = publish::refuse_standard(&request.publish).is_err();
        request.allow_reserved_ports = has_reserved_port && self.is_administrator;
        let vm = state.find_vm(project, &request.name);
        let of_flavor =
            state.find_flavor(&request.flavor).map(|it| it.extra_specs.clone()).unwrap_or_default();
        for (omission, applies) in [
            (Omission::Passwords, request.password_hash.take().is_some()),
            (Omission::UserData, request.user_data.take().is_some()),
            (Omission::HostRules, has_lost_rule),
            (Omission::Addresses, has_lost_address),
            (Omission::ReservedPorts, has_reserved_port && !self.is_administrator),
            (Omission::Nodes, request.node.is_some()),
            (Omission::Isos, vm.is_some_and(|vm| vm.isos().next().is_some())),
            (Omission::ExtraSpecs, vm.is_some_and(|vm| vm.spec.extra_specs != of_flavor)),
            (Omission::AcceptedRisks, vm.is_some_and(|vm| state.accepted_risks.contains_key(&vm.id))),
        ] {
            if applies {
                self.omitted.add(omission, &request.name);
            }
        }
    }

    fn omit(&mut self, omission: Omission, record: String) -> Option<Record> {
        self.omitted.add(omission, &record);
        None
    }
}
