//! The output for cells and for the top.

use holm_api::cell::CellStandby;
use holm_api::release::HostSummary;
use holm_api::rollout::{CellSite, CellSiteState};
use holm_api::{Cell, Top};

use super::cell_node::explanation;
use super::{Record, field, optional};
use crate::output::table::{self, Table};
use crate::output::text::{self, Now};

impl Record for Cell {
    const COLUMNS: &'static [&'static str] = &[
        "NAME",
        "STATUS",
        "NODES",
        "VMS",
        "FREE MEMORY",
        "JOINED",
        "OLDEST BACKUP",
        "LABELS",
        "PROBLEMS",
        "REVISION",
        "LOCAL EDITS",
        "RELEASE",
        "NEEDS REBOOT",
    ];
    const SPARE: &'static [&'static str] = &["JOINED", "LABELS", "FREE MEMORY"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        let free: u64 = self.zones.values().map(|zone| zone.free.memory_mib).sum();
        vec![
            self.name.clone(),
            status(self, now),
            nodes(self),
            self.vms.to_string(),
            if self.zones.is_empty() { "-".to_owned() } else { text::bytes(free << 20) },
            now.age(&self.joined_at),
            backups(self, now),
            if self.labels.is_empty() { "-".to_owned() } else { labels(self) },
            problem_count(self),
            revisions(self),
            edit_count(self),
            hosts(self, |hosts| &hosts.releases),
            hosts(self, |hosts| &hosts.pending_reboots),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let fields = table::fields(&[
            field("Name", &self.name),
            field("Id", self.id),
            field("Status", status(self, now)),
            optional(
                "Heartbeat",
                self.interval_s.map(|seconds| {
                    format!(
                        "up to {seconds}s agreed (in use: see `holm --in-cell {} cluster link`)",
                        self.name
                    )
                }),
            ),
            optional("Drain waits", self.drain_waits_for.as_ref()),
            field("Problems", problems(self)),
            optional(
                "Node faults",
                Some(Vec::from_iter(self.faulty_nodes.iter().filter_map(explanation)).join("\n"))
                    .filter(|it| !it.is_empty()),
            ),
            field("Site files", Vec::from_iter(self.sites.iter().map(revision)).join("\n")),
            field("Local edits", edits(self)),
            field("Nodes", nodes(self)),
            field("Release", hosts(self, |hosts| &hosts.releases)),
            optional("Upgrade", self.upgrade_advice.as_ref()),
            field("Needs reboot", hosts(self, |hosts| &hosts.pending_reboots)),
            field("VMs", format!("{}, and {} being handed over", self.vms, self.vms_coming)),
            field("Oldest backup", backups(self, now)),
            optional("Labels", Some(labels(self)).filter(|text| !text.is_empty())),
            field("Joined", format!("{} ago ({})", now.age(&self.joined_at), self.joined_at)),
            field("Revision", self.revision),
        ]);
        if self.zones.is_empty() {
            return fields;
        }
        let mut zones = Table::new(&["ZONE", "FREE", "LARGEST VM"]);
        let room = |room: holm_api::cell::FreeCapacity| {
            let vcpus = u32::try_from(room.vcpus).unwrap_or(u32::MAX);
            text::sizes(vcpus, room.memory_mib, room.disk_gib)
        };
        for (name, zone) in &self.zones {
            zones.row(vec![name.clone(), room(zone.free), room(zone.largest)]);
        }
        format!("{fields}\n{}", zones.render())
    }

    fn footer(cells: &[Self]) -> Vec<String> {
        let mut lines = Vec::new();
        if cells.iter().any(|cell| !cell.up && cell.faulty_nodes.is_empty()) {
            lines.push(
                "The VMs of a disconnected cell keep running. Lists show their last reported state."
                    .to_owned(),
            );
        }
        let faulty = cells.iter().find(|cell| !cell.faulty_nodes.is_empty());
        lines.extend(faulty.map(|cell| {
            format!("For the faults that the machines report, run `holm cell node list {}`.", cell.name)
        }));
        lines.extend(cells.iter().find_map(|cell| cell.upgrade_advice.clone()));
        lines.extend(cells.iter().find(|cell| cell.up && problem_total(cell) > 0).map(check_advice));
        lines
    }
}

fn hosts(cell: &Cell, names: fn(&HostSummary) -> &Vec<String>) -> String {
    match cell.hosts.as_ref().map(names) {
        None => "unknown".to_owned(),
        Some(names) if names.is_empty() => "-".to_owned(),
        Some(names) => names.join(","),
    }
}

pub fn labels(cell: &Cell) -> String {
    Vec::from_iter(cell.labels.iter().map(|(key, value)| format!("{key}={value}"))).join(",")
}

/// The age of the oldest of the VMs' latest backups.
fn backups(cell: &Cell, now: Now) -> String {
    match (&cell.oldest_backup_at, cell.vms_without_backup) {
        (_, None) => "-".to_owned(),
        (None, _) => "none".to_owned(),
        (Some(at), Some(0)) => now.age(at),
        (Some(at), Some(count)) => format!("{}, {count} without", now.age(at)),
    }
}

fn problem_total(cell: &Cell) -> usize {
    cell.problems.as_ref().map_or(0, |it| it.failing as usize + it.warnings as usize)
}

fn problem_count(cell: &Cell) -> String {
    match cell.problems.as_ref().filter(|_| cell.up).map(|it| (it.failing, it.warnings)) {
        _ if !cell.faulty_nodes.is_empty() => text::count(cell.faulty_nodes.len(), "faulty node"),
        None => "unknown".to_owned(),
        Some((0, 0)) => "none".to_owned(),
        Some((0, warnings)) => text::count(warnings as usize, "warning"),
        Some((failing, _)) => format!("{failing} failing"),
    }
}

fn check_advice(cell: &Cell) -> String {
    format!("For details of the problems, run `holm --in-cell {} check`.", cell.name)
}

fn problems(cell: &Cell) -> String {
    let total = problem_total(cell);
    let Some(problems) = cell.problems.as_ref().filter(|_| total > 0) else { return problem_count(cell) };
    let mut lines = problems.headlines.clone();
    if total > lines.len() {
        lines.push(format!("and {} more", total - lines.len()));
    }
    match cell.up {
        true => lines.push(check_advice(cell)),
        false => lines.insert(0, "unknown. The last report had these:".to_owned()),
    }
    lines.join("\n")
}

fn site_name(site: &CellSite) -> String {
    text::name_among_all(&site.project, &site.site)
}

/// For example `shop: 3 (behind, wanted 4)`.
fn revision(site: &CellSite) -> String {
    let number = |number: Option<u32>| number.map_or_else(|| "-".to_owned(), |it| it.to_string());
    let present = format!("{}: {}", site_name(site), number(site.present));
    match site.state {
        CellSiteState::Current => present,
        state => format!("{present} ({}, wanted {})", state.as_str(), number(site.wanted)),
    }
}

/// One site file, preferably one that needs attention, and otherwise the one with the latest rollout.
fn revisions(cell: &Cell) -> String {
    let shown = cell.sites.iter().max_by_key(|site| (site.state != CellSiteState::Current, site.wanted));
    match (shown, cell.sites.len()) {
        (None, _) => "-".to_owned(),
        (Some(site), 1) => revision(site),
        (Some(site), all) => format!("{} and {} more", revision(site), all - 1),
    }
}

fn edit_count(cell: &Cell) -> String {
    match cell.sites.iter().filter_map(|site| site.local_edits.as_ref()).map(Vec::len).sum::<usize>() {
        _ if cell.sites.is_empty() => "-".to_owned(),
        0 if !cell.up || cell.sites.iter().any(|site| site.local_edits.is_none()) => "unknown".to_owned(),
        0 => "none".to_owned(),
        count => count.to_string(),
    }
}

fn edits(cell: &Cell) -> String {
    let mut lines = Vec::new();
    for site in &cell.sites {
        let name = site_name(site);
        match &site.local_edits {
            Some(edits) => lines.extend(edits.iter().map(|edit| format!("{name}: {edit}"))),
            None => lines.push(format!("{name}: unknown")),
        }
    }
    if lines.is_empty() { edit_count(cell) } else { lines.join("\n") }
}

fn nodes(cell: &Cell) -> String {
    match cell.up {
        true => format!("{} of {} up", cell.nodes_up, cell.nodes),
        false => cell.nodes.to_string(),
    }
}

fn status(cell: &Cell, now: Now) -> String {
    let takes = match (cell.enabled, cell.draining) {
        (true, _) => "",
        (false, true) => ", draining",
        (false, false) => ", disabled",
    };
    match cell.up {
        true => format!("up{takes}"),
        false => format!("away for {}{takes}", now.age(&cell.up_changed_at)),
    }
}

impl Record for Top {
    const COLUMNS: &'static [&'static str] = &["TOP", "CELL", "ADDRESSES"];

    name_from_field!();

    fn row(&self, _now: Now) -> Vec<String> {
        vec![self.name.clone(), self.cell.clone(), self.addresses.join(", ")]
    }

    fn detail(&self, _now: Now) -> String {
        table::fields(&[
            field("Top", &self.name),
            field("Id", self.id),
            field("This cluster is", format!("cell {}", self.cell)),
            field("Addresses", self.addresses.join("\n")),
            optional(
                "Secret",
                (self.needs_new_secret == Some(true))
                    .then_some("to be replaced when the top is reachable and has cluster version 8"),
            ),
        ])
    }
}

impl Record for CellStandby {
    const COLUMNS: &'static [&'static str] = &["ADDRESSES"];

    fn name(&self) -> String {
        self.addresses.join(" ")
    }

    fn row(&self, _now: Now) -> Vec<String> {
        vec![self.name()]
    }

    fn detail(&self, _now: Now) -> String {
        let all = if self.addresses.is_empty() { "none".to_owned() } else { self.addresses.join("\n") };
        table::fields(&[field("Standby addresses", all)])
    }
}
