//! Reaches the guest's agent through the shim, which thaws the guest even if this daemon is killed or stopped.

use std::time::Duration;

use holm_model::VmId;

use super::CloudHypervisor;
use crate::guest_agent::{self, GuestInterface};
use crate::hypervisor::{Error, Pause};
use crate::shim::client::{Connection, TIMEOUT};
use crate::shim::protocol::{Op, Reply, Status};
use crate::vm_files::io_error;

const BUSY_ATTEMPTS: u32 = 20;
const BUSY_PAUSE: Duration = Duration::from_millis(200);

impl CloudHypervisor {
    pub(super) async fn freeze_guest(&self, vm: VmId, limit: Duration) -> Result<Option<Pause>, Error> {
        let op = Op::Freeze { limit_ms: u64::try_from(limit.as_millis()).unwrap_or(u64::MAX) };
        let Some((connection, _)) = self.call_agent(vm, op).await? else { return Ok(None) };
        let ended = || Error::Refused("the guest was thawed immediately".to_owned());
        connection.into_stream().map(|stream| Some(Pause::until_closed(stream))).ok_or_else(ended)
    }

    pub(super) async fn interfaces_of_guest(&self, vm: VmId) -> Result<Option<Vec<GuestInterface>>, Error> {
        let Some((_, reply)) = self.call_agent(vm, Op::GuestInterfaces).await? else { return Ok(None) };
        guest_agent::interfaces(&reply).map(Some).map_err(Error::Refused)
    }

    /// The shims of earlier releases cannot send `guest-ping`. Any reply to another command proves as much, even a refusal.
    pub(super) async fn ping_agent(&self, vm: VmId) -> Result<Option<()>, Error> {
        Ok(self.call_agent(vm, Op::GuestInterfaces).await?.map(drop))
    }

    /// Returns the open connection and the agent's reply.
    async fn call_agent(&self, vm: VmId, op: Op) -> Result<Option<(Connection, String)>, Error> {
        // Cloud Hypervisor has this socket exactly while the guest has the device.
        if !guest_agent::socket(&self.run_dir(vm)).exists() {
            return Ok(None);
        }
        let dir = self.dir(vm);
        let record = dir.shim().map_err(io_error("cannot read", dir.path()))?.ok_or(Error::NotHere)?;
        self.refuse_migrating(vm, record.epoch)?;
        for _ in 0..BUSY_ATTEMPTS {
            let exchange = async {
                let mut connection = Connection::open(&record.control_socket, op.clone()).await.ok()?;
                let status = connection.next().await.ok()??;
                Some((connection, status))
            };
            match tokio::time::timeout(guest_agent::FREEZE_PATIENCE + 2 * TIMEOUT, exchange)
                .await
                .ok()
                .flatten()
            {
                Some((connection, Status { reply: Some(Reply::Done(reply)), .. })) => {
                    return Ok(Some((connection, reply)));
                }
                Some((_, Status { reply: Some(Reply::Busy), .. })) => tokio::time::sleep(BUSY_PAUSE).await,
                Some((_, Status { error: Some(why), .. })) => return Err(Error::Refused(why)),
                _ => return Err(Error::Unknown("the VM's shim is not responding".to_owned())),
            }
        }
        Err(Error::Refused("the guest agent has not finished an earlier request".to_owned()))
    }
}
