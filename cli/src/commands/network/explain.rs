//! `holm network explain`

use std::net::Ipv6Addr;

use holm_api::{Reachability, ReachabilityQuery};

use crate::args::network::Explain;
use crate::client::path;
use crate::commands::Context;
use crate::commands::security_group::port_and_protocol;
use crate::error::Error;

pub async fn run(cx: &Context, typed: Explain) -> Result<(), Error> {
    let (to, port) = split(&typed.to);
    let (port, protocol) = match port {
        Some(text) => {
            let (number, protocol) = port_and_protocol(text, typed.protocol.as_deref())?;
            let number = number.parse().map_err(|_| usage(format!("`{number}` is not a port")))?;
            (Some(number), protocol)
        }
        None if typed.protocol.is_none() => return Err(usage(format!("`{to}` has no port"))),
        None => (None, typed.protocol.as_deref()),
    };
    let query = ReachabilityQuery {
        from: typed.from.trim_matches(['[', ']']).to_owned(),
        to: to.to_owned(),
        port,
        protocol: protocol.map(str::to_owned),
        family: typed.family.map(Into::into),
        network: typed.network,
        ..Default::default()
    };
    let target = path::with_query("/v1/reachability", &query, &[]);
    cx.output.one(&cx.client.get::<Reachability>(&target).await?)
}

fn usage(detail: String) -> Error {
    let forms = "write the destination as `db:5432`, `db:53/udp` or `[fd00::7]:443`. For a ping, add `--protocol icmp`";
    Error::usage(detail, forms)
}

/// Separates the port from a name or an address.
fn split(text: &str) -> (&str, Option<&str>) {
    let is_bare = text.ends_with(']') || text.parse::<Ipv6Addr>().is_ok();
    let parts = text.rsplit_once(':').filter(|_| !is_bare);
    let (host, port) = parts.map_or((text, None), |(host, port)| (host, Some(port)));
    (host.trim_matches(['[', ']']), port)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_group_of_an_ipv6_address_is_not_a_port() {
        assert_eq!(split("db:53/udp"), ("db", Some("53/udp")));
        assert_eq!(split("[fd00::7]:443"), ("fd00::7", Some("443")));
        assert_eq!([split("fd00::7"), split("[fd00::7]")], [("fd00::7", None); 2]);
    }
}
