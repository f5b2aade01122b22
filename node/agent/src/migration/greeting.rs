//! The first exchange on a connection. The source sends a [`Request`], and the destination responds when it is ready, or with
//! the reason why it is not. Its preparation can take longer than an HTTP request may.

use std::io;

use holm_vmm::link::Link;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const VERSION: u8 = 1;

/// The facts that the destination needs and cannot find in the cluster state.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Request {
    /// The kind of taps with which the guest was started.
    pub has_multi_queue_nics: bool,
}

/// The error is the reason why the destination cannot receive the VM.
pub type Response = Result<(), String>;

pub async fn send(link: &mut Link, message: &impl Serialize) -> io::Result<()> {
    let body = serde_json::to_vec(message)?;
    let length = u16::try_from(body.len()).map_err(io::Error::other)?;
    link.write_all(&[&[VERSION][..], &length.to_be_bytes(), &body].concat()).await?;
    link.flush().await
}

pub async fn receive<T: DeserializeOwned>(link: &mut Link) -> io::Result<T> {
    let version = link.read_u8().await?;
    if version != VERSION {
        return Err(io::Error::other(format!(
            "the node uses version {version} of the migration protocol, not {VERSION}"
        )));
    }
    let mut body = vec![0; link.read_u16().await?.into()];
    link.read_exact(&mut body).await?;
    Ok(serde_json::from_slice(&body)?)
}
