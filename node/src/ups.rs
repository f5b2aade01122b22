//! Reads the status of a UPS from the server of Network UPS Tools (RFC 9271), and decides when its battery counts as low.

use std::io;
use std::time::{Duration, Instant};

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

const DEFAULT_PORT: u16 = 3493;
const TIMEOUT: Duration = Duration::from_secs(2);
const REPLY_BYTES_MAX: u64 = 1024;
/// Power that returns often fails again within seconds.
const MAINS_STABLE: Duration = Duration::from_secs(5);
/// A UPS that was on battery and then cannot be read counts as low after this time, as it does for `upsmon`.
pub const LOST_IS_LOW: Duration = Duration::from_secs(30);
/// A host that still runs this long after the loss of contact has power.
const LOST_IS_OVER: Duration = Duration::from_secs(600);

/// The name of a UPS as NUT writes it: `UPS[@HOST[:PORT]]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    ups: String,
    server: String,
}

impl Address {
    pub fn parse(text: &str) -> Option<Self> {
        let (ups, host) = text.split_once('@').unwrap_or((text, "localhost"));
        let is_name = |name: &str, more: &str| {
            !name.is_empty()
                && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c) || more.contains(c))
        };
        let server = match host.rsplit_once(':').filter(|_| !host.ends_with(']')) {
            Some((_, port)) => port.parse::<u16>().ok().map(|_| host.to_owned())?,
            None => format!("{host}:{DEFAULT_PORT}"),
        };
        (is_name(ups, "") && is_name(host, "[]:")).then(|| Self { ups: ups.to_owned(), server })
    }

    /// Reads `ups.status`, which needs no login.
    pub async fn read(&self) -> io::Result<Reading> {
        let exchange = async {
            let mut stream = TcpStream::connect(&self.server).await?;
            stream.write_all(format!("GET VAR {} ups.status\n", self.ups).as_bytes()).await?;
            let mut line = String::new();
            BufReader::new((&mut stream).take(REPLY_BYTES_MAX)).read_line(&mut line).await?;
            let _ = stream.write_all(b"LOGOUT\n").await;
            Reading::parse(&line)
        };
        tokio::time::timeout(TIMEOUT, exchange).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    Mains,
    Battery,
    LowBattery,
}

impl Reading {
    fn parse(line: &str) -> io::Result<Self> {
        let Some(status) = line.strip_prefix("VAR ").and_then(|rest| rest.split('"').nth(1)) else {
            let reply: String = line.chars().filter(|c| *c == ' ' || c.is_ascii_graphic()).take(80).collect();
            return Err(io::Error::other(format!("the server responded with `{reply}`")));
        };
        let has = |flag: &str| status.split(' ').any(|it| it == flag);
        // A battery is also low while it charges after a power failure. During a calibration, the mains is still there.
        Ok(match (has("OB") && !has("CAL"), has("LB")) {
            (true, true) => Self::LowBattery,
            (true, false) => Self::Battery,
            (false, _) => Self::Mains,
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Supply {
    Mains,
    Battery,
    /// The site must shut down.
    Low,
    Unknown,
}

/// Follows the readings of one UPS.
#[derive(Default)]
pub struct Tracker {
    /// The longest time on battery.
    battery_max: Option<Duration>,
    on_battery: Option<Outage>,
}

#[derive(Clone, Copy)]
struct Outage {
    since: Instant,
    last_seen: Instant,
    is_low: bool,
}

impl Tracker {
    pub fn new(battery_max: Option<Duration>) -> Self {
        Self { battery_max, on_battery: None }
    }

    /// `reading` is `None` if the UPS cannot be read.
    pub fn update(&mut self, reading: Option<Reading>, now: Instant) -> Supply {
        if let Some(reading @ (Reading::Battery | Reading::LowBattery)) = reading {
            let since = self.on_battery.map_or(now, |outage| outage.since);
            let is_low =
                reading == Reading::LowBattery || self.battery_max.is_some_and(|max| now - since >= max);
            self.on_battery = Some(Outage { since, last_seen: now, is_low });
        }
        let is_over = |outage: &mut Outage| {
            now - outage.last_seen >= if reading.is_some() { MAINS_STABLE } else { LOST_IS_OVER }
        };
        self.on_battery.take_if(is_over);
        match (self.on_battery, reading) {
            (None, Some(_)) => Supply::Mains,
            (None, None) => Supply::Unknown,
            (Some(_), Some(Reading::Mains)) => Supply::Battery,
            (Some(outage), _) if outage.is_low || now - outage.last_seen >= LOST_IS_LOW => Supply::Low,
            (Some(_), _) => Supply::Battery,
        }
    }

    /// Forgets an outage that has led to a shutdown. The UPS's server may not return, and must not cause a second one.
    pub fn forget_outage(&mut self) {
        self.on_battery = None;
    }
}

#[cfg(test)]
mod tests {
    use super::Reading::{Battery, LowBattery, Mains};
    use super::*;

    #[test]
    fn only_a_discharging_battery_is_low() {
        for (status, expected) in [
            ("OL", Mains),
            ("OL CHRG LB", Mains),
            ("FSD OL", Mains),
            ("OB LB CAL", Mains),
            ("OB DISCHRG", Battery),
            ("LB OB", LowBattery),
        ] {
            assert_eq!(Reading::parse(&format!("VAR ups ups.status \"{status}\"\n")).unwrap(), expected);
        }
        assert_eq!(
            Reading::parse("ERR DATA-STALE\n").unwrap_err().to_string(),
            "the server responded with `ERR DATA-STALE`"
        );
    }

    #[test]
    fn address_has_defaults_and_cannot_add_a_command() {
        for (text, server) in [
            ("ups", Some("localhost:3493")),
            ("ups@nas:1", Some("nas:1")),
            ("ups@[::1]", Some("[::1]:3493")),
            ("a\nFSD a", None),
            ("ups@", None),
            ("ups@nas:x", None),
        ] {
            assert_eq!(Address::parse(text).map(|it| it.server).as_deref(), server, "{text}");
        }
    }

    #[test]
    fn supply_follows_the_readings() {
        let (start, mut tracker) = (Instant::now(), Tracker::new(Some(Duration::from_secs(100))));
        for (at_s, reading, expected) in [
            (0, None, Supply::Unknown),
            (1, Some(Battery), Supply::Battery),
            (2, Some(Mains), Supply::Battery),
            (101, Some(Battery), Supply::Low),
            (103, Some(Mains), Supply::Battery),
            (106, Some(Mains), Supply::Mains),
            (200, None, Supply::Unknown),
            (300, Some(Battery), Supply::Battery),
            (329, None, Supply::Battery),
            (330, None, Supply::Low),
            (900, None, Supply::Unknown),
            (901, Some(LowBattery), Supply::Low),
        ] {
            assert_eq!(tracker.update(reading, start + Duration::from_secs(at_s)), expected, "{at_s}");
        }
    }
}
