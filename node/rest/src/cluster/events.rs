//! `/v1/events`: events of the cluster, as a stream of server-sent events or as a list. A client that comes back with
//! the last id it saw misses none; if that is no longer possible, it gets a refusal (410).

pub mod history;
mod visibility;

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;

use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::sse::{self, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures::{Stream, StreamExt, stream};
use holm_api::{Code, Event, EventKind, EventsQuery, List, message};
use holm_macros::documented;
use holm_model::event::Since;
use holm_model::reply::Kind;
use holm_model::{Revision, State as Model, shared};
use holm_node_base::app::Shared;
use holm_node_ops::{Caller, Failure, Project, Result, Snapshot, timestamp};
use holm_node_server::{Answer, Query, Route, checked_limit, route};
use holm_raft::Published;
use holm_wording::Worded;
use tokio::sync::watch;

use self::visibility::sees;

pub fn routes() -> Vec<Route> {
    vec![route!(since, Reader, Project, OwnCells, Relayed)]
}

/// List or stream the events after a revision.
///
/// In a stream, each `id` is a revision that you can resume from with `Last-Event-ID`. If the revision is in the
/// future, the stream waits for it.
///
/// A stream has no end, so pass `follow=false` from a generated client that reads whole responses.
#[documented(get, path = "/v1/events", tag = "events", params(EventsQuery),
    // Generated clients parse only the first media type.
    responses((status = 200, content((List<Event> = "application/json"), (Event = "text/event-stream")))))]
async fn since(
    State(app): State<Shared>,
    caller: Caller,
    headers: HeaderMap,
    Query(query): Query<EventsQuery>,
) -> Result<Response> {
    let snapshot = Snapshot::take(&app.raft, holm_api::Consistency::Linearizable).await?;
    let (state, project) = (snapshot.state(), Project::new(&caller, None)?);
    if query.follow == Some(false) {
        let since = query.since.map_or(state.events.oldest(), Revision);
        let list = page(state, since, checked_limit(query.limit)?, &project)?;
        return Ok(Answer::read(&snapshot, list).into_response());
    }
    if query.limit.is_some() {
        return Err(Failure::invalid_query(
            "limit",
            "cannot be used while following events, because a stream has no end",
        ));
    }
    let since = resume(&headers)?.or(query.since.map(Revision)).unwrap_or(state.revision);
    happened(state, since)?;
    // A client that loses its connection before the first event resumes from here.
    let ready = [sse::Event::default().id(since.to_string())].into();
    let stream = EventStream { updates: app.raft.watch(), since, ready, done: false, project }.stream();
    let stream = stream.take_until(app.stopping.clone().cancelled_owned());
    Ok(Sse::new(stream).keep_alive(KeepAlive::default()).into_response())
}

fn resume(headers: &HeaderMap) -> Result<Option<Revision>> {
    let Some(id) = headers.get("last-event-id") else { return Ok(None) };
    let id = id.to_str().ok().and_then(|id| id.parse().ok());
    id.map(Some).ok_or_else(|| {
        Failure::new(Code::InvalidHeader, "`Last-Event-ID` must be a revision").field("Last-Event-ID")
    })
}

/// A page of whole revisions, so that the next page begins after the last revision of this one.
fn page(state: &Model, since: Revision, limit: usize, project: &Project) -> Result<List<Event>> {
    let events = happened(state, since)?;
    let mut end = events.len().min(limit);
    while end < events.len() && end > 0 && events[end].revision == events[end - 1].revision {
        end += 1;
    }
    let next = (end < events.len()).then(|| events[end - 1].revision.to_string());
    let visible = events[..end].iter().filter(|event| sees(project, state, event));
    let items = visible.map(|event| shown(state, project, event)).collect();
    Ok(List { items, next, revision: state.revision.0 })
}

fn happened(state: &Model, since: Revision) -> Result<Vec<shared::Shared<holm_model::Event>>> {
    match state.events.since(since) {
        Since::Events(events) => Ok(events),
        Since::Compacted { oldest } => Err(Failure::new(
            Code::Compacted,
            format!(
                "events after revision {since} are no longer stored. The oldest stored events are after \
                 revision {oldest}"
            ),
        )
        .field("since")
        .hint("read the records that you need again, then follow events from the revision of that response")),
    }
}

/// An open stream: the events left to send, and the revision that it has reached.
struct EventStream {
    updates: watch::Receiver<Arc<Published>>,
    since: Revision,
    ready: VecDeque<sse::Event>,
    done: bool,
    project: Project,
}

impl EventStream {
    fn stream(self) -> impl Stream<Item = std::result::Result<sse::Event, Infallible>> {
        stream::unfold(self, |mut follow| async move {
            loop {
                if let Some(event) = follow.ready.pop_front() {
                    return Some((Ok(event), follow));
                }
                if follow.done {
                    return None;
                }
                let published = Arc::clone(&follow.updates.borrow_and_update());
                follow.take(&published.state);
                // The stream ends with the daemon: the client continues on another node with its last id.
                if follow.ready.is_empty() && follow.updates.changed().await.is_err() {
                    return None;
                }
            }
        })
    }

    fn take(&mut self, state: &Model) {
        let events = match happened(state, self.since) {
            Ok(events) => events,
            Err(failure) => {
                // The client reads more slowly than events happen.
                self.ready.push_back(sse::Event::default().event("compacted").data(failure.detail));
                self.done = true;
                return;
            }
        };
        for (at, event) in events.iter().enumerate() {
            if !sees(&self.project, state, event) {
                continue;
            }
            let shown = shown(state, &self.project, event);
            let json = serde_json::to_string(&shown).expect("an event is plain data");
            let sent = sse::Event::default().event(shown.kind.as_str()).data(json);
            // Only the last event of a revision is a point to resume from.
            let last = events.get(at + 1).is_none_or(|next| next.revision != event.revision);
            self.ready.push_back(if last { sent.id(event.revision.to_string()) } else { sent });
        }
        if let Some(last) = events.last() {
            self.since = last.revision;
        }
    }
}

/// The message, with the cell of a VM. The name stays bare, because clients compare it.
fn text(state: &Model, project: &Project, event: &holm_model::Event) -> String {
    let message = event.message.worded();
    let cell = event.cell.filter(|cell| event.kind == Kind::Vm && project.covers(state, Some(*cell)));
    match cell.and_then(|cell| state.cells.cells.get(&cell)) {
        Some(cell) => format!("{message} (cell {})", cell.name).trim_start().to_owned(),
        None => message,
    }
}

/// An event lacks the kind of its operation, so the kind is known only while the operation has a record.
fn summary(state: &Model, event: &holm_model::Event) -> String {
    let id = event.id.parse().ok().filter(|_| event.kind == Kind::Operation).map(holm_model::OperationId);
    match id.and_then(|id| state.operations.get(&id)) {
        Some(operation) => holm_wording::operation_summary(operation.work.kind(), &event.name, &event.what),
        None => holm_wording::event_summary(event.kind, &event.name, &event.what),
    }
}

fn shown(state: &Model, project: &Project, event: &holm_model::Event) -> Event {
    Event {
        revision: event.revision.0,
        n: event.n,
        at: timestamp(event.at),
        kind: match event.kind {
            // Clients of the first release know no other kinds, and cannot read a list that has one.
            Kind::Cluster
            | Kind::Network
            | Kind::Keypair
            | Kind::UsbDevice
            | Kind::JoinToken
            | Kind::AccessToken
            | Kind::Operation
            | Kind::Snapshot
            | Kind::Alert
            | Kind::AlertTarget
            | Kind::SecurityGroup
            | Kind::Trash
            | Kind::Orphan
            | Kind::Repository
            | Kind::BackupSchedule
            | Kind::Backup
            | Kind::Site
            | Kind::Rollout
            | Kind::Cell => EventKind::Cluster,
            Kind::Node | Kind::Label => EventKind::Node,
            Kind::Flavor => EventKind::Flavor,
            Kind::Image => EventKind::Image,
            Kind::Vm => EventKind::Vm,
            Kind::Aggregate | Kind::Zone => EventKind::Aggregate,
            Kind::Group => EventKind::ServerGroup,
            Kind::Policy => EventKind::Scheduler,
            Kind::Quota => EventKind::Quota,
            Kind::Volume => EventKind::Volume,
            Kind::Project => EventKind::Project,
        },
        id: event.id.clone(),
        name: event.name.clone(),
        what: match event.kind {
            Kind::Trash => format!("trash-{}", event.what),
            Kind::Network
            | Kind::Keypair
            | Kind::UsbDevice
            | Kind::JoinToken
            | Kind::AccessToken
            | Kind::Cell
            | Kind::Snapshot
            | Kind::Alert
            | Kind::AlertTarget
            | Kind::SecurityGroup
            | Kind::Operation => {
                format!("{} {}", event.kind, event.what)
            }
            _ => event.what.clone(),
        },
        summary: Some(summary(state, event)),
        message: text(state, project, event),
        message_code: message::code(&event.message),
        message_args: message::arguments(&event.message),
        actor: event.actor.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_never_splits_a_revision() {
        let mut state = Model::default();
        let event = |revision: u64, n: u32| holm_model::Event {
            revision: Revision(revision),
            n,
            at: holm_model::Timestamp(0),
            kind: holm_model::Kind::Vm,
            id: "1".to_owned(),
            name: "a".to_owned(),
            what: "created".to_owned(),
            message: Default::default(),
            actor: "admin".to_owned(),
            project: None,
            cell: None,
        };
        state.events = ring(vec![event(1, 0), event(2, 0), event(2, 1), event(3, 0)]);
        let list = page(&state, Revision(0), 2, &Project::default()).unwrap();
        assert_eq!(
            list.items.iter().map(|e| (e.revision, e.n)).collect::<Vec<_>>(),
            [(1, 0), (2, 0), (2, 1)]
        );
        assert_eq!(list.next.as_deref(), Some("2"));
        let list = page(&state, Revision(2), 2, &Project::default()).unwrap();
        assert_eq!((list.items.len(), list.next), (1, None));
    }

    fn ring(events: Vec<holm_model::Event>) -> holm_model::event::Ring {
        let json = serde_json::json!({ "events": events, "compacted": 0 });
        serde_json::from_value(json).expect("the ring's own shape")
    }
}
