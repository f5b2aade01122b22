//! Forwards a query to other resolvers, with the protocol that the guest used.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use hickory_proto::op::{Header, MessageType, ResponseCode};
use hickory_proto::serialize::binary::BinDecodable;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::PORT;

/// Time limit for all resolvers together. Most guests give up after 5 seconds.
const TIMEOUT: Duration = Duration::from_secs(4);
/// After this long without a response, the next resolver gets the query too.
const HEAD_START: Duration = Duration::from_secs(1);
const RESPONSE_MAX_BYTES: usize = u16::MAX as usize;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    Udp,
    Tcp,
}

/// The first useful response of `resolvers`, which are tried in their order. Otherwise their last refusal, if any.
pub async fn exchange(resolvers: &[IpAddr], transport: Transport, query: &[u8]) -> Option<Vec<u8>> {
    let (mut waiting, mut running, mut last) = (resolvers.iter(), JoinSet::new(), None);
    let attempts = async {
        loop {
            if let Some(&resolver) = waiting.next() {
                running.spawn(exchange_with(resolver, transport, query.to_vec()));
            }
            tokio::select! {
                () = sleep(HEAD_START) => {}
                ended = running.join_next() => match ended {
                    None => return,
                    Some(Ok(Ok((code, response)))) => {
                        last = Some(response);
                        if !matches!(code, ResponseCode::ServFail | ResponseCode::Refused) {
                            return;
                        }
                    }
                    Some(_) => {}
                },
            }
        }
    };
    let _ = timeout(TIMEOUT, attempts).await;
    last
}

async fn exchange_with(
    resolver: IpAddr,
    transport: Transport,
    query: Vec<u8>,
) -> io::Result<(ResponseCode, Vec<u8>)> {
    let code = |response: &[u8]| {
        let metadata = Header::from_bytes(response).ok()?.metadata;
        let is_response = metadata.message_type == MessageType::Response;
        (is_response && query.starts_with(&metadata.id.to_be_bytes())).then_some(metadata.response_code)
    };
    if transport == Transport::Tcp {
        let mut stream = TcpStream::connect((resolver, PORT)).await?;
        write_message(&mut stream, &query).await?;
        let response = read_message(&mut stream, RESPONSE_MAX_BYTES).await?;
        return Ok((code(&response).ok_or(io::ErrorKind::InvalidData)?, response));
    }
    // Each query gets a port of its own, which an attacker outside cannot guess.
    let any: IpAddr =
        if resolver.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect((resolver, PORT)).await?;
    socket.send(&query).await?;
    loop {
        let mut response = Vec::with_capacity(RESPONSE_MAX_BYTES);
        socket.recv_buf(&mut response).await?;
        if let Some(code) = code(&response) {
            return Ok((code, response));
        }
    }
}

/// Reads a message from a TCP connection, on which its length precedes it.
pub async fn read_message(stream: &mut TcpStream, max_bytes: usize) -> io::Result<Vec<u8>> {
    let length = usize::from(stream.read_u16().await?);
    if length > max_bytes {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut message = vec![0; length];
    stream.read_exact(&mut message).await?;
    Ok(message)
}

pub async fn write_message(stream: &mut TcpStream, message: &[u8]) -> io::Result<()> {
    let length = u16::try_from(message.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes(), message].concat()).await
}
