//! `holm vm tunnel`: connects standard input and output with a port of a guest, as `ssh` needs it for its
//! `ProxyCommand`. `port-forward` uses the same connections.

use std::time::Duration;

use holm_api::header::TUNNEL_PROTOCOL;
use holm_api::{Code, TunnelQuery};
use tokio::io::{stdin, stdout};
use tokio::time::{Instant, sleep};

use crate::args::connect::Tunnel;
use crate::client::guest_stream::{FromGuest, ToGuest};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::note;

/// Pause between two tries while a guest boots.
const PAUSE: Duration = Duration::from_secs(1);

pub async fn run(cx: &Context, typed: &Tunnel) -> Result<(), Error> {
    let (mut from_guest, mut to_guest) = open_when_ready(cx, &typed.vm, typed.port, typed.timeout).await?;
    let (mut input, mut output) = (stdin(), stdout());
    tokio::select! {
        // When the input has ended or cannot be sent, the guest's answer may still be on its way.
        Ok(Err(error)) = to_guest.copy_from(&mut input) => Err(Error::failed(format!("cannot read standard input: {error}"))),
        copied = from_guest.copy_to(&mut output) => {
            let written = copied.map_err(|cut| cut.into_error(&format!("port {}", typed.port), &typed.vm))?;
            written.map_err(Error::Output)
        }
    }
}

/// Connects to a port of the guest.
pub async fn open(cx: &Context, vm: &str, port: u16) -> Result<(FromGuest, ToGuest), Error> {
    let target = path::with_query(&path::of("vms", vm, "/tunnel")?, &TunnelQuery { port }, &[]);
    cx.client.upgrade(&target, TUNNEL_PROTOCOL).await
}

/// Connects to a port of the guest, trying again for `retry_limit` while no process listens there: the guest may still
/// boot.
async fn open_when_ready(
    cx: &Context,
    vm: &str,
    port: u16,
    retry_limit: Duration,
) -> Result<(FromGuest, ToGuest), Error> {
    let deadline = Instant::now() + retry_limit;
    let mut told = false;
    loop {
        match open(cx, vm, port).await {
            Err(Error::Problem(problem))
                if problem.code == Code::GuestUnreachable && Instant::now() < deadline =>
            {
                if !told {
                    note(&format!("{}. Waiting, because the guest may still be booting", problem.detail));
                    told = true;
                }
                sleep(PAUSE).await;
            }
            outcome => return outcome,
        }
    }
}
