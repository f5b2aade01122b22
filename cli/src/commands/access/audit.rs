//! `holm access audit`: the audit log of the cluster.

use holm_api::list::MAX_LIMIT;
use holm_api::{AuditLog, AuditQuery};

use crate::args::access::Audit;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::warn;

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
    cx.output.list(&records)?;
    warn(&warnings);
    Ok(())
}
