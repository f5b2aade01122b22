//! A VM's console and its log, from the node that holds the VM.

use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures::{Stream, StreamExt, stream};
use holm_api::header::CONSOLE_PROTOCOL;
use holm_api::{Code, LogQuery};
use holm_macros::documented;
use holm_model::actions::{self, VmAction};
use holm_node_base::app::Shared;
use holm_node_ops::vms::location::{Place, place};
use holm_node_ops::{Failure, Project, Result};
use holm_node_server::proxy::forward;
use holm_node_server::{Named, ProjectHeader, Query, Route, framing, route};
use holm_vmm::hypervisor;
use holm_vmm::task::may_block;
use tokio::io::AsyncReadExt;
use tokio::net::UnixStream;

use super::viewer::Viewer;

/// Number of bytes of a log that are shown unless the client asks for more.
const LOG_BYTES: u64 = 64 * 1024;
const LOG_BYTES_MAX: u64 = 16 * 1024 * 1024;

pub fn routes() -> Vec<Route> {
    vec![
        route!(log, Reader, Project, OwnCells, Relayed),
        // The console leads into the guest.
        route!(console, Support, Project, OwnCells, AsOperator => "Open the console of {VM}", AtOnce),
    ]
}

/// Get the latest console output of the guest, as raw bytes.
#[documented(get, path = "/v1/vms/{vm}/log", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), LogQuery, ProjectHeader),
    responses((status = 200, body = Vec<u8>, content_type = "application/octet-stream")))]
async fn log(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    Query(query): Query<LogQuery>,
    request: Request,
) -> Result<Response> {
    let bytes = query.bytes.unwrap_or(LOG_BYTES);
    if !(1..=LOG_BYTES_MAX).contains(&bytes) {
        let detail = format!("must be between 1 and {LOG_BYTES_MAX}, not {bytes}");
        return Err(Failure::invalid_query("bytes", detail));
    }
    let vm = match place(&app, &project, &name).await? {
        Place::Here(vm) => vm,
        Place::There(node) => return forward(&app, &node, request).await,
    };
    // Connect to the console before reading the log, so that output in between is in one of the two. A VM that does not
    // run has no console; its log simply ends.
    let live = if query.follow { may_block(app.hypervisor.console(vm)).await.ok() } else { None };
    let printed = match may_block(app.hypervisor.log(vm, bytes)).await {
        Ok(printed) => printed,
        Err(hypervisor::Error::NotHere) => Vec::new(),
        Err(error) => return Err(refused(error)),
    };
    let is_framed = live.is_some() && framing::is_requested(request.headers());
    let stopping = app.stopping.clone().cancelled_owned();
    let body = match live {
        Some(live) if is_framed => {
            Body::from_stream(framing::frames(follow(printed, live)).take_until(stopping))
        }
        Some(live) => Body::from_stream(follow(printed, live).take_until(stopping)),
        None => Body::from(printed),
    };
    let mut response = ([(header::CONTENT_TYPE, "application/octet-stream")], body).into_response();
    if is_framed {
        framing::confirm(&mut response);
    }
    Ok(response)
}

fn refused(error: hypervisor::Error) -> Failure {
    let detail = holm_node_base::app::chain(&error);
    match error {
        hypervisor::Error::NotHere
        | hypervisor::Error::Refused(_)
        | hypervisor::Error::NoLease(_)
        | hypervisor::Error::PauseFailed(_)
        | hypervisor::Error::Migration(_)
        | hypervisor::Error::BuildFailed(_) => {
            Failure::new(Code::WrongState, detail).hint("only a running VM has a console")
        }
        hypervisor::Error::Unknown(_) | hypervisor::Error::NotYet(_) => {
            Failure::new(Code::Unavailable, detail).hint("try again")
        }
        hypervisor::Error::Io { .. } => Failure::new(Code::Internal, detail),
    }
}

/// Streams the log, and then new output of the guest.
fn follow(printed: Vec<u8>, live: UnixStream) -> impl Stream<Item = std::io::Result<Bytes>> {
    let tail = printed.clone();
    let first = (!printed.is_empty()).then(|| Bytes::from(printed));
    let state = (first, Some(tail), live);
    stream::unfold(state, |(first, tail, mut live)| async move {
        if let Some(first) = first {
            return Some((Ok(first), (None, tail, live)));
        }
        let mut tail = tail;
        let mut buffer = vec![0; 16 * 1024];
        loop {
            let length = match live.read(&mut buffer).await {
                Ok(0) | Err(_) => return None,
                Ok(length) => length,
            };
            let fresh = match tail.take() {
                Some(tail) => &buffer[overlap(&tail, &buffer[..length])..length],
                None => &buffer[..length],
            };
            if !fresh.is_empty() {
                return Some((Ok(Bytes::copy_from_slice(fresh)), (None, None, live)));
            }
        }
    })
}

/// Number of bytes at the start of `live` that `printed` already ends with.
fn overlap(printed: &[u8], live: &[u8]) -> usize {
    let most = printed.len().min(live.len());
    (0..=most).rev().find(|length| printed.ends_with(&live[..*length])).unwrap_or(0)
}

/// Open the guest's serial console.
///
/// The connection is upgraded to `holm-console`, and then carries raw bytes in both directions. Browsers use a
/// WebSocket instead. Its messages carry the same bytes, and a client's message can have up to 64 KiB.
#[documented(get, path = "/v1/vms/{vm}/console", tag = "vms",
    params(
        ("vm" = String, Path, description = "Name or id"),
        ProjectHeader,
        ("Upgrade" = String, Header, description = "`holm-console` or `websocket`"),
        ("Connection" = String, Header, description = "`upgrade`"),
        ("Holm-Framing" = Option<String>, Header, description = "`1` requests frames with keep-alives and an explicit end"),
    ),
    responses((status = 101, description = "The connection now carries the console")))]
async fn console(
    State(app): State<Shared>,
    project: Project,
    Named(name): Named,
    request: Request,
) -> Result<Response> {
    let viewer = Viewer::of(&request, CONSOLE_PROTOCOL, &format!("holm vm console {name}"))?;
    let vm = match place(&app, &project, &name).await? {
        Place::Here(vm) => vm,
        Place::There(node) => return forward(&app, &node, request).await,
    };
    // The host decides, because this node's copy of the state may be outdated. The table explains a refusal.
    let guest = may_block(app.hypervisor.console(vm)).await.map_err(|error| {
        let state = &app.raft.state().state;
        let refusal = state.vms.get(&vm).and_then(|vm| actions::check(state, VmAction::Console, vm).err());
        refusal.map_or_else(|| refused(error), Failure::from)
    })?;
    Ok(viewer.join(request, guest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_in_both_log_and_console_is_shown_once() {
        assert_eq!(overlap(b"boot\nlogin", b"login: "), 5);
        assert_eq!(overlap(b"boot\n", b"login: "), 0);
        assert_eq!(overlap(b"", b"x"), 0);
        assert_eq!(overlap(b"abc", b"abc"), 3);
    }
}
