//! Decodes incoming calls. A call that this version does not know, which a later version may make during an upgrade,
//! gets an error; the connection, and all other calls on it, go on.

use std::io;
use std::pin::Pin;

use bytes::{Bytes, BytesMut};
use serde::de::IgnoredAny;
use tarpc::context::Context;
use tarpc::server::Serve;
use tarpc::tokio_util::codec::{Framed, LengthDelimitedCodec};
use tarpc::{ClientMessage, Request, RequestName, Response, ServerError};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_serde::{Deserializer, Serializer};

use crate::peers::frames;
use crate::peers::rpc::{PeerRequest, PeerResponse};

/// The kind of the error for an unknown call, in every release that refuses such calls.
pub(crate) const UNKNOWN_CALL: io::ErrorKind = io::ErrorKind::InvalidInput;
/// The detail of that error. It must not change, because earlier releases compare it.
const UNKNOWN_CALL_DETAIL: &str = "this version does not know the call";

/// A call, known to this version or not.
pub(crate) enum Call {
    Known(Box<PeerRequest>),
    Unknown,
}

impl RequestName for Call {
    fn name(&self) -> &str {
        match self {
            Self::Known(request) => request.name(),
            Self::Unknown => "unknown",
        }
    }
}

type RpcResponse = Response<PeerResponse>;

/// A connection from a peer, as the server uses it.
pub(crate) type Transport<S> =
    tokio_serde::Framed<Framed<S, LengthDelimitedCodec>, ClientMessage<Call>, RpcResponse, Codec>;

/// Frames and decodes the messages on `stream`.
pub(crate) fn transport<S: AsyncRead + AsyncWrite>(stream: S) -> Transport<S> {
    tokio_serde::Framed::new(frames::framed(stream), Codec)
}

/// MessagePack, as written by [`crate::peers::rpc::transport`].
pub(crate) struct Codec;

impl Deserializer<ClientMessage<Call>> for Codec {
    type Error = io::Error;

    fn deserialize(self: Pin<&mut Self>, frame: &BytesMut) -> io::Result<ClientMessage<Call>> {
        match frames::decode(frame) {
            Ok(message) => with(message, |request| Call::Known(Box::new(request))),
            Err(error) => match frames::decode(frame) {
                Ok(message) => with(message, |IgnoredAny| Call::Unknown),
                Err(_) => Err(error),
            },
        }
    }
}

impl Serializer<RpcResponse> for Codec {
    type Error = io::Error;

    fn serialize(self: Pin<&mut Self>, answer: &RpcResponse) -> io::Result<Bytes> {
        frames::encode(answer)
    }
}

/// The message, with its request converted by `call`.
fn with<T>(message: ClientMessage<T>, call: impl FnOnce(T) -> Call) -> io::Result<ClientMessage<Call>> {
    match message {
        ClientMessage::Request(Request { context, id, message }) => {
            Ok(ClientMessage::Request(Request { context, id, message: call(message) }))
        }
        ClientMessage::Cancel { trace_context, request_id } => {
            Ok(ClientMessage::Cancel { trace_context, request_id })
        }
        _ => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "the message is neither a request nor a cancellation",
        )),
    }
}

/// Passes known calls to the service `S`, and answers others with an error.
#[derive(Clone)]
pub(crate) struct KnownCallFilter<S>(pub(crate) S);

impl<S: Serve<Req = PeerRequest, Resp = PeerResponse>> Serve for KnownCallFilter<S> {
    type Req = Call;
    type Resp = PeerResponse;

    async fn serve(self, context: Context, call: Call) -> Result<PeerResponse, ServerError> {
        match call {
            Call::Known(request) => self.0.serve(context, *request).await,
            Call::Unknown => Err(ServerError::new(UNKNOWN_CALL, UNKNOWN_CALL_DETAIL.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::StreamExt;
    use holm_model::{ClusterId, NodeId};
    use serde::{Deserialize, Serialize};
    use tarpc::client::{self, RpcError};
    use tarpc::context;
    use tarpc::server::{BaseChannel, Channel, serve};
    use tokio::io::DuplexStream;

    use super::*;
    use crate::peers::rpc::{Caller, LeaderInfo};

    /// The peer service, as a later version may extend it.
    #[derive(Debug, Serialize, Deserialize)]
    enum FutureRequest {
        Standing { caller: Caller },
        Ponder { caller: Caller, about: Vec<String> },
    }

    impl RequestName for FutureRequest {
        fn name(&self) -> &str {
            "later"
        }
    }

    fn later(stream: DuplexStream) -> client::Channel<FutureRequest, PeerResponse> {
        let transport = tarpc::serde_transport::new(frames::framed(stream), frames::ClientCodec);
        client::new(client::Config::default(), transport).spawn()
    }

    #[tokio::test]
    async fn an_unknown_call_gets_an_error_and_the_connection_goes_on() {
        let (here, there) = tokio::io::duplex(1 << 16);
        let standing = serve(|_, _: PeerRequest| async {
            Ok(PeerResponse::Standing(Ok(LeaderInfo { leader: Some(NodeId(3)), leader_addr: None })))
        });
        let channel = BaseChannel::with_defaults(transport(there)).execute(KnownCallFilter(standing));
        tokio::spawn(channel.for_each(|request| async { drop(tokio::spawn(request)) }));
        let client = later(here);
        let caller = Caller::new(ClusterId::default(), NodeId(1), NodeId(2));
        for _ in 0..2 {
            let about = vec!["life".to_owned()];
            let refused = client.call(context::current(), FutureRequest::Ponder { caller, about }).await;
            let Err(RpcError::Server(error)) = refused else { panic!("{refused:?}") };
            assert_eq!(error.detail, "this version does not know the call");
            let answer = client.call(context::current(), FutureRequest::Standing { caller }).await;
            let Ok(PeerResponse::Standing(Ok(standing))) = answer else { panic!("{answer:?}") };
            assert_eq!(standing.leader, Some(NodeId(3)));
        }
    }
}
