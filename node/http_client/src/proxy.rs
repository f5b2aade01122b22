//! An HTTP client that uses the proxy variables as curl does. The proxy is chosen for each connection, so a redirect to
//! another host or scheme gets its own choice.
//!
//! ureq alone takes one proxy for all schemes.

mod forward;
mod settings;

use std::io;
use std::sync::Arc;

use ureq::config::{Config, ConfigBuilder};
use ureq::http::Uri;
use ureq::typestate::AgentScope;
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{
    ConnectProxyConnector, ConnectionDetails, Connector, NextTimeout, SocksConnector, TcpConnector, Transport,
};
use ureq::{Agent, Error, Proxy, ProxyProtocol};

use self::forward::Forward;
pub use self::settings::Proxies;
use self::settings::Settings;
use crate::tls::{Tls, tls_error};
use crate::trust::Trust;

/// The settings to which a caller adds its limits. Callers handle redirects themselves, because those can carry secrets away.
pub fn config() -> ConfigBuilder<AgentScope> {
    Agent::config_builder().max_redirects(0).user_agent(concat!("holm/", env!("CARGO_PKG_VERSION")))
}

pub fn agent(config: ConfigBuilder<AgentScope>, proxies: Proxies, trust: Trust) -> Agent {
    let settings = Arc::new(Settings::read(proxies, |name| std::env::var(name).ok()));
    let tcp =
        ().chain(SocksConnector::default())
            .chain(ConnectProxyConnector::default())
            .chain(TcpConnector::default());
    let router = Router { settings, plain: Arc::new(tcp.chain(Tls::new(trust))) };
    Agent::with_parts(config.proxy(None).build(), router.clone(), router)
}

/// The proxy for a tunnel to `HOST:PORT`, and the variable that names it. If curl would use none, that of webhooks applies.
///
/// # Errors
/// When that variable is not a valid address.
pub fn tunnel_proxy(address: &str) -> io::Result<Option<(&'static str, Proxy)>> {
    let target = format!("https://{address}").parse::<Uri>().map_err(io::Error::other)?;
    let choose = |proxies| Settings::read(proxies, |name| std::env::var(name).ok()).choose(&target);
    choose(Proxies::AsCurl).transpose().or_else(|| choose(Proxies::Leniently).transpose()).transpose()
}

/// Connects directly or through a proxy, as the settings require.
#[derive(Clone, Debug)]
struct Router {
    settings: Arc<Settings>,
    plain: Arc<dyn Connector<Out = Box<dyn Transport>>>,
}

impl Resolver for Router {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, Error> {
        match self.settings.choose(uri)? {
            // Behind a proxy, this machine often cannot resolve outside names.
            Some((_, proxy)) if !proxy.resolve_target() => Ok(self.empty()),
            _ => DefaultResolver::default().resolve(uri, config, timeout),
        }
    }
}

impl Connector for Router {
    type Out = Box<dyn Transport>;

    fn connect(&self, details: &ConnectionDetails, _: Option<()>) -> Result<Option<Self::Out>, Error> {
        let Some((variable, proxy)) = self.settings.choose(details.uri)? else {
            return self.plain.connect(details, None);
        };
        self.connect_through(&proxy, details).map_err(|error| match error {
            // Callers give their own advice about certificates.
            error if tls_error(&error).is_some() => error,
            error => {
                let (host, port) = (proxy.host(), proxy.port());
                io::Error::other(format!(
                    "cannot connect through the proxy {host}:{port} ({variable}): {error}"
                ))
                .into()
            }
        })
    }
}

impl Router {
    fn connect_through(
        &self,
        proxy: &Proxy,
        details: &ConnectionDetails,
    ) -> Result<Option<Box<dyn Transport>>, Error> {
        let forwards =
            !details.needs_tls() && matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https);
        let config = Agent::config_builder()
            .proxy((!forwards).then(|| proxy.clone()))
            .user_agent(details.config.user_agent().clone())
            .build();
        let (resolver, plain) = (DefaultResolver::default(), Arc::clone(&self.plain));
        let (uri, addrs) = match forwards {
            true => (proxy.uri(), resolver.resolve(proxy.uri(), &config, details.timeout)?),
            false => (details.uri, details.addrs.clone()),
        };
        let through = ConnectionDetails {
            uri,
            addrs,
            config: &config,
            request_level: details.request_level,
            resolver: &resolver,
            now: details.now,
            timeout: details.timeout,
            current_time: Arc::clone(&details.current_time),
            // The connection to the proxy itself is always direct.
            run_connector: Arc::new(move |details| {
                plain.connect(details, None)?.ok_or(Error::ConnectionFailed)
            }),
            register_shutdown: Arc::clone(&details.register_shutdown),
        };
        let transport = self.plain.connect(&through, None)?;
        Ok(transport.map(|transport| match forwards {
            true => Box::new(Forward::new(transport, details.uri, proxy)),
            false => transport,
        }))
    }
}
