//! `holm access audit`: the audit log of the cluster.

use std::time::SystemTime;

use holm_api::list::MAX_LIMIT;
use holm_api::{AuditLog, AuditQuery};

use crate::args::access::Audit;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::warn;

pub async fn run(cx: &Context, typed: Audit) -> Result<(), Error> {
    let begin = |since| SystemTime::now().checked_sub(since).unwrap_or(SystemTime::UNIX_EPOCH);
    let since = typed.since.map(|since| humantime::format_rfc3339_millis(begin(since)).to_string());
    let Audit { actor, project, node, refused, .. } = typed;
    let mut query = AuditQuery { actor, project, node, since, refused, ..AuditQuery::default() };
    let (mut records, mut unanswered) = (Vec::new(), Vec::new());
    let mut left = typed.limit;
    while left > 0 {
        query.limit = Some(left.min(MAX_LIMIT));
        let page: AuditLog = cx.client.get(&path::with_query("/v1/audit", &query, &[])).await?;
        left = left.saturating_sub(u32::try_from(page.items.len()).unwrap_or(u32::MAX));
        records.extend(page.items);
        for node in page.unanswered {
            let warning = format!("the audit records of node `{}` are missing: {}", node.node, node.reason);
            if !unanswered.contains(&warning) {
                unanswered.push(warning);
            }
        }
        query.marker = page.next;
        if query.marker.is_none() {
            break;
        }
    }
    cx.output.list(&records)?;
    warn(&unanswered);
    Ok(())
}
