//! The serial console of a simulated VM, and its log.

use std::collections::HashMap;

use holm_model::VmId;
use parking_lot::MutexGuard;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::sync::broadcast;

use super::Simulated;
use crate::bounded_log::BoundedLog;
use crate::hypervisor::{Error, ExitCause, Observation};
use crate::task::{may_block, spawn};

/// Messages that a console client may lag behind before it misses output.
const CONSOLE_BACKLOG: usize = 64;

impl Simulated {
    /// Appends `bytes` to the console log and sends them to the connected clients.
    pub(super) fn print(&self, vm: VmId, bytes: &[u8]) {
        BoundedLog::open(self.dir(vm).console_log()).append(bytes);
        if let Some(console) = self.consoles().get(&vm) {
            let _ = console.send(bytes.to_vec());
        }
    }

    pub(super) fn consoles(&self) -> MutexGuard<'_, HashMap<VmId, broadcast::Sender<Vec<u8>>>> {
        self.shared.consoles.lock()
    }

    pub(super) fn connect(&self, vm: VmId) -> Result<UnixStream, Error> {
        if self.look(vm)? == Observation::Absent {
            return Err(Error::NotHere);
        }
        if self.running(vm)?.is_none() {
            return Err(Error::Refused(
                "the VM is not running, so it has no console. Start the VM, or read its log".to_owned(),
            ));
        }
        let (ours, theirs) =
            UnixStream::pair().map_err(|e| Error::Unknown(format!("cannot create a socket pair: {e}")))?;
        let output =
            self.consoles().entry(vm).or_insert_with(|| broadcast::channel(CONSOLE_BACKLOG).0).subscribe();
        spawn(may_block(serve_console(self.clone(), vm, ours, output)));
        Ok(theirs)
    }
}

/// Echoes the input. `q` powers the guest off, as in the test guest.
async fn serve_console(
    driver: Simulated,
    vm: VmId,
    stream: UnixStream,
    mut output: broadcast::Receiver<Vec<u8>>,
) {
    let (mut from_client, mut to_client) = stream.into_split();
    let mut typed = [0; 1024];
    loop {
        tokio::select! {
            printed = output.recv() => match printed {
                Ok(bytes) => {
                    if to_client.write_all(&bytes).await.is_err() {
                        return;
                    }
                }
                Err(broadcast::error::RecvError::Lagged(_)) => {}
                Err(broadcast::error::RecvError::Closed) => return,
            },
            read = from_client.read(&mut typed) => match read {
                Ok(n) if n > 0 => {
                    let typed = &typed[..n];
                    let off = typed.iter().position(|b| *b == b'q');
                    driver.print(vm, &typed[..off.unwrap_or(n)]);
                    if off.is_some() {
                        let _ = driver.end(vm, ExitCause::GuestOff);
                        return;
                    }
                }
                Ok(_) | Err(_) => return,
            },
        }
    }
}
