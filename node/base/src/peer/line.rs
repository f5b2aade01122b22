//! The messages on a node's own line to its top, as JSON. The two ends may be of different releases, so fields are only added, with
//! defaults. A node refuses a call that it does not know.

use std::io;
use std::time::Duration;

use futures::{SinkExt, StreamExt};
use holm_api::cell_node::{NodeLogs, RecoverCellNode};
use holm_api::support::SupportBundle;
use holm_model::lines::Statement;
use holm_raft::identity::Generation;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::DuplexStream;
use tokio_util::codec::{Framed, LengthDelimitedCodec};
use uuid::Uuid;

pub const PATH: &str = "/v1/from-cells/line";
pub const PROTOCOL: &str = "holm-line";
/// The header with the id of the line, which distinguishes a machine from its clone.
pub const ID: &str = "holm-line-id";
pub const PING_PERIOD: Duration = Duration::from_secs(15);
pub const PING_TIMEOUT: Duration = Duration::from_secs(20);
/// The time in which a node ends any call.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(150);
/// The largest message other than a reply.
pub const MESSAGE_BYTES_MAX: usize = 256 << 10;
pub const REPLY_BYTES_MAX: usize = 16 << 20;
/// Most VMs in a statement.
pub const VMS_MAX: usize = 1_000;

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FromNode {
    Statement(Statement),
    Reply { id: u64, reply: Reply },
}

#[derive(Debug, Serialize, Deserialize)]
pub struct FromTop<C> {
    pub id: u64,
    pub call: C,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Call {
    Logs {
        lines: u32,
    },
    SupportBundle,
    /// `holmd recover` without options.
    DescribeRecovery,
    /// Checks a repair, and returns its ticket. For a known `key`, it returns the result of that repair instead.
    Prepare {
        key: String,
        repair: Repair,
        /// The tickets of the recoveries that the top has granted.
        granted: Vec<Uuid>,
    },
    Perform {
        ticket: Uuid,
        actor: String,
    },
}

/// All changes that a top can make over a line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Repair {
    Restart,
    Reboot,
    ConfirmHardware,
    Recover(RecoverCellNode),
}

impl Repair {
    pub fn name(&self) -> &'static str {
        match self {
            Self::Restart => "restart",
            Self::Reboot => "reboot",
            Self::ConfirmHardware => "confirm-hardware",
            Self::Recover(_) => "recover",
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reply {
    Logs(NodeLogs),
    SupportBundle(SupportBundle),
    /// The text of `holmd recover`, from a machine in this generation.
    Described {
        text: String,
        generation: Generation,
    },
    /// `ends` is the generation that a recovery would end.
    Prepared {
        ticket: Uuid,
        ends: Option<Generation>,
        /// The earlier tickets of this machine.
        issued: Vec<Uuid>,
    },
    Done(String),
    Failed(String),
    /// The repair may still take effect.
    Unfinished(String),
}

/// Messages with their lengths before them.
pub struct Channel(Framed<DuplexStream, LengthDelimitedCodec>);

impl Channel {
    pub fn new(stream: DuplexStream) -> Self {
        Self(Framed::new(stream, LengthDelimitedCodec::new()))
    }

    /// # Errors
    /// When the line has ended, or the message is too large.
    pub async fn send(&mut self, message: &impl Serialize) -> io::Result<()> {
        self.0.codec_mut().set_max_frame_length(REPLY_BYTES_MAX);
        self.0.send(bytes::Bytes::from(serde_json::to_vec(message)?)).await
    }

    /// Loses no data when it is cancelled.
    ///
    /// # Errors
    /// When the line has ended, or the message is too large or not valid.
    pub async fn receive<T: DeserializeOwned>(&mut self, max_bytes: usize) -> io::Result<T> {
        self.0.codec_mut().set_max_frame_length(max_bytes);
        Ok(serde_json::from_slice(&self.0.next().await.ok_or(io::ErrorKind::UnexpectedEof)??)?)
    }
}
