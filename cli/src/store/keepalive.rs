//! Keeps an upload to a node alive while its data comes from a store that is silent.
//!
//! A node ends an upload that is idle for a minute, but a store may need several minutes to recover. The stream therefore
//! holds back a few bytes, and sends them one by one during the silence.

use std::io;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::{Stream, StreamExt};

/// Enough for hours of silence.
const HELD_BACK: usize = 4096;
const INTERVAL: Duration = Duration::from_secs(5);

/// The same bytes as `chunks`.
pub fn keep_alive<S>(chunks: S) -> impl Stream<Item = io::Result<Bytes>> + Send
where
    S: Stream<Item = io::Result<Bytes>> + Send,
{
    with_interval(chunks, INTERVAL)
}

fn with_interval<S>(chunks: S, interval: Duration) -> impl Stream<Item = io::Result<Bytes>> + Send
where
    S: Stream<Item = io::Result<Bytes>> + Send,
{
    futures::stream::unfold(
        (Box::pin(chunks.fuse()), BytesMut::new()),
        move |(mut chunks, mut held)| async move {
            loop {
                let length = match tokio::time::timeout(interval, chunks.next()).await {
                    Ok(Some(Ok(bytes))) => {
                        held.extend_from_slice(&bytes);
                        held.len().saturating_sub(HELD_BACK)
                    }
                    Ok(Some(Err(error))) => return Some((Err(error), (chunks, BytesMut::new()))),
                    Ok(None) if held.is_empty() => return None,
                    Ok(None) => held.len(),
                    Err(_) => held.len().min(1),
                };
                if length > 0 {
                    return Some((Ok(held.split_to(length).freeze()), (chunks, held)));
                }
            }
        },
    )
}

#[cfg(test)]
mod tests {
    use futures::TryStreamExt;

    use super::*;

    #[tokio::test]
    async fn bytes_keep_flowing_while_the_store_is_silent() {
        let (store, chunks) = futures::channel::mpsc::unbounded();
        store.unbounded_send(Ok(Bytes::from("abc"))).unwrap();
        let mut stream = Box::pin(with_interval(chunks, Duration::from_millis(1)));
        for expected in ["a", "b"] {
            assert_eq!(stream.next().await.unwrap().unwrap(), expected);
        }
        store.unbounded_send(Ok(Bytes::from(vec![b'd'; 5000]))).unwrap();
        drop(store);
        let rest: Vec<Bytes> = stream.try_collect().await.unwrap();
        assert_eq!(rest.concat(), [&b"c"[..], &[b'd'; 5000]].concat());
    }
}
