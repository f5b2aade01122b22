//! Images that a cell fetches from its top. A transfer continues after a cut for as long as the image is asked for.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::{Duration, Instant};

use futures::FutureExt;
use holm_model::backup::DAY_MS;
use holm_model::cell::Top;
use holm_model::command::{CreateImage, FleetChange, ReportImage, UpdateImage};
use holm_model::image::{FROM_VM, Image, SHARED};
use holm_model::version::Feature;
use holm_model::{Actor, Command, ImageId, Proposal, Reply, link};
use holm_node_base::app::Shared;
use holm_node_base::app::fetches::Fetch;
use holm_node_base::diagnostics::error_chain::chain;
use holm_node_base::host::time_window::is_open;
use holm_node_base::peer::{Denial, Peer, REFUSED, open_distant_image};
use holm_node_base::tasks::Backoff;
use holm_vmm::image_store::Error;
use holm_wording::Worded;

use super::exchange::{ImageState, WantedImage};

/// How long the record of a fetched image may take.
const RECORD_TIMEOUT: Duration = Duration::from_secs(10);
/// A transfer ends when the image was not asked for during this time. Its bytes stay for a later one.
const PATIENCE: Duration = Duration::from_secs(300);
/// A transfer fails after this many refusals in a row, of which the first may come from a node that lags behind.
const REFUSALS_MAX: u32 = 6;

/// As [`ensure`], and the image also gets its name here if the cluster holds its bytes under another one.
///
/// # Errors
/// When another image has the name, or the transfer has failed.
pub async fn ensure_named(app: &Shared, wanted: &WantedImage) -> Result<ImageState, String> {
    let (state, wanted) = (&app.raft.state().state, &current(app, wanted));
    match state.find_usable_image(&wanted.project, &wanted.name) {
        Some(image) if image.sha256 == wanted.sha256 && is_lost(image) => return transfer(app, wanted),
        Some(image) if image.sha256 == wanted.sha256 => {
            let shared = wanted.properties.get(SHARED);
            // A rollout keeps local edits, and its plan says so.
            let is_kept_private = image.properties.get(SHARED).is_some_and(|value| value == "false");
            if image.project == wanted.project && image.properties.get(SHARED) != shared && !is_kept_private {
                let properties = [(SHARED.to_owned(), shared.cloned())].into();
                let update = UpdateImage { id: image.id, name: None, properties, expected: None };
                propose(app, wanted, Command::UpdateImage(update)).await?;
            }
            return keep(app, wanted, image.id).await.map(|()| ImageState::Held(image.id));
        }
        Some(_) => return Err(format!("the cell has a different image named `{}`", wanted.name)),
        None => {}
    }
    let holder =
        |image: &Image| image.holders.iter().next().copied().filter(|_| image.sha256 == wanted.sha256);
    let Some(holder) = state.images.values().find_map(holder) else { return transfer(app, wanted) };
    let id = if state.images.contains_key(&wanted.id) { ImageId(uuid::Uuid::now_v7()) } else { wanted.id };
    record(app, &WantedImage { id, ..wanted.clone() }, holder).await.map(|()| ImageState::Held(id))
}

/// Says whether the cluster holds the image, and begins to fetch it if not. An image that it holds gets the top's properties.
///
/// # Errors
/// Why the last transfer failed. The next call begins another.
pub async fn ensure(app: &Shared, wanted: &WantedImage) -> Result<ImageState, String> {
    let (state, wanted) = (&app.raft.state().state, &current(app, wanted));
    // Two imports of one file can differ in this property, for example if an earlier release made one.
    let is_compared = |(key, _): &(&String, &String)| *key != FROM_VM && *key != SHARED;
    let is_it = |image: &&Image| {
        image.sha256 == wanted.sha256
            && image.project == wanted.project
            && (image.id == wanted.id
                || image
                    .properties
                    .iter()
                    .filter(is_compared)
                    .eq(wanted.properties.iter().filter(is_compared)))
    };
    if let Some(image) = state.images.values().filter(is_it).find(|image| !is_lost(image)) {
        if image.properties != wanted.properties {
            let removed = image.properties.keys().map(|key| (key.clone(), None));
            let set = wanted.properties.iter().map(|(key, value)| (key.clone(), Some(value.clone())));
            let update = UpdateImage {
                id: image.id,
                name: None,
                properties: removed.chain(set).collect(),
                expected: None,
            };
            propose(app, wanted, Command::UpdateImage(update)).await?;
        }
        return keep(app, wanted, image.id).await.map(|()| ImageState::Held(image.id));
    }
    transfer(app, wanted)
}

/// The top can end the sharing during a transfer, a move or a rollout, whose requests still have the earlier properties.
fn current(app: &Shared, wanted: &WantedImage) -> WantedImage {
    let mut wanted = wanted.clone();
    if let Some(top) = &app.raft.state().state.top
        && top.common.withdrawals.iter().any(|it| it.covers(&wanted.project, &wanted.sha256))
    {
        wanted.properties.insert(SHARED.to_owned(), false.to_string());
    }
    wanted
}

/// Whether the record is complete but no node has the file, as after the restore of a cell.
pub fn is_lost(image: &Image) -> bool {
    image.holders.is_empty() && !image.is_placeholder()
}

/// Postpones the eviction of an image that came from the top.
async fn keep(app: &Shared, wanted: &WantedImage, id: ImageId) -> Result<(), String> {
    let needed_at = app.raft.state().state.fleet.fetched.get(&id).copied();
    match needed_at.is_some_and(|at| app.raft.now().since_ms(at) > DAY_MS) {
        true => {
            propose(app, wanted, Command::ChangeFleet(Box::new(FleetChange::KeepFetched(vec![id])))).await
        }
        false => Ok(()),
    }
}

/// Begins the transfer unless it is running, and reports its state.
pub(super) fn transfer(app: &Shared, wanted: &WantedImage) -> Result<ImageState, String> {
    let (mut fetches, now) = (app.fetches.lock(), Instant::now());
    let needed_at = (!wanted.is_prefetch).then_some(now);
    if let Some(fetch) = fetches.by_digest.get_mut(&wanted.sha256) {
        (fetch.asked_at, fetch.needed_at) = (now, needed_at.or(fetch.needed_at));
        let state = fetch.state.clone();
        return state
            .map(ImageState::Fetching)
            .inspect_err(|_| drop(fetches.by_digest.remove(&wanted.sha256)));
    }
    if app.raft.state().state.top.is_none() {
        return Err("this cluster is not a cell".to_owned());
    }
    if wanted.is_prefetch && !is_window_open(app) {
        return Ok(ImageState::Waiting);
    }
    fetches
        .by_digest
        .insert(wanted.sha256.clone(), Fetch { state: Ok(0), asked_at: now, needed_at, is_denied: false });
    let (app, wanted) = (app.clone(), wanted.clone());
    holm_vmm::task::spawn(async move {
        let fetched = fetch(&app, &wanted).await;
        let fetches = &mut app.fetches.lock().by_digest;
        if let (Some(fetch), Err(why)) = (fetches.remove(&wanted.sha256), fetched) {
            tracing::warn!(image = wanted.name, why, "cannot fetch an image from the top");
            fetches.insert(wanted.sha256, Fetch { state: Err(why), ..fetch });
        }
    });
    Ok(ImageState::Fetching(0))
}

fn is_window_open(app: &Shared) -> bool {
    is_open(app.raft.state().state.fleet.link.window.as_ref(), app.raft.now())
}

/// A VM that waits for the image overrides the window.
fn is_wanted(app: &Shared, sha256: &str) -> bool {
    let times = app.fetches.lock().by_digest.get(sha256).map(|fetch| (fetch.asked_at, fetch.needed_at));
    let is_recent = |at: Instant| at.elapsed() < PATIENCE;
    times.is_some_and(|(asked_at, needed_at)| {
        needed_at.is_some_and(is_recent) || is_recent(asked_at) && is_window_open(app)
    })
}

async fn fetch(app: &Shared, wanted: &WantedImage) -> Result<(), String> {
    // Keeps the bytes until their record is here.
    let _import = app.imports.begin(&wanted.sha256);
    let (mut backoff, mut reached_bytes, refusals) = (Backoff::REMOTE, 0, AtomicU32::new(0));
    let mut turn = 0;
    loop {
        let top = app
            .raft
            .state()
            .state
            .top
            .clone()
            .filter(|top| !top.addresses.is_empty() && is_wanted(app, &wanted.sha256));
        let Some(top) = top else { break };
        match fetch_from(app, &top, &top.addresses[turn % top.addresses.len()], wanted, &refusals).await {
            Ok(()) => return record_arrival(app, wanted).await,
            Err(Error::Transfer { at_bytes, why }) if refusals.load(Relaxed) < REFUSALS_MAX => {
                tracing::info!(
                    image = wanted.name,
                    at_bytes,
                    why,
                    "the transfer of an image from the top will continue"
                );
                let is_link_good = at_bytes > reached_bytes || refusals.load(Relaxed) > 0;
                if is_link_good {
                    backoff.reset();
                }
                // An address that delivers is kept, because the next one may be an unused standby address.
                turn += usize::from(at_bytes <= reached_bytes);
                reached_bytes = at_bytes;
                backoff.wait().await;
            }
            Err(error) => {
                return Err(format!(
                    "image `{}` could not be fetched from the top: {}",
                    wanted.name,
                    chain(&error)
                ));
            }
        }
    }
    Ok(())
}

async fn fetch_from(
    app: &Shared,
    top: &Top,
    address: &str,
    wanted: &WantedImage,
    refusals: &AtomicU32,
) -> Result<(), Error> {
    let path = format!("/v1/images/{}/data?consistency=stale", wanted.id);
    let secret = String::from_utf8_lossy(top.secret.reveal());
    let peer = Peer::Top { address, fingerprint: top.fingerprint, secret: &secret };
    let count_refusal = |error: Option<&io::Error>| {
        match error {
            None => refusals.store(0, Relaxed),
            Some(error) => _ = refusals.fetch_add(u32::from(error.kind() == REFUSED), Relaxed),
        }
        if let Some(fetch) = app.fetches.lock().by_digest.get_mut(&wanted.sha256) {
            fetch.is_denied = error.and_then(io::Error::get_ref).is_some_and(|it| it.is::<Denial>());
        }
    };
    let open = |offset| {
        let (app, sha256) = (app.clone(), wanted.sha256.clone());
        open_distant_image(
            peer,
            &path,
            offset,
            Box::new(move |bytes| pace(app.clone(), sha256.clone(), bytes).boxed()),
        )
        .inspect(move |opened| count_refusal(opened.as_ref().err()))
    };
    let progress = |bytes| {
        app.fetches
            .lock()
            .by_digest
            .get_mut(&wanted.sha256)
            .into_iter()
            .for_each(|fetch| fetch.state = Ok(bytes))
    };
    app.images.pull(&wanted.sha256, wanted.size_bytes, open, progress).await.map(drop)
}

/// Waits until the link's limit allows more bytes, or ends the transfer.
async fn pace(app: Shared, sha256: String, bytes: usize) -> io::Result<()> {
    if let Some(rate) = link::image_bytes_per_s(&app.raft.state().state) {
        let until = app.fetches.lock().charge(bytes, rate);
        tokio::time::sleep_until(until.into()).await;
    }
    if is_wanted(&app, &sha256) {
        Ok(())
    } else {
        Err(io::Error::other("the window has closed, or the image is no longer wanted"))
    }
}

/// Completes the records that lack the file, or else creates one.
async fn record_arrival(app: &Shared, wanted: &WantedImage) -> Result<(), String> {
    let (published, node) = (app.raft.state(), app.raft.node_id());
    let awaits_file = |it: &&Image| it.sha256 == wanted.sha256 && (it.id == wanted.id || is_lost(it));
    let known: Vec<ImageId> = published.state.images.values().filter(awaits_file).map(|it| it.id).collect();
    if known.is_empty() {
        return record(app, wanted, node).await;
    }
    for image in known {
        propose(app, wanted, Command::ReportImage(ReportImage { node, image, held: true })).await?;
    }
    Ok(())
}

async fn record(app: &Shared, wanted: &WantedImage, holder: holm_model::NodeId) -> Result<(), String> {
    let command = Command::CreateImage(CreateImage {
        id: wanted.id,
        name: wanted.name.clone(),
        kind: wanted.kind,
        size_bytes: wanted.size_bytes,
        sha256: wanted.sha256.clone(),
        holder,
        properties: current(app, wanted).properties,
        disk: wanted.disk.clone(),
    });
    propose(app, wanted, command).await?;
    // A fetch must not raise the cluster's version.
    match app.raft.state().state.supports(Feature::SiteFiles) {
        true => {
            propose(app, wanted, Command::ChangeFleet(Box::new(FleetChange::KeepFetched(vec![wanted.id]))))
                .await
        }
        false => Ok(()),
    }
}

async fn propose(app: &Shared, wanted: &WantedImage, command: Command) -> Result<(), String> {
    let actor = Actor { name: "top".to_owned(), project: wanted.project.clone() };
    let proposal = Proposal { key: None, seen: app.raft.state().state.revision, actor, command };
    match app.raft.propose(proposal, RECORD_TIMEOUT).await {
        Ok(committed) => match committed.reply {
            Reply::Rejected(reason) => {
                Err(format!("cannot add the top's image `{}` to the cell: {}", wanted.name, reason.worded()))
            }
            Reply::Done(_) | Reply::Duplicate(_) => Ok(()),
        },
        Err(error) => Err(error.to_string()),
    }
}
