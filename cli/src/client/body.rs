//! Reads the body of an answer that may take hours.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use tokio::time::timeout;

use crate::error::Error;

/// A node that sends nothing for so long has lost the connection, or its disk hangs.
const SILENCE: Duration = Duration::from_secs(120);

/// The next bytes; none at the end of the answer.
///
/// # Errors
/// When the connection breaks off, or the node falls silent.
pub async fn next_bytes(body: &mut Incoming) -> Result<Option<Bytes>, Error> {
    match timeout(SILENCE, body.frame()).await {
        Ok(Some(Ok(frame))) => Ok(Some(frame.into_data().unwrap_or_default())),
        Ok(Some(Err(_))) => Err(cut_off()),
        Ok(None) => Ok(None),
        Err(_) => Err(Error::failed(format!("the node has not sent any data for {} s", SILENCE.as_secs()))),
    }
}

/// The answer has ended before it was whole.
pub fn cut_off() -> Error {
    let hint = Some("run the command again".to_owned());
    Error::Failed { detail: "the connection to the node was lost".to_owned(), hint }
}
