//! A tunnel through the proxy that the environment names.

use std::io;
use std::time::Duration;

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use holm_http_client::{Proxy, ProxyProtocol, Trust, tls_config, tunnel_proxy};
use hyper::header::{HOST, PROXY_AUTHORIZATION};
use hyper::{Request, StatusCode};
use rustls::pki_types::ServerName;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_socks::tcp::Socks5Stream;

use super::routes::allowance;
use super::tcp::{self, Connection};
use crate::peer::frames::Socket;
use crate::peer::transport::{start_http, timed_out, upgraded};

const TIMEOUT: Duration = Duration::from_secs(20);
const CHECK_LOGIN: &str = ". Check USER:PASSWORD@ in that variable";

/// An invalid setting counts, so that its error is shown.
pub fn is_set(address: &str) -> bool {
    !matches!(tunnel_proxy(address), Ok(None))
}

pub async fn tunnel(address: &str, is_small: bool) -> io::Result<Connection> {
    let (variable, proxy) = tunnel_proxy(address)?.ok_or_else(|| io::Error::other("no proxy is set"))?;
    let server = format!("{}:{}", proxy.host(), proxy.port());
    let open = async {
        let Connection { socket, tcp } = tcp::connect(&server, is_small).await?;
        let socket = timeout(TIMEOUT + allowance(), Box::pin(request(&proxy, socket, address))).await;
        io::Result::Ok(Connection { socket: socket.map_err(|_| timed_out("the request timed out"))??, tcp })
    };
    open.await.map_err(|error| io::Error::other(format!("through the proxy {server} ({variable}): {error}")))
}

async fn request(proxy: &Proxy, socket: Box<dyn Socket>, address: &str) -> io::Result<Box<dyn Socket>> {
    let login = proxy.username().map(|user| (user, proxy.password().unwrap_or_default()));
    match proxy.protocol() {
        ProxyProtocol::Http => connect(socket, address, login).await,
        ProxyProtocol::Https => {
            let config = holm_vmm::task::spawn_blocking(|| tls_config(&Trust::default())).await;
            let config = config.map_err(io::Error::other)?.map_err(io::Error::other)?;
            let name = ServerName::try_from(proxy.host().trim_matches(['[', ']']).to_owned());
            let stream = TlsConnector::from(config).connect(name.map_err(io::Error::other)?, socket).await?;
            connect(Box::new(stream), address, login).await
        }
        ProxyProtocol::Socks5 | ProxyProtocol::Socks5h => {
            let stream = match login {
                Some((user, password)) => {
                    Socks5Stream::connect_with_password_and_socket(socket, address, user, password).await
                }
                None => Socks5Stream::connect_with_socket(socket, address).await,
            };
            stream.map(Socks5Stream::into_inner).map_err(|error| match error {
                tokio_socks::Error::PasswordAuthFailure(_) => {
                    io::Error::other(format!("the login was refused{CHECK_LOGIN}"))
                }
                other => io::Error::other(other),
            })
        }
        _ => Err(io::Error::other("this protocol is not supported. Use http://, https:// or socks5h://")),
    }
}

async fn connect(
    socket: Box<dyn Socket>,
    address: &str,
    login: Option<(&str, &str)>,
) -> io::Result<Box<dyn Socket>> {
    let mut request = Request::connect(address).header(HOST, address);
    if let Some((user, password)) = login {
        request = request
            .header(PROXY_AUTHORIZATION, format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))));
    }
    let request = request.body(Body::empty()).map_err(io::Error::other)?;
    let response = start_http(socket).await?.send_request(request).await.map_err(io::Error::other)?;
    let advice = match response.status() {
        status if status.is_success() => return upgraded(response).await,
        StatusCode::PROXY_AUTHENTICATION_REQUIRED | StatusCode::UNAUTHORIZED => CHECK_LOGIN,
        StatusCode::FORBIDDEN => {
            ". Allow CONNECT to this port there, or give the top a standby address with port 443"
        }
        _ => "",
    };
    Err(io::Error::other(format!("the proxy responded with {}{advice}", response.status())))
}
