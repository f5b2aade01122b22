//! The output for rollouts, their plans, and pushes of images.

use holm_api::rollout::{
    CellPlan, ImagePushes, PlanGroup, Rollout, RolloutCell, RolloutPlan, RolloutState, RolloutVariables,
};
use holm_api::site::{Action, Effect, SitePlan, Stage};

use super::site::line;
use super::{Record, field, optional, project};
use crate::in_cell::from_cell;
use crate::output::table::{self, Table};
use crate::output::text::{self, Now};

impl Record for RolloutPlan {
    const COLUMNS: &'static [&'static str] = &["SITE", "CELLS"];

    fn name(&self) -> String {
        self.site.clone()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name(), self.cells.len().to_string()]
    }

    fn detail(&self, _: Now) -> String {
        let (mut table, mut notes) = (
            Table::new(&[
                "CELL",
                "WAVE",
                "CHANGES",
                "RESTARTS",
                "DESTROY DATA",
                "FAILOVER CAPACITY",
                "RESULT",
            ]),
            String::new(),
        );
        for cell in &self.cells {
            let count = |plan: &SitePlan, effect: Option<Effect>| {
                plan.changes
                    .iter()
                    .filter(|it| it.action != Action::Keep && effect.is_none_or(|effect| it.effect == effect))
                    .count()
                    .to_string()
            };
            let figures = cell.plan.as_ref().map_or_else(
                || ["-"; 4].map(str::to_owned),
                |plan| {
                    [
                        count(plan, None),
                        count(plan, Some(Effect::Restart)),
                        count(plan, Some(Effect::DestroysData)),
                        survives(plan).to_owned(),
                    ]
                },
            );
            table.row(
                [cell.cell.clone(), cell.wave.to_string()]
                    .into_iter()
                    .chain(figures)
                    .chain([result(cell).to_owned()])
                    .collect(),
            );
            let losses = cell
                .plan
                .iter()
                .filter(|plan| plan.survives_node_loss_now)
                .flat_map(|plan| plan.node_loss.clone());
            let warnings = cell.plan.iter().flat_map(|plan| plan.warnings.clone());
            notes.extend(
                cell.obstacles()
                    .into_iter()
                    .chain(losses)
                    .chain(warnings)
                    .map(|note| format!("{}: {}\n", cell.cell, from_cell(&note, &cell.cell))),
            );
        }
        let groups: String = self.groups.iter().map(group).collect();
        format!("{groups}{}{notes}", table.render())
    }
}

fn group(group: &PlanGroup) -> String {
    let changes: String =
        group.changes.iter().flat_map(|change| ["  ".to_owned(), line(change) + "\n"]).collect();
    let changes = if changes.is_empty() { "  no changes\n" } else { changes.as_str() };
    format!("In {} ({}):\n{changes}\n", text::count(group.cells.len(), "cell"), group.cells.join(", "))
}

impl Record for RolloutVariables {
    const COLUMNS: &'static [&'static str] = &["CELLS"];

    fn name(&self) -> String {
        Vec::from_iter(self.cells.keys().cloned()).join("\n")
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.cells.len().to_string()]
    }

    fn detail(&self, _: Now) -> String {
        let mut table = Table::new(&["CELL", "VARIABLE", "VALUE"]);
        for (cell, variables) in &self.cells {
            for (name, value) in variables {
                table.row([cell, name, value].map(|it| it.replace(char::is_control, " ")).to_vec());
            }
        }
        table.render()
    }
}

fn survives(plan: &SitePlan) -> &'static str {
    match (plan.node_loss.is_empty(), plan.survives_node_loss_now) {
        (true, _) if plan.changes.iter().all(|change| !change.record.starts_with("vms/")) => "unchanged",
        (true, _) => "enough",
        (false, true) => "no longer survives a node loss",
        (false, false) => "already too little",
    }
}

fn result(cell: &CellPlan) -> &'static str {
    match &cell.plan {
        _ if cell.is_away => "away, so unknown",
        None if cell.problem.is_none() => "too old to plan",
        Some(plan) if plan.changes.iter().any(|change| change.effect == Effect::DoesNotFit) => {
            "lacks capacity"
        }
        _ if cell.obstacles().is_empty() => "ready",
        _ => "refused",
    }
}

fn state(rollout: &Rollout) -> &'static str {
    match (rollout.is_undo, rollout.state) {
        (true, RolloutState::Running) => "undoing",
        (true, RolloutState::Done) if has_late_cells(rollout) => "undo pending",
        (true, RolloutState::Done) => "undone",
        (true, RolloutState::Failed) => "undo failed",
        (true, _) if rollout.cancelled_by.is_some() => "undo cancelled",
        _ => rollout.state_name(),
    }
}

/// The name of the site file, or the work for the hosts.
pub fn subject(rollout: &Rollout) -> String {
    match (&rollout.release, rollout.reboot) {
        (Some(release), None) => format!("release {release}"),
        (Some(release), Some(_)) => format!("release {release} and reboot"),
        (None, Some(_)) => "reboot".to_owned(),
        (None, None) if rollout.update.is_some() => "update".to_owned(),
        (None, None) => rollout.site.clone(),
    }
}

fn has_late_cells(rollout: &Rollout) -> bool {
    rollout.state == RolloutState::Done && rollout.cells.iter().any(|it| !it.stage.has_ended())
}

fn is_unproven(rollout: &Rollout) -> bool {
    rollout.state == RolloutState::Done
        && !rollout.is_undo
        && (!rollout.is_for_hosts() || rollout.release.is_some() || rollout.update.is_some())
        && rollout.cells.iter().all(|it| it.stage != Stage::Succeeded || it.unproven.is_some())
}

fn counts(rollout: &Rollout) -> String {
    let count = |is_so: fn(&RolloutCell) -> bool| rollout.cells.iter().filter(|cell| is_so(cell)).count();
    let others = [
        (count(|it| it.stage == Stage::Failed), "failed"),
        (count(|it| it.stage == Stage::Skipped), "skipped"),
        (count(|it| !it.up && !it.stage.has_ended()), "away"),
        (count(|it| it.unproven.is_some()), "proved nothing"),
    ];
    let others: String = others
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, what)| format!(", {count} {what}"))
        .collect();
    format!("{} of {} succeeded{others}", count(|it| it.stage == Stage::Succeeded), rollout.cells.len())
}

impl Record for Rollout {
    const COLUMNS: &'static [&'static str] = &["NUMBER", "SITE FILE", "STATUS", "WAVE", "CELLS", "STARTED"];

    fn name(&self) -> String {
        self.id.clone()
    }

    fn row(&self, now: Now) -> Vec<String> {
        let (wave, started) =
            (format!("{}/{}", self.wave, self.waves), format!("{} ago", now.age(&self.started_at)));
        vec![self.name(), subject(self), state(self).to_owned(), wave, counts(self), started]
    }

    fn detail(&self, now: Now) -> String {
        let fields = table::fields(&[
            field("Rollout", &self.id),
            field(if self.is_for_hosts() { "Hosts" } else { "Site file" }, subject(self)),
            project(&self.project),
            optional("Allow restart", self.allow_restart.then_some("yes")),
            field("Status", state(self)),
            optional(
                "Warning",
                is_unproven(self).then(|| {
                    let change = if self.update.is_some() {
                        "update"
                    } else if self.is_for_hosts() {
                        "release"
                    } else {
                        "file"
                    };
                    format!("no cell has proved that the {change} works. Check the VMs in the cells")
                }),
            ),
            optional(
                "Warning",
                has_late_cells(self)
                    .then_some("not all cells have finished. A cell that is away continues when it returns"),
            ),
            field("Wave", format!("{} of {}", self.wave, self.waves)),
            optional("Next wave", self.soak_until.as_ref()),
            optional("Waiting", self.waiting.as_ref()),
            field("Cells", counts(self)),
            optional("New cells", self.follow.then_some("follow this rollout if they meet its selector")),
            field("Started", format!("{} ago, by {}", now.age(&self.started_at), self.actor)),
        ]);
        let (mut cells, mut notes) = (Table::new(&["CELL", "WAVE", "STATUS", "MESSAGE"]), String::new());
        for cell in &self.cells {
            let stage =
                if cell.is_released || cell.stage.has_ended() { cell.stage.as_str() } else { "not released" };
            let status =
                if cell.up || cell.stage.has_ended() { stage.to_owned() } else { format!("{stage}, away") };
            cells.row(vec![
                cell.cell.clone(),
                cell.wave.to_string(),
                status,
                from_cell(&cell.message, &cell.cell),
            ]);
            let (name, shown) = (&cell.cell, |text: &String| from_cell(text, &cell.cell));
            notes.extend(cell.unproven.iter().map(|why| format!("{name} proved nothing: {}\n", shown(why))));
            notes.extend(cell.warnings.iter().map(|warning| format!("{name}: {}\n", shown(warning))));
        }
        if self.state == RolloutState::Failed {
            let undo = if self.is_undo || self.is_for_hosts() {
                String::new()
            } else {
                format!(" To go back, run `holm rollout undo {}`.", self.id)
            };
            notes += &format!(
                "Unless a message above names another step, remove the cause and run `holm rollout resume {}`.{undo}\n",
                self.id
            );
        }
        format!("{fields}\n{}{notes}", cells.render())
    }
}

impl Record for ImagePushes {
    const COLUMNS: &'static [&'static str] = &["IMAGE", "CELLS"];

    fn name(&self) -> String {
        self.image.clone()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name(), self.cells.len().to_string()]
    }

    fn detail(&self, _: Now) -> String {
        table::fields(&Vec::from_iter(
            self.cells.iter().map(|it| field(&it.cell, if it.is_held { "held" } else { "not yet held" })),
        ))
    }
}
