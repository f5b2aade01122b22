//! Receives the provider's response: from a browser on 127.0.0.1, or as an address that the user pastes. Only a response with
//! the state of this sign-in counts, so an old tab cannot end it.

use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use holm_api::sso::SsoAttempt;
use nix::unistd::{getpgrp, tcgetpgrp};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::client::endpoint::HTTPS;
use crate::commands::ui::browser;
use crate::error::Error;
use crate::output::{note, note_verbatim};

const INPUT_MAX_BYTES: u64 = 256 * 1024;
const CONNECTIONS_MAX: usize = 64;

pub struct Redirect {
    pub query: String,
    /// The connection that waits for the result.
    browser: Option<TcpStream>,
}

/// Opens the port to which the browser returns.
pub async fn listen() -> Result<TcpListener, Error> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
    listener.map_err(|error| Error::failed(format!("cannot listen on 127.0.0.1: {error}")))
}

impl Redirect {
    /// Sends the user to the provider's page, and waits for their return.
    pub async fn after_showing(
        listener: &TcpListener,
        begun: &SsoAttempt,
        no_browser: bool,
    ) -> Result<Self, Error> {
        show_link(&begun.url, no_browser)?;
        timeout(Duration::from_secs(begun.ttl_s), Self::receive(listener, &begun.url))
            .await
            .map_err(|_| Error::Failed {
                detail: format!("the sign-in was not finished within {} minutes", begun.ttl_s / 60),
                hint: Some("repeat the command to get a new link".into()),
            })?
            .map_err(|error| Error::failed(format!("cannot accept the browser's connection: {error}")))
    }

    async fn receive(listener: &TcpListener, url: &str) -> io::Result<Self> {
        tokio::select! {
            redirect = from_browser(listener, url) => redirect,
            Some(query) = from_terminal(url) => Ok(Self { query, browser: None }),
        }
    }

    /// Shows `text` in the browser.
    pub async fn show(self, text: &str) {
        if let Some(browser) = self.browser {
            respond(browser, "200 OK", text).await;
        }
    }
}

fn show_link(url: &str, no_browser: bool) -> Result<(), Error> {
    // The desktop would open other schemes with other programs.
    if !(is_printable(url) && (url.starts_with(HTTPS) || url.starts_with("http://"))) {
        return Err(Error::failed("the provider's sign-in page does not have a valid web address"));
    }
    note("To sign in, open this link in a browser:");
    note_verbatim(&format!("\n{url}\n"));
    note(
        "A browser on another machine ends at an address on 127.0.0.1 that it cannot load. Paste that address here, and \
         press Enter.",
    );
    if !no_browser {
        browser::open(url);
    }
    Ok(())
}

pub(super) fn is_printable(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_graphic())
}

async fn from_browser(listener: &TcpListener, url: &str) -> io::Result<Redirect> {
    // Browsers open spare connections, on which they send no request.
    let mut requests = FuturesUnordered::new();
    loop {
        tokio::select! {
            accepted = listener.accept(), if requests.len() < CONNECTIONS_MAX => {
                requests.push(read_request(accepted?.0, url));
            }
            Some(request) = requests.next() => {
                if let Some(redirect) = request {
                    return Ok(redirect);
                }
            }
        }
    }
}

async fn read_request(mut stream: TcpStream, url: &str) -> Option<Redirect> {
    let mut lines = BufReader::new((&mut stream).take(INPUT_MAX_BYTES)).lines();
    let first = lines.next_line().await.ok()??;
    // Closing a connection with unread headers would reset it.
    while !lines.next_line().await.ok()??.is_empty() {}
    let Some(query) = first.split(' ').nth(1).and_then(|target| response_to(url, target)) else {
        respond(stream, "404 Not Found", "Open the latest link that `holm` printed.").await;
        return None;
    };
    Some(Redirect { query, browser: Some(stream) })
}

async fn respond(mut stream: TcpStream, status: &str, text: &str) {
    let response = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: nosniff\r\n\
         Cache-Control: no-store\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{text}",
        text.len()
    );
    // The tab may be closed. The terminal shows the result too.
    let _ = stream.write_all(response.as_bytes()).await;
}

/// None if standard input has ended or cannot be read.
async fn from_terminal(url: &str) -> Option<String> {
    // A job in the background would be stopped when it reads.
    if tcgetpgrp(io::stdin()).is_ok_and(|foreground| foreground != getpgrp()) {
        return None;
    }
    let mut lines = BufReader::new(tokio::io::stdin().take(INPUT_MAX_BYTES)).lines();
    loop {
        if let Some(query) = response_to(url, &lines.next_line().await.ok()??) {
            return Some(query);
        }
        note(
            "this is not the result of this sign-in. Paste the whole address, which begins with http://127.0.0.1",
        );
    }
}

/// The query of `address`, if it is the provider's response to `url`.
fn response_to(url: &str, address: &str) -> Option<String> {
    let query = query_of(address.trim().trim_matches(['"', '\'']))?;
    let is_response = parameter(query, "code").is_some() || parameter(query, "error").is_some();
    (is_response && parameter(query, "state")? == parameter(query_of(url)?, "state")?)
        .then(|| query.to_owned())
}

fn query_of(address: &str) -> Option<&str> {
    address.split_once('?')?.1.split('#').next()
}

fn parameter<'a>(query: &'a str, name: &str) -> Option<&'a str> {
    query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
}

#[cfg(test)]
mod tests {
    use super::*;

    const URL: &str = "https://id.example.com/auth?code_challenge=x&state=s1";

    #[test]
    fn only_the_response_to_this_sign_in_counts() {
        for (address, expected) in [
            (" 'http://127.0.0.1:1/?code=a%2F&state=s1#'\r", Some("code=a%2F&state=s1")),
            ("/?error=access_denied&state=s1", Some("error=access_denied&state=s1")),
            ("/?code=a&state=s2", None),
            ("/?code=a", None),
            (URL, None),
        ] {
            assert_eq!(response_to(URL, address).as_deref(), expected, "{address}");
        }
    }

    #[tokio::test]
    async fn other_connections_do_not_end_or_block_the_wait() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut connections = Vec::new();
        for request in
            ["", "GET /favicon.ico HTTP/1.1\r\n\r\n", "GET /?code=a&state=s1 HTTP/1.1\r\nA: b\r\n\r\n"]
        {
            let mut stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            stream.write_all(request.as_bytes()).await.unwrap();
            connections.push(stream);
        }
        assert_eq!(from_browser(&listener, URL).await.unwrap().query, "code=a&state=s1");
    }
}
