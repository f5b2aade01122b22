//! `holm events`: prints the events that are kept, and with `--follow` each new one.

use holm_api::{Event, EventsQuery, List, list};

use super::Context;
use crate::args::value::Since;
use crate::args::{Events as Typed, Format};
use crate::client::events::Events;
use crate::client::path;
use crate::error::Error;
use crate::output::record::event_line;
use crate::output::{json_line, print, warn, yaml};

pub async fn run(cx: &Context, typed: &Typed) -> Result<(), Error> {
    let after = if let Some(Since::Revision(revision)) = typed.since { Some(revision) } else { None };
    let (mut kept, revision) = kept(cx, after).await?;
    let since = kept.last().map_or(revision, |event| event.revision);
    if let Some(Since::Time(time)) = &typed.since {
        if let Some(oldest) = kept.first().filter(|oldest| oldest.at.0 > *time && oldest.revision > 1) {
            warn(&[format!("events before {} may no longer be stored", oldest.at)]);
        }
        kept.retain(|event| event.at.0 >= *time);
    }
    if !typed.follow {
        return cx.output.list(&kept);
    }
    for event in &kept {
        print(&line(cx, event))?;
    }
    let mut events = Events::new(&cx.client, Some(since));
    loop {
        tokio::select! {
            event = events.next() => print(&line(cx, &event?))?,
            // Ctrl-C is the normal end of `--follow`.
            _ = tokio::signal::ctrl_c() => return Ok(()),
        }
    }
}

/// All kept events after `since`, and the revision up to which they are complete.
async fn kept(cx: &Context, since: Option<u64>) -> Result<(Vec<Event>, u64), Error> {
    let mut events: Vec<Event> = Vec::new();
    let mut since = since;
    loop {
        let query = EventsQuery { since, follow: Some(false), limit: Some(list::MAX_LIMIT) };
        let page: List<Event> = cx.client.get(&path::with_query("/v1/events", &query, &[])).await?;
        let last = page.items.last().map(|event| event.revision);
        events.extend(page.items);
        match page.next.and_then(|next| next.parse().ok()).or(last) {
            Some(next) if Some(next) != since => since = Some(next),
            _ => return Ok((events, page.revision)),
        }
    }
}

fn line(cx: &Context, event: &Event) -> String {
    match cx.output.format {
        Format::Table => event_line(event),
        Format::Json => json_line(event),
        Format::Yaml => format!("---\n{}", yaml(event)),
        Format::Name => format!("{}/{}\n", event.kind, event.name),
    }
}
