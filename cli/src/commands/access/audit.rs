//! `holm access audit`: the audit log of the cluster.

use std::collections::BTreeSet;

use holm_api::list::MAX_LIMIT;
use holm_api::{AuditLog, AuditQuery, AuditRecord};

use crate::args::access::Audit;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::audit::for_terminal;
use crate::output::{print, warn};

pub async fn run(cx: &Context, typed: Audit) -> Result<(), Error> {
    let Audit { actor, project, node, vm, cell, since, until, hide_handshakes, refused, limit: mut left } =
        typed;
    let mut query = AuditQuery {
        actor,
        project,
        node,
        since,
        refused,
        until,
        vm,
        cell,
        hide_handshakes,
        ..AuditQuery::default()
    };
    let (mut records, mut warnings) = (Vec::new(), Vec::new());
    while left > 0 {
        query.limit = Some(left.min(MAX_LIMIT));
        let page: AuditLog = cx.client.get(&path::with_query("/v1/audit", &query, &[])).await?;
        left = left.saturating_sub(u32::try_from(page.items.len()).unwrap_or(u32::MAX));
        records.extend(page.items);
        let unanswered = page.unanswered.iter().map(|node| {
            format!("the audit records of node `{}` may be incomplete: {}", node.node, node.reason)
        });
        for warning in unanswered.chain(page.gaps.into_iter().map(|gap| gap.message)) {
            if !warnings.contains(&warning) {
                warnings.push(warning);
            }
        }
        query.marker = page.next;
        if query.marker.is_none() {
            break;
        }
    }
    match cx.output.width {
        Some(width) => print(&for_terminal(&records, width))?,
        None => cx.output.list(&records)?,
    }
    warnings.extend(omissions(&query, &records));
    warn(&warnings);
    Ok(())
}

/// Explains why the options may hide records that the user expects. `query` has the marker of the next page.
fn omissions(query: &AuditQuery, records: &[AuditRecord]) -> Vec<String> {
    let mut warnings = Vec::new();
    if query.marker.is_some() {
        warnings.push("older records are not shown. To see them, raise --limit".to_owned());
    }
    if records.is_empty() && query.until.is_some() && query.since >= query.until {
        warnings
            .push("--until is not later than --since. A date means the start of that day in UTC".to_owned());
    }
    let names =
        [("actor", &query.actor), ("cell", &query.cell), ("project", &query.project), ("vm", &query.vm)];
    let given: Vec<_> = names
        .into_iter()
        .filter_map(|(option, name)| Some(format!("`--{option} {}`", name.as_ref()?)))
        .collect();
    if records.is_empty() && !given.is_empty() {
        warnings.push(format!(
            "no records match. Check the spelling of {}, or use fewer filters",
            given.join(" and ")
        ));
    }
    let renamed: BTreeSet<String> = records
        .iter()
        .filter(|record| record.what.ends_with("/rename") && record.status == Some(200))
        .flat_map(|record| record.vms.iter().map(ToString::to_string))
        .filter(|id| query.vm.as_ref().is_some_and(|wanted| wanted != id))
        .collect();
    warnings.extend(
        renamed
            .iter()
            .map(|id| format!("the VM was renamed. For its records under all names, use `--vm {id}`")),
    );
    warnings
}
