//! A client of the server of Network UPS Tools (RFC 9271).

pub mod command;

use std::io;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use holm_model::power::Reading;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

const DEFAULT_PORT: u16 = 3493;
const TIMEOUT: Duration = Duration::from_secs(2);
const LOGIN_RETRY: Duration = Duration::from_secs(30);
const REPLY_BYTES_MAX: u64 = 1024;

/// The name of a UPS as NUT writes it: `UPS[@HOST[:PORT]]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    ups: String,
    host: String,
    port: u16,
}

impl Address {
    pub fn parse(text: &str) -> Option<Self> {
        let (ups, server) = text.split_once('@').unwrap_or((text, "localhost"));
        let is_name = |name: &str, more: &str| {
            !name.is_empty()
                && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c) || more.contains(c))
        };
        let (host, port) = match server.rsplit_once(':').filter(|_| !server.ends_with(']')) {
            Some((host, port)) => (host, port.parse().ok()?),
            None => (server, DEFAULT_PORT),
        };
        (is_name(ups, "") && is_name(host, "[]:")).then(|| Self {
            ups: ups.to_owned(),
            host: host.to_ascii_lowercase(),
            port,
        })
    }

    /// The name as other nodes would write it, because `ups@localhost` is a different UPS on each host.
    pub fn name_in_cluster(&self, peer_addr: &str) -> String {
        let is_local = |host: &str| {
            host == "localhost"
                || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
        };
        let own = peer_addr.rsplit_once(':').map_or(peer_addr, |(host, _)| host);
        let host = match self.host.as_str() {
            host if is_local(host) && !is_local(own) => own,
            "localhost" => "127.0.0.1",
            host => host,
        };
        format!("{}@{host}:{}", self.ups, self.port)
    }
}

#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    pub username: String,
    pub password: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub reading: Reading,
    pub is_battery_worn: bool,
    /// Whether the owner of the UPS has announced its shutdown.
    pub is_forced: bool,
    /// The server's response to a login that it refused.
    pub login_refusal: Option<String>,
}

impl Report {
    fn parse(line: &str) -> io::Result<Self> {
        let status = line.strip_prefix("VAR ").and_then(|rest| rest.split('"').nth(1)).unwrap_or_default();
        let has = |flag: &str| status.split(' ').any(|it| it == flag);
        let has_mains = !has("OB") && ["OL", "BYPASS", "BOOST", "TRIM", "CAL"].into_iter().any(has);
        // `LB` remains while the battery charges, and `FSD` until the server restarts, so neither counts on mains.
        let reading = if has_mains {
            Reading::Mains
        } else if has("FSD") || has("OB") && has("LB") && !has("CAL") {
            // A calibration drains the battery until `LB` on purpose.
            Reading::Failing
        } else if has("OB") {
            Reading::Battery
        } else {
            return Err(io::Error::other(unexpected(line)));
        };
        Ok(Self { reading, is_battery_worn: has("RB"), is_forced: has("FSD"), login_refusal: None })
    }
}

fn unexpected(line: &str) -> String {
    let reply: String = line.chars().filter(|c| *c == ' ' || c.is_ascii_graphic()).take(80).collect();
    format!("the server responded with `{reply}`")
}

/// Keeps its connection open, because a login ends with it.
#[derive(Default)]
pub struct Client(Option<Connection>);

impl Client {
    /// Reads `ups.status`, even if the login is refused. A call without a login ends an earlier one.
    pub async fn read(&mut self, address: &Address, login: Option<&Login>) -> io::Result<Report> {
        let kept = self.0.take().filter(|it| {
            let is_retry_due = it.login_refusal.is_some() && it.opened_at.elapsed() >= LOGIN_RETRY;
            it.address == *address && it.login.as_ref() == login && !is_retry_due
        });
        let exchange = async {
            let mut connection = match kept {
                Some(connection) => connection,
                None => Connection::open(address, login).await?,
            };
            let line = connection.request(&format!("GET VAR {} ups.status", address.ups)).await?;
            let login_refusal = self.0.insert(connection).login_refusal.clone();
            Ok(Report { login_refusal, ..Report::parse(&line)? })
        };
        tokio::time::timeout(TIMEOUT, exchange).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
    }
}

struct Connection {
    stream: BufReader<TcpStream>,
    address: Address,
    login: Option<Login>,
    login_refusal: Option<String>,
    opened_at: Instant,
}

impl Connection {
    async fn open(address: &Address, login: Option<&Login>) -> io::Result<Self> {
        let stream = BufReader::new(TcpStream::connect(format!("{}:{}", address.host, address.port)).await?);
        let mut connection = Self {
            stream,
            address: address.clone(),
            login: login.cloned(),
            login_refusal: None,
            opened_at: Instant::now(),
        };
        let Some(Login { username, password }) = login else { return Ok(connection) };
        for (verb, value) in [("USERNAME", username), ("PASSWORD", password), ("LOGIN", &address.ups)] {
            let reply = connection.request(&format!("{verb} {}", word(value))).await?;
            if !reply.starts_with("OK") {
                connection.login_refusal = Some(unexpected(&reply));
                break;
            }
        }
        Ok(connection)
    }

    async fn request(&mut self, request: &str) -> io::Result<String> {
        self.stream.write_all(format!("{request}\n").as_bytes()).await?;
        self.line().await
    }

    async fn line(&mut self) -> io::Result<String> {
        let mut line = String::new();
        (&mut self.stream).take(REPLY_BYTES_MAX).read_line(&mut line).await?;
        if line.ends_with('\n') {
            Ok(line)
        } else {
            Err(io::Error::other("the server sent no complete response"))
        }
    }
}

/// Quotes a value if the server's parser would otherwise split it.
fn word(value: &str) -> String {
    if value.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c)) {
        return value.to_owned();
    }
    format!("\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\"").replace('#', "\\#"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_discharging_battery_is_low() {
        for (status, expected) in [
            ("OL", Some(Reading::Mains)),
            ("OL CHRG LB", Some(Reading::Mains)),
            ("FSD OL", Some(Reading::Mains)),
            ("OL CAL", Some(Reading::Mains)),
            ("OB LB CAL", Some(Reading::Battery)),
            ("FSD OB CAL", Some(Reading::Failing)),
            ("OB DISCHRG", Some(Reading::Battery)),
            ("LB OB", Some(Reading::Failing)),
            ("FSD OB", Some(Reading::Failing)),
            ("WAIT", None),
        ] {
            let report = Report::parse(&format!("VAR ups ups.status \"{status}\"\n"));
            assert_eq!(report.ok().map(|it| it.reading), expected, "{status}");
        }
        assert_eq!(
            Report::parse("ERR DATA-STALE\n").unwrap_err().to_string(),
            "the server responded with `ERR DATA-STALE`"
        );
    }

    #[test]
    fn address_has_defaults_and_cannot_add_a_command() {
        for (text, name) in [
            ("ups", Some("ups@10.0.0.1:3493")),
            ("ups@NAS:1", Some("ups@nas:1")),
            ("ups@[::1]", Some("ups@10.0.0.1:3493")),
            ("a\nFSD a", None),
            ("ups@", None),
            ("ups@nas:x", None),
        ] {
            assert_eq!(
                Address::parse(text).map(|it| it.name_in_cluster("10.0.0.1:7461")).as_deref(),
                name,
                "{text}"
            );
        }
    }
}
