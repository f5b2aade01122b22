//! An HTTP client that also works with a wrong clock. The TLS of ureq accepts neither another time nor another verifier.

use std::fmt;
use std::io::{Read, Write};
use std::sync::Arc;

use holm_api::AlertNotice;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, Stream};
use ureq::config::Config;
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{
    Buffers, ConnectProxyConnector, ConnectionDetails, Connector, LazyBuffers, NextTimeout, TcpConnector,
    Transport, TransportAdapter,
};
use ureq::{Agent, Error};

use super::certificates::ClocklessVerifier;

pub fn agent(config: Config, notice: &AlertNotice) -> Result<Agent, rustls::Error> {
    let Some(verifier) = ClocklessVerifier::if_needed(notice)? else { return Ok(config.new_agent()) };
    #[allow(deprecated, reason = "the daemon has no other provider")]
    let tls = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    let plain = ().chain(ConnectProxyConnector::default()).chain(TcpConnector::default());
    Ok(Agent::with_parts(config, plain.chain(Tls(Arc::new(tls))), DefaultResolver::default()))
}

#[derive(Debug)]
struct Tls(Arc<ClientConfig>);

impl<In: Transport> Connector<In> for Tls {
    type Out = Box<dyn Transport>;

    fn connect(
        &self,
        details: &ConnectionDetails<'_>,
        below: Option<In>,
    ) -> Result<Option<Self::Out>, Error> {
        let below = below.ok_or(Error::ConnectionFailed)?.boxed();
        if !details.needs_tls() {
            return Ok(Some(below));
        }
        let host = details.uri.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let name = ServerName::try_from(host).map_err(|_| Error::HostNotFound)?;
        Ok(Some(Box::new(Session {
            tls: ClientConnection::new(Arc::clone(&self.0), name)?,
            below: TransportAdapter::new(below, Arc::clone(&details.current_time)),
            buffers: LazyBuffers::new(
                details.config.input_buffer_size(),
                details.config.output_buffer_size(),
            ),
        })))
    }
}

/// The first write performs the handshake.
struct Session {
    tls: ClientConnection,
    below: TransportAdapter,
    buffers: LazyBuffers,
}

impl Transport for Session {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, bytes: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.below.set_timeout(timeout);
        Ok(Stream::new(&mut self.tls, &mut self.below).write_all(&self.buffers.output()[..bytes])?)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.below.set_timeout(timeout);
        let bytes = Stream::new(&mut self.tls, &mut self.below).read(self.buffers.input_append_buf())?;
        self.buffers.input_appended(bytes);
        Ok(bytes != 0)
    }

    /// A connection is never reused.
    fn is_open(&mut self) -> bool {
        false
    }

    fn is_tls(&self) -> bool {
        true
    }
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Session")
    }
}
