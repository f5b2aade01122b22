//! The output for the audit log. Scripts rely on the columns in a pipe, so a terminal has its own.

use holm_api::AuditRecord;

use super::Record;
use super::event::to_the_second;
use crate::output::fit::{folded, wrapped};
use crate::output::table::Table;
use crate::output::text::Now;

/// The first four always appear, and the others if they leave `ACTION_ENOUGH` for the action.
const IN_TERMINAL: [&str; 6] = ["ACTION", "ACTOR", "RESULT", "AT", "FROM", "NODE"];
const ACTION_ENOUGH: usize = 36;
const ACTION_MIN: usize = 16;
const INDENT: &str = "  ";

impl Record for AuditRecord {
    const COLUMNS: &'static [&'static str] =
        &["AT", "NODE", "ACTOR", "FROM", "REQUEST", "PROJECT", "RESULT", "NAMES", "CELL", "ACTION"];

    fn name(&self) -> String {
        self.id.clone()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        let reason = self.reason.iter().map(|reason| format!(": {reason}"));
        vec![
            self.at.to_string(),
            self.node.clone(),
            self.actor.clone().unwrap_or_default(),
            self.from.clone(),
            marked(self, &self.what),
            self.project.clone().unwrap_or_default(),
            [status(self)].into_iter().chain(reason).chain(left_out(self)).collect(),
            self.names.join(", "),
            self.cell.clone().unwrap_or_default(),
            action(self),
        ]
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join("  ") + "\n"
    }
}

fn status(record: &AuditRecord) -> String {
    record.status.map_or_else(|| "no answer".to_owned(), |status| status.to_string())
}

fn left_out(record: &AuditRecord) -> Option<String> {
    (record.left_out > 0).then(|| format!(" (and {} similar requests)", record.left_out))
}

fn marked(record: &AuditRecord, text: &str) -> String {
    if record.dry_run { format!("{text} (dry run)") } else { text.to_owned() }
}

fn action(record: &AuditRecord) -> String {
    marked(record, record.summary.as_deref().unwrap_or(&record.what))
}

/// The table for a terminal of `width` columns. The rest of a long action and the reason of a refusal follow their row.
pub fn for_terminal(records: &[AuditRecord], width: usize) -> String {
    let table = |columns: usize, first_line: &dyn Fn(&AuditRecord) -> String| {
        let mut table = Table::new(&IN_TERMINAL[..columns]);
        for it in records {
            let actor = it.actor.clone().unwrap_or_default();
            let cells =
                [first_line(it), actor, status(it), to_the_second(&it.at), it.from.clone(), it.node.clone()];
            table.row(cells[..columns].to_vec());
        }
        table
    };
    let space =
        |columns| (width + IN_TERMINAL[0].len()).saturating_sub(table(columns, &|_| String::new()).width());
    let columns = (5..=IN_TERMINAL.len()).rev().find(|columns| space(*columns) >= ACTION_ENOUGH).unwrap_or(4);
    let action_width = space(columns).max(ACTION_MIN);
    let lines =
        |record: &AuditRecord| wrapped(&action(record), action_width, width.max(ACTION_MIN) - INDENT.len());
    let rendered = table(columns, &|record| lines(record).swap_remove(0)).render();
    let mut rows = rendered.split_inclusive('\n');
    let mut text = rows.next().unwrap_or_default().to_owned();
    for (row, record) in rows.zip(records) {
        let reason: String = record.reason.iter().cloned().chain(left_out(record)).collect();
        let rest = width.max(ACTION_MIN) - INDENT.len();
        let more = lines(record).into_iter().skip(1).chain(wrapped(&reason, rest, rest));
        text += row;
        text.extend(more.filter(|line| !line.is_empty()).map(|line| format!("{INDENT}{line}\n")));
    }
    let hidden = IN_TERMINAL[columns..].iter().chain(&["PROJECT", "REQUEST"]).copied().collect::<Vec<_>>();
    if !records.is_empty() {
        text +=
            &folded(&format!("\ncolumns that only a pipe or -o json shows: {}\n", hidden.join(", ")), width);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::record::fixtures::{at, id};
    use crate::output::record::tests::all_formats;

    #[test]
    fn audit_records() {
        let write = AuditRecord {
            id: id(7).to_string(),
            at: at("11:55:00"),
            node: "n1".into(),
            actor: Some("ci".into()),
            project: Some("shop".into()),
            from: "192.0.2.7:4000".into(),
            what: "POST /v1/vms".into(),
            status: Some(202),
            reason: None,
            left_out: 0,
            names: vec!["VM web".into()],
            dry_run: false,
            summary: Some("Create VM web@berlin".into()),
            cell: Some("berlin".into()),
            cell_id: Some(id(8)),
            person: None,
            vms: vec![id(9)],
        };
        let reason = Some("this cluster requires an access token".into());
        let refused = AuditRecord {
            actor: None,
            project: None,
            what: "GET /v1/vms".into(),
            status: Some(401),
            reason,
            left_out: 812,
            names: Vec::new(),
            summary: None,
            ..write.clone()
        };
        let long = AuditRecord {
            actor: Some("anna.schmidt@shops.example".into()),
            summary: Some(
                "Change VM till@berlin: protection off, memory 4096 MiB, tags and description".into(),
            ),
            ..write.clone()
        };
        let text = for_terminal(&[long, refused.clone()], 80);
        assert!(text.starts_with("ACTION ") && text.lines().all(|line| line.len() <= 80), "{text}");
        assert!(["description", "access token", "812"].iter().all(|it| text.contains(it)), "{text}");
        insta::assert_snapshot!(all_formats(&[write, refused]));
    }
}
