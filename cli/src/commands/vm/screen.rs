//! `holm vm screen`: opens the screen in the web page, or relays it to VNC viewers on this machine.

use std::net::SocketAddr;

use holm_api::header::SCREEN_PROTOCOL;
use holm_api::vm::ScreenStatus;
use holm_api::{AccessRole, Code, Vm, WhoAmI};
use tokio::net::TcpListener;

use super::port_forward;
use super::screen_advice::explain_older_release;
use crate::args::vm_screen::Screen;
use crate::client::{Client, path};
use crate::commands::{Context, ui};
use crate::error::Error;
use crate::output::{note, print, warn};

pub async fn run(cx: &Context, typed: &Screen) -> Result<(), Error> {
    let (name, address) = typed.target()?;
    require_support(cx).await?;
    let target = path::of("vms", name, "/screen/status")?;
    let status: ScreenStatus = cx.client.get(&target).await.map_err(explain_older_release)?;
    // Like the console, the screen must work without a leader.
    let vm: Vm = cx.client.get(&path::stale(&path::of("vms", name, "")?)).await?;
    match status.reason {
        Some(reason) if !vm.screen => return Err(Error::failed(reason)),
        // The user may want to watch the next boot from its beginning.
        reason => warn(reason.as_slice()),
    }
    if let Some(address) = address {
        warn(status.warning.as_slice());
        return Box::pin(listen(cx, &vm, address)).await;
    }
    require_tab(cx, &vm).await?;
    Box::pin(ui::open(cx, &typed.page, &format!("vms/{}/screen", vm.id))).await
}

/// The node would refuse a reader only when a viewer connects.
async fn require_support(cx: &Context) -> Result<(), Error> {
    let caller: WhoAmI = cx.client.get("/v1/whoami").await?;
    if caller.effective_role() != AccessRole::Reader {
        return Ok(());
    }
    Err(Error::Failed {
        detail: format!("a screen requires the role support, but `{}` has the role reader", caller.name),
        hint: Some("ask an administrator to run `holm access token create NAME --role support`".into()),
    })
}

/// An older top relays the screen of a newer cell, but serves its own page.
async fn require_tab(cx: &Context, vm: &Vm) -> Result<(), Error> {
    if cx.client.cell().is_none() {
        return Ok(());
    }
    let top = Client::new(cx.client.endpoints().to_vec());
    match top.open(&format!("/v1/vms/{}/screen/status", vm.id)).await {
        Err(Error::Problem(problem)) if problem.code == Code::NoSuchRoute => Err(Error::Failed {
            detail: "the top runs a release whose web page cannot show screens".to_owned(),
            hint: Some("upgrade the top, or add --listen to use a VNC viewer".into()),
        }),
        // Only the route matters. The cell may not have reported the VM yet.
        Ok(_) | Err(Error::Problem(_)) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Each viewer gets a connection of its own, which the node authorises and audits.
async fn listen(cx: &Context, vm: &Vm, address: SocketAddr) -> Result<(), Error> {
    let listener = TcpListener::bind(address).await.map_err(|error| Error::Failed {
        detail: format!("cannot listen on {address}: {error}"),
        hint: Some("choose another port, or write `--listen 0` for any free port".into()),
    })?;
    let (subject, target) =
        (format!("the screen of VM {}", vm.full_name()), format!("/v1/vms/{}/screen", vm.id));
    note(
        "connect a VNC viewer to this address. It needs no password, and serves only you and root. Press Ctrl-C to stop",
    );
    print(&format!("vnc://{}\n", listener.local_addr()?))?;
    let open = || cx.client.upgrade(&target, SCREEN_PROTOCOL);
    tokio::select! {
        error = port_forward::accept(listener, subject, true, open) => Err(Error::failed(format!("cannot accept connections: {error}"))),
        _ = tokio::signal::ctrl_c() => Ok(()),
    }
}
