//! The one HTTP client for servers outside the cluster. It decides about proxies, trust and wrong clocks.

mod proxy;
mod tls;
mod trust;

pub use ureq::{Agent, AsSendBody, Body, BodyReader, Error, Proxy, ProxyProtocol, SendBody, http};

pub use self::proxy::{Proxies, agent, config, tunnel_proxy};
pub use self::tls::{tls_config, tls_error};
pub use self::trust::{Trust, Verifier, certificates};
