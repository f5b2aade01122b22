//! Finds the records that none of the responding nodes has. Pure.

use std::collections::BTreeMap;

use holm_api::text::count;
use holm_api::{AuditGap, Timestamp};
use holm_model::State;
use holm_model::cell::Cell;

use super::holding::Holding;
use super::read::{Page, Selection};
use super::stream::{Class, Stream};
use crate::host::clock::timestamp;

/// The beginnings of the releases that send no records.
const EARLIER_RELEASES: [&str; 5] = ["0.1.", "0.2.", "0.3.", "0.4.", "0.5."];

/// The gaps in the period that a merged page covers.
pub fn find(page: &Page, state: &State, selection: &Selection) -> Vec<AuditGap> {
    let mut streams = BTreeMap::<&Stream, Vec<&Holding>>::new();
    for holding in &page.holdings {
        streams.entry(&holding.stream).or_default().push(holding);
    }
    let mut gaps = page.losses.clone();
    for (stream, holdings) in &streams {
        if selection.may_see(stream.source.cell_id())
            && (stream.class == Class::Refusals || !selection.filter.only_refusals)
        {
            gaps.extend(of_stream(stream, holdings));
        }
    }
    for cell in state.cells.cells.values().filter(|cell| selection.has_cell(cell.id, &cell.name)) {
        let has_sent = streams.keys().any(|stream| stream.source.cell_id() == Some(cell.id));
        if has_sent || selection.node.is_none() {
            gaps.extend(of_cell(cell, has_sent));
        }
    }
    let restores = state.generations.iter().filter(|generation| !generation.is_complete);
    gaps.extend(restores.map(|generation| of_restore(timestamp(generation.at))));
    let start = page.records.get(selection.most).map(|(key, _)| &key.at).or(selection.filter.since.as_ref());
    let end = selection.filter.until.as_ref();
    gaps.retain(|gap| {
        gap.until.as_ref().zip(start).is_none_or(|(until, start)| until.0 >= *start)
            && gap.since.as_ref().zip(end).is_none_or(|(since, end)| since.0 <= *end)
    });
    gaps.sort_by(|a, b| a.message.cmp(&b.message));
    gaps.dedup();
    gaps
}

fn of_stream(stream: &Stream, holdings: &[&Holding]) -> Vec<AuditGap> {
    let node = stream.source.full_name();
    let noun = if stream.class == Class::Refusals { "refusal" } else { "change" };
    let gap = |since: Option<&String>, until: Option<&String>, records: u64, cause: &str| {
        let amount = count(usize::try_from(records).unwrap_or(usize::MAX), noun);
        let period = match (since, until) {
            (Some(since), Some(until)) => format!(" between {since} and {until}"),
            (Some(since), None) => format!(" after {since}"),
            (None, Some(until)) => format!(" before {until}"),
            (None, None) => String::new(),
        };
        AuditGap {
            cell: stream.source.cell.clone().map(|(_, name)| name),
            node: Some(node.clone()),
            since: since.cloned().map(Timestamp),
            until: until.cloned().map(Timestamp),
            records: Some(records),
            message: format!("the audit log lacks {amount} on node `{node}`{period}: {cause}"),
        }
    };
    let mut spans: Vec<_> = holdings.iter().flat_map(|holding| &holding.spans).collect();
    spans.sort_by_key(|span| span.first);
    let (mut gaps, mut reached, mut since) = (Vec::new(), 0, None);
    for span in spans {
        let missing = span.first.saturating_sub(reached).saturating_sub(1);
        if missing > 0 {
            gaps.push(gap(
                since,
                Some(&span.since),
                missing,
                "the log reached its size limit, or could not be written",
            ));
        }
        if span.last > reached {
            (reached, since) = (span.last, Some(&span.until));
        }
    }
    let offered = holdings.iter().map(|holding| holding.offered).max().unwrap_or_default();
    let last = holdings.iter().map(|holding| holding.last).max().unwrap_or_default();
    if stream.source.cell.is_some() && last < offered {
        // A node that was restored on an empty disk counts from 1 again.
        let missing =
            if offered.number > last.number { offered.number - last.number } else { offered.number };
        let cause = holdings.iter().find_map(|holding| holding.failure.as_deref());
        gaps.push(gap(since, None, missing, cause.unwrap_or("the copy is not complete")));
    }
    gaps
}

/// A backup has no audit records, and a restored node's numbers do not show their absence.
fn of_restore(at: Timestamp) -> AuditGap {
    let message = format!(
        "audit records before {at} may be missing, because the cluster was restored or recovered at that time"
    );
    AuditGap { cell: None, node: None, since: None, until: Some(at), records: None, message }
}

/// Whether a node of the cell has a release that keeps its records to itself.
pub fn sends_no_records(cell: &Cell) -> bool {
    let mut releases =
        cell.summary.iter().flat_map(|summary| &summary.hosts).flat_map(|hosts| &hosts.releases);
    releases.any(|release| EARLIER_RELEASES.iter().any(|earlier| release.starts_with(earlier)))
}

fn of_cell(cell: &Cell, has_sent: bool) -> Option<AuditGap> {
    let name = &cell.name;
    let message = if !has_sent || sends_no_records(cell) {
        format!(
            "audit records of cell `{name}` are missing. Nodes send them from release 0.6.0 on. To read them in the cell, \
             run `holm --in-cell {name} access audit`"
        )
    } else if !cell.up {
        let since = timestamp(cell.up_changed_at);
        format!(
            "the latest audit records of cell `{name}` may be missing, because it is unreachable since {since}"
        )
    } else if cell.summary.as_ref().is_some_and(|summary| summary.nodes_up < summary.nodes) {
        format!("the latest audit records of cell `{name}` may be missing, because one of its nodes is down")
    } else {
        return None;
    };
    // The link failed some time before the top noticed it, so the start is unknown.
    Some(AuditGap { cell: Some(name.clone()), node: None, since: None, until: None, records: None, message })
}
