//! Sends one `http://` request to a proxy, with the whole address in its request line (RFC 9112, section 3.2.2).

use std::io;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ureq::http::Uri;
use ureq::unversioned::transport::{Buffers, NextTimeout, Transport};
use ureq::{Error, Proxy};

/// A connection to a proxy that rewrites the first line written to it.
pub struct Forward {
    inner: Box<dyn Transport>,
    /// `http://host:port`, until the request line is sent.
    origin: Option<String>,
    /// The `Proxy-Authorization` line, or empty.
    authorization: String,
}

impl Forward {
    pub fn new(inner: Box<dyn Transport>, target: &Uri, proxy: &Proxy) -> Self {
        let port = target.port().map(|port| format!(":{port}")).unwrap_or_default();
        let origin = format!("http://{}{port}", target.host().unwrap_or_default());
        let authorization = proxy.username().map(|user| {
            let login = format!("{user}:{}", proxy.password().unwrap_or_default());
            format!("Proxy-Authorization: Basic {}\r\n", STANDARD.encode(login))
        });
        Self { inner, origin: Some(origin), authorization: authorization.unwrap_or_default() }
    }
}

impl Transport for Forward {
    fn buffers(&mut self) -> &mut dyn Buffers {
        self.inner.buffers()
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        let Some(origin) = self.origin.take() else { return self.inner.transmit_output(amount, timeout) };
        let output = self.inner.buffers().output();
        let (head, capacity) = (&output[..amount], output.len());
        let after = |wanted: u8| head.iter().position(|byte| *byte == wanted).map(|at| at + 1);
        let (Some(path), Some(headers)) = (after(b' '), after(b'\n')) else {
            return Err(io::Error::other("the address is too long for a request to the proxy").into());
        };
        let (method, line, rest) = (&head[..path], &head[path..headers], &head[headers..]);
        let head = [method, origin.as_bytes(), line, self.authorization.as_bytes(), rest].concat();
        for chunk in head.chunks(capacity) {
            self.inner.buffers().output()[..chunk.len()].copy_from_slice(chunk);
            self.inner.transmit_output(chunk.len(), timeout)?;
        }
        Ok(())
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.inner.await_input(timeout)
    }

    /// The connection is never reused, because the line of a second request would not be rewritten.
    fn is_open(&mut self) -> bool {
        false
    }
}

impl std::fmt::Debug for Forward {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Forward").finish_non_exhaustive()
    }
}
