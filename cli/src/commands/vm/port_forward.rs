//! `holm vm port-forward`: forwards ports of this machine to ports of a guest, through any node's API.

use std::io;
use std::net::SocketAddr;

use futures::future::select_all;
use holm_trust::check_owner;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};

use super::tunnel;
use crate::args::connect::{PortForward, Ports};
use crate::client::guest_stream::{Disconnect, FromGuest, ToGuest};
use crate::commands::Context;
use crate::error::Error;
use crate::output::note;

type Opened = Result<(FromGuest, ToGuest), Error>;

pub async fn run(cx: &Context, typed: &PortForward) -> Result<(), Error> {
    let mut forwards = Vec::new();
    let is_owner_only = typed.address.to_canonical().is_loopback() && !typed.any_user;
    for Ports { local, guest } in &typed.ports {
        let address = SocketAddr::new(typed.address, *local);
        let listener = TcpListener::bind(address).await.map_err(|error| cannot_listen(address, &error))?;
        note(&format!(
            "{} is forwarded to port {guest} of {}. Press Ctrl-C to stop",
            listener.local_addr()?,
            typed.vm
        ));
        let open = move || tunnel::open(cx, &typed.vm, *guest);
        forwards.push(Box::pin(accept(
            listener,
            format!("port {guest} of {}", typed.vm),
            is_owner_only,
            open,
        )));
    }
    tokio::select! {
        (error, ..) = select_all(forwards) => Err(error.into()),
        _ = tokio::signal::ctrl_c() => Ok(()),
    }
}

fn cannot_listen(address: SocketAddr, error: &io::Error) -> Error {
    let hint = match error.kind() {
        io::ErrorKind::AddrInUse => "choose another local port, or use 0 for any free port",
        io::ErrorKind::PermissionDenied => {
            "only root can use ports below 1024. Choose a higher local port, for example 8080:80"
        }
        io::ErrorKind::AddrNotAvailable => "--address must be an address of this machine",
        _ => "check --address and the local port",
    };
    Error::Failed { detail: format!("cannot listen on {address}: {error}"), hint: Some(hint.into()) }
}

/// Serves connections until the listener fails. An error of one connection is printed after `subject`, and the others continue.
pub async fn accept<F>(
    listener: TcpListener,
    subject: String,
    is_owner_only: bool,
    open: impl Fn() -> F,
) -> io::Error
where
    F: Future<Output = Opened>,
{
    let mut connections = futures::stream::FuturesUnordered::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((stream, peer)) if is_owner_only && let Err(cause) = require_owner(&stream, peer) => {
                    note(&format!("{subject}: only you and root can connect, but {cause}"));
                }
                Ok((stream, _)) => connections.push(connect(stream, &subject, Box::pin(open()))),
                Err(error) => return error,
            },
            Some(()) = futures::StreamExt::next(&mut connections) => {}
        }
    }
}

fn require_owner(stream: &TcpStream, peer: SocketAddr) -> io::Result<()> {
    check_owner(peer, stream.local_addr()?).map_err(io::Error::other)
}

async fn connect(mut local: TcpStream, subject: &str, opening: impl Future<Output = Opened>) {
    let _ = local.set_nodelay(true);
    match opening.await {
        Ok(guest) => {
            if let Err(Some(cut)) = relay(&mut local, guest).await {
                note(&format!("{subject}: {cut}"));
                // A reset tells the local program that the data is incomplete.
                let _ = local.set_zero_linger();
            }
        }
        Err(error) => note(&format!("{subject}: {error}")),
    }
}

/// Copies both directions until both have ended. The error is none if the local program disconnected, which it may do at any time.
async fn relay(
    local: &mut TcpStream,
    (mut from_guest, mut to_guest): (FromGuest, ToGuest),
) -> Result<(), Option<Disconnect>> {
    let (mut from_local, mut to_local) = local.split();
    let upward = async { to_guest.copy_from(&mut from_local).await.map_err(Some)?.map_err(|_| None) };
    let downward = async {
        from_guest.copy_to(&mut to_local).await.map_err(Some)?.map_err(|_| None)?;
        to_local.shutdown().await.map_err(|_| None)
    };
    tokio::try_join!(upward, downward).map(drop)
}
