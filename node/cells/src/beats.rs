//! Sends a cell's beats on one connection to its top, and detects the loss of that connection.

use std::io::ErrorKind;
use std::time::Duration;

use holm_node_base::peer::frames::{Frames, SILENCE_LIMIT, Socket};
use holm_node_base::peer::heartbeat::{Heartbeat, ROUTER_PERIOD};
use holm_node_base::peer::uplink;
use tokio::io::DuplexStream;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use uuid::Uuid;

const PING_TIMEOUT: Duration = Duration::from_secs(10);
/// A beat costs less than a ping, and fails too unless a proxy acknowledges it.
const BEATS_PER_PING: u32 = 8;
/// After this silence, the connection of a poll always gets a ping, so that it is replaced before the top misses the cell.
const LONG_SILENCE: Duration = Duration::from_secs(10);
const NOTABLE_CHANGE: Duration = Duration::from_secs(2);

/// The present use of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    Idle,
    /// The top waits for an update.
    Polled,
    /// Any other request or stream. A ping could wait behind its data for any time.
    Busy,
}

/// Returns the stream for HTTP. The beats continue for as long as that is open, even after an upgrade.
pub fn start(
    socket: Box<dyn Socket>,
    heartbeat: watch::Sender<Heartbeat>,
    session: Uuid,
    announces: bool,
    activity: watch::Receiver<Activity>,
) -> DuplexStream {
    let (frames, http, driver) = Frames::over(socket);
    holm_vmm::task::spawn(async move {
        let mut silence = Duration::ZERO;
        let supervision = async {
            let beats = beat_until_lost(&frames, &heartbeat, announces, activity, &mut silence);
            if frames.closed.run_until_cancelled(beats).await.is_none() {
                // The other direction of a tunnel may still be in use.
                sleep(SILENCE_LIMIT).await;
                frames.until_silent(|| SILENCE_LIMIT).await;
            }
        };
        let is_lost = tokio::select! {
            // A ping must precede the update that it accompanies.
            biased;
            () = supervision => true,
            ended = driver => ended.is_err_and(|it| it.kind() != ErrorKind::BrokenPipe),
        };
        if is_lost && !frames.closed.is_cancelled() {
            end_session(&heartbeat, session, silence);
        }
    });
    http
}

/// The other connections pass through the same router, so all are replaced.
fn end_session(heartbeat: &watch::Sender<Heartbeat>, session: Uuid, silence: Duration) {
    heartbeat.send_if_modified(|it| {
        let is_first_loss = it.session == session;
        if is_first_loss && let Some(period) = it.note_loss(silence, Uuid::new_v4(), Instant::now()) {
            tracing::warn!(
                idle_s = silence.as_secs(),
                period_s = period.as_secs(),
                "a router seems to drop idle connections to the top. This cell now sends its heartbeats more often"
            );
        }
        is_first_loss
    });
}

/// Sets `silence` to the idle time before the latest beat.
async fn beat_until_lost(
    frames: &Frames,
    heartbeat: &watch::Sender<Heartbeat>,
    announces: bool,
    mut activity: watch::Receiver<Activity>,
    silence: &mut Duration,
) {
    let (mut changes, mut beats) = (heartbeat.subscribe(), 0);
    let mut allowance = uplink::allowance();
    loop {
        let is_http = activity.has_changed().is_ok();
        let present = if is_http { *activity.borrow_and_update() } else { Activity::Busy };
        let (is_polled, is_busy) = (present == Activity::Polled, present == Activity::Busy);
        let period = changes.borrow_and_update().period(is_polled, Instant::now());
        let period = if is_busy { period.min(ROUTER_PERIOD) } else { period };
        let silent_since = frames.sent_at().max(frames.heard_at());
        tokio::select! {
            _ = activity.changed(), if is_http => {}
            _ = changes.changed() => {}
            () = sleep_until(frames.sent_at() + period) => {}
        }
        let is_doubtful = is_polled && silent_since.elapsed() >= LONG_SILENCE;
        let is_due = if *activity.borrow() == present || !is_http {
            frames.sent_at().elapsed() >= period
        } else {
            // The poll has ended, and its update is about to be sent.
            is_doubtful
        };
        if !is_due {
            continue;
        }
        *silence = if is_busy { Duration::ZERO } else { silent_since.elapsed() };
        beats = (beats + 1) % BEATS_PER_PING;
        let needs_ping = is_doubtful || beats == 0 || changes.borrow().is_untested(*silence);
        let sent = Instant::now();
        if is_busy || !needs_ping {
            if announces { frames.announce(uplink::round_trip()) } else { frames.beat() }
        } else if timeout(PING_TIMEOUT + uplink::allowance(), frames.ping()).await.is_ok() {
            uplink::note_round_trip(sent.elapsed());
            // With a long interval, every beat is a ping.
            if announces
                && std::mem::replace(&mut allowance, uplink::allowance()).abs_diff(allowance) > NOTABLE_CHANGE
            {
                frames.announce(uplink::round_trip());
            }
            heartbeat.send_if_modified(|it| {
                it.note_survival(*silence);
                false
            });
        } else {
            return;
        }
    }
}
