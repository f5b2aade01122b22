//! A resolver of the site, to which gateways forward.

use std::net::{Ipv4Addr, SocketAddr};

use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::rdata::TXT;
use hickory_proto::rr::{RData, Record};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, UdpSocket};
use tokio::runtime::{Builder, Runtime};

use crate::namespace::Namespace;

/// Starts a resolver that runs until the result is dropped. It responds to every query with `code`, and with a text
/// record that has its own last byte, the protocol and the sender.
pub fn upstream(site: &Namespace, address: Ipv4Addr, code: ResponseCode) -> Runtime {
    let respond = move |query: &[u8], protocol: &str, from: SocketAddr| {
        let mut response =
            Message::from_vec(query).expect("only valid queries are forwarded").into_response();
        let text = format!("{} {protocol} {}", address.octets()[3], from.ip());
        let text = TXT::try_new(std::iter::once(text.into_bytes())).expect("a short text");
        response.answers.push(Record::from_rdata(response.queries[0].name.clone(), 0, RData::TXT(text)));
        response.metadata.response_code = code;
        response.to_vec().expect("a valid response")
    };
    site.run(|| {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime");
        let udp = runtime.block_on(UdpSocket::bind((address, 53))).expect("a socket");
        let tcp = runtime.block_on(TcpListener::bind((address, 53))).expect("a socket");
        runtime.spawn(async move {
            let mut query = [0; 4096];
            while let Ok((length, from)) = udp.recv_from(&mut query).await {
                let _ = udp.send_to(&respond(&query[..length], "udp", from), from).await;
            }
        });
        runtime.spawn(async move {
            while let Ok((mut stream, from)) = tcp.accept().await {
                let mut query = vec![0; stream.read_u16().await.unwrap_or(0).into()];
                if !query.is_empty() && stream.read_exact(&mut query).await.is_ok() {
                    let response = respond(&query, "tcp", from);
                    let length = u16::try_from(response.len()).expect("a short response").to_be_bytes();
                    let _ = stream.write_all(&[&length[..], &response].concat()).await;
                }
            }
        });
        runtime
    })
}
