//! Reads the body of an answer that may take hours.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::Response;
use hyper::body::{Body, Incoming};
use tokio::time::timeout;

use crate::error::Error;
use crate::progress::Progress;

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

/// Passes a whole body to `write`, with a progress bar. Its data may come from a store that is silent for minutes.
///
/// # Errors
/// Those of `write`, and when the body ends early.
pub async fn copy(
    response: Response<Incoming>,
    what: &str,
    mut write: impl FnMut(&[u8]) -> Result<(), Error>,
) -> Result<(), Error> {
    let (mut body, progress, mut done_bytes) = (response.into_body(), Progress::new(), 0);
    let total_bytes = body.size_hint().lower();
    while let Some(frame) = body.frame().await {
        let ended = |_| {
            Error::Failed {
            detail: format!("{what}: the node stopped after {done_bytes} of {total_bytes} bytes"),
            hint: Some(
                "repeat the command. If it fails again, the backup may be damaged. Then run `holm backup check --read-all`".to_owned(),
            ),
        }
        };
        if let Some(bytes) = frame.map_err(ended)?.data_ref() {
            write(bytes)?;
            done_bytes += bytes.len() as u64;
            progress.bar(what, done_bytes, total_bytes);
        }
    }
    Ok(())
}
