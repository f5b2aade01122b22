//! The conditions of a query on the content of audit records.

use std::time::{SystemTime, UNIX_EPOCH};

use holm_api::AuditQuery;
use holm_model::names::split_cell;
use holm_model::{Kind, State, Timestamp};
use uuid::Uuid;

use super::notes::backup_name;
use super::record::Record;
use crate::host::clock::timestamp;

/// The default accepts every record.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// The first and the last time, in the format of the log.
    pub since: Option<String>,
    pub until: Option<String>,
    /// A name, or the id of a person.
    pub caller: Option<String>,
    /// The people whom `caller` names. Their tokens have other names.
    pub people: Vec<Uuid>,
    pub project: Option<String>,
    /// A name or an id.
    pub cell: Option<String>,
    /// Replaces `cell` if that means this cluster, whose records may have no cell.
    pub own_site: Option<String>,
    pub vm: Option<WantedVm>,
    pub only_refusals: bool,
    pub hides_handshakes: bool,
}

/// A VM that need not exist any more.
#[derive(Clone, Debug)]
pub struct WantedVm {
    /// As in [`Record::names`], for the VM itself, its item in the trash and its backups.
    names: [String; 3],
    project: Option<String>,
    cell: Option<String>,
    /// `cell` means this cluster, whose records may have no cell.
    is_here: bool,
    /// The VMs that have the name now. Their earlier records can have another name or cell.
    ids: Vec<Uuid>,
}

impl WantedVm {
    /// `text` is an id or `[PROJECT/]NAME[@CELL]`.
    fn of(text: &str, state: &State) -> Self {
        let (name, cell) = split_cell(text);
        let is_here = cell.is_some_and(|cell| state.is_own_site(cell));
        let (project, name) =
            name.split_once('/').map_or((None, name), |(project, name)| (Some(project), name));
        let is_named =
            |own_project: &str, own: &str| own == name && project.is_none_or(|it| it == own_project);
        let here =
            state.vms.values().filter(|vm| (cell.is_none() || is_here) && is_named(&vm.project, &vm.name));
        let in_cells = state.cells.vms().values().filter(|vm| {
            let own = vm.cell.and_then(|id| state.cells.cells.get(&id)).map(|own| own.name.as_str());
            is_named(vm.project(), vm.name()) && (cell.is_none() || cell == own)
        });
        Self {
            names: [format!("{} {name}", Kind::Vm), format!("{} {name}", Kind::Trash), backup_name(name)],
            project: project.map(str::to_owned),
            cell: cell.map(str::to_owned),
            is_here,
            ids: here
                .map(|vm| vm.id.0)
                .chain(in_cells.map(|vm| vm.id.0))
                .chain(Uuid::parse_str(name).ok())
                .collect(),
        }
    }

    fn is_in(&self, record: &Record) -> bool {
        record.vms.iter().any(|id| self.ids.contains(id))
            || self.names.iter().any(|name| record.names.contains(name))
                // Releases up to 0.5.0 did not always record the project.
                && (record.project.is_none() || fits(self.project.as_deref(), record.project.as_deref(), None))
                && (self.is_here && record.cell.is_none()
                    || fits(self.cell.as_deref(), record.cell.as_deref(), record.cell_id))
    }
}

impl Filter {
    /// # Errors
    /// The invalid parameter, and the reason.
    pub fn of(query: &AuditQuery, state: &State) -> Result<Self, (&'static str, String)> {
        let own_site = query.cell.clone().filter(|cell| state.is_own_site(cell));
        Ok(Self {
            since: query.since.as_deref().map(|text| time("since", text)).transpose()?,
            until: query.until.as_deref().map(|text| time("until", text)).transpose()?,
            caller: query.actor.clone(),
            people: query.actor.iter().flat_map(|name| people_named(state, name)).collect(),
            project: query.project.clone(),
            cell: query.cell.clone().filter(|_| own_site.is_none()),
            own_site,
            vm: query.vm.as_deref().map(|text| WantedVm::of(text, state)),
            only_refusals: query.refused,
            hides_handshakes: query.hide_handshakes,
        })
    }

    /// Whether a record of this time can match, which is known before its line is parsed.
    pub fn has_time(&self, at: &str) -> bool {
        self.since.as_deref().is_none_or(|since| at >= since)
            && self.until.as_deref().is_none_or(|until| at <= until)
    }

    pub fn has(&self, record: &Record) -> bool {
        self.has_time(&record.at)
            && (self.caller.as_deref().is_none_or(|wanted| is_caller(wanted, record))
                || record.person.is_some_and(|id| self.people.contains(&id)))
            && fits(self.project.as_deref(), record.project.as_deref(), None)
            && fits(self.cell.as_deref(), record.cell.as_deref(), record.cell_id)
            && (record.cell.is_none()
                || fits(self.own_site.as_deref(), record.cell.as_deref(), record.cell_id))
            && self.vm.as_ref().is_none_or(|vm| vm.is_in(record))
            && (record.is_refusal() || !self.only_refusals)
            && !(self.hides_handshakes && record.is_handshake())
    }
}

/// A name from the provider does not count, because the person may have chosen that of another.
fn people_named(state: &State, name: &str) -> Vec<Uuid> {
    let people = state.access.people.values();
    let named =
        people.filter(|it| it.name.eq_ignore_ascii_case(name) || it.display_name.as_deref() == Some(name));
    named.map(|it| it.id).collect()
}

fn is_caller(wanted: &str, record: &Record) -> bool {
    record.caller.as_ref().is_some_and(|name| name.eq_ignore_ascii_case(wanted))
        || fits(Some(wanted), None, record.person)
}

fn fits(wanted: Option<&str>, name: Option<&str>, id: Option<Uuid>) -> bool {
    wanted.is_none_or(|wanted| name == Some(wanted) || id.is_some_and(|id| Uuid::try_parse(wanted) == Ok(id)))
}

fn time(parameter: &'static str, text: &str) -> Result<String, (&'static str, String)> {
    let with_offset = text.parse::<jiff::Timestamp>().ok().and_then(|time| SystemTime::try_from(time).ok());
    let since_1970 = with_offset
        .or_else(|| humantime::parse_rfc3339_weak(text).ok())
        .and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    let ms = since_1970.and_then(|since| u64::try_from(since.as_millis()).ok());
    ms.map(|ms| timestamp(Timestamp(ms)).0)
        .ok_or_else(|| (parameter, format!("{text:?} is not a valid time. Write it as 2026-11-30T12:35:44Z")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const ID: &str = "00000000-0000-0000-0000-000000000007";

    #[test]
    fn deleted_vm_is_found_by_name_cell_person_and_time() {
        let record = Record {
            at: "2026-12-23T19:00:00.000Z".into(),
            caller: Some("ben".into()),
            person: Some(Uuid::from_u128(7)),
            project: Some("shop".into()),
            cell: Some("berlin".into()),
            names: vec!["VM till".into()],
            vms: vec![Uuid::from_u128(7)],
            ..Record::default()
        };
        for (parameter, matching, other) in [
            ("vm", "till", "til"),
            ("vm", "till@berlin", "till@bonn"),
            ("vm", "shop/till@berlin", "default/till"),
            ("vm", ID, "00000000-0000-0000-0000-000000000008"),
            ("cell", "berlin", "bonn"),
            ("actor", "ben", "anna"),
            ("actor", ID, ""),
            ("actor", "Ben", "Be"),
            ("since", "2026-12-23T20:00:00+01:00", "2026-12-23T19:00:00-01:00"),
            ("since", "2026-12-23T19:00:00Z", "2026-12-23T19:00:01Z"),
            ("until", "2026-12-23T19:00:00Z", "2026-12-23T18:59:59Z"),
        ] {
            let found = [matching, other].map(|value| {
                let query = serde_json::from_value(json!({ parameter: value })).unwrap();
                Filter::of(&query, &State::default()).unwrap().has(&record)
            });
            assert_eq!(found, [true, false], "{parameter}={matching}");
        }
    }

    #[test]
    fn records_without_a_project_or_cell_are_found() {
        let filter = Filter {
            vm: Some(WantedVm::of("default/till", &State::default())),
            own_site: Some("office".into()),
            ..Filter::default()
        };
        let record = Record { names: vec!["VM till".into()], ..Record::default() };
        assert!(filter.has(&record));
        assert!(!filter.has(&Record { cell: Some("berlin".into()), ..record }));
    }

    #[test]
    fn hiding_handshakes_keeps_refused_requests() {
        let filter = Filter { hides_handshakes: true, ..Filter::default() };
        let refused = |path: &str| Record { path: path.into(), status: Some(401), ..Record::default() };
        assert!(!filter.has(&refused("connect")));
        assert!(filter.has(&refused("/v1/vms")) && filter.has(&refused("join n4")));
    }
}
