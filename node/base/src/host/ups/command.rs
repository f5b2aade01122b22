//! An instant command of a UPS. The server responds with `OK` as soon as it has passed a command to the driver, and `upscmd`
//! exits with 0 whatever follows. Holm therefore sends the command itself, and tracks the driver's result.

use std::io;
use std::path::Path;
use std::time::Duration;

use holm_model::power::CycleResult;
use tokio::time::{sleep, timeout};

use super::{Address, Connection, Login, unexpected, word};

/// The condition of a node whose cycle command fails its check.
pub const UPS_CYCLE_UNAVAILABLE: &str = "UpsCycleUnavailable";
const PREPARE_TIMEOUT: Duration = Duration::from_secs(10);
const RESULT_TIMEOUT: Duration = Duration::from_secs(30);
const RESULT_POLL: Duration = Duration::from_millis(200);

pub struct InstantCommand {
    address: Address,
    login: Login,
    name: String,
    value: Option<String>,
}

impl InstantCommand {
    /// Reads a command line of `upscmd`. None for another program, or for options that Holm does not know.
    pub fn parse(line: &[String]) -> Option<Self> {
        let mut words = line.iter().map(String::as_str).peekable();
        if Path::new(words.next()?).file_name()? != "upscmd" || line.concat().contains(char::is_control) {
            return None;
        }
        let (mut username, mut password) = (None, None);
        while let Some(option) = words.next_if(|it| it.starts_with('-')) {
            let (flag, attached) = option.split_at_checked(2)?;
            let mut value = || if attached.is_empty() { words.next() } else { Some(attached) };
            match flag {
                "-u" => username = value(),
                "-p" => password = value(),
                "-t" => _ = value(),
                "-w" if attached.is_empty() => {}
                _ => return None,
            }
        }
        Some(Self {
            address: Address::parse(words.next()?)?,
            login: Login { username: username?.to_owned(), password: password?.to_owned() },
            name: words.next()?.to_owned(),
            value: words.next().map(str::to_owned),
        })
    }

    /// Succeeds if the UPS lists the command. The server checks the user only when the command is sent.
    pub async fn check(&self) -> io::Result<()> {
        timeout(PREPARE_TIMEOUT, self.connect()).await?.map(drop)
    }

    /// Succeeds if the driver has accepted the command. A server before NUT 2.8 confirms only that it has passed it on.
    pub async fn send(&self) -> Result<(), (CycleResult, String)> {
        let prepared = async { timeout(PREPARE_TIMEOUT, self.prepare()).await? }.await;
        let connection = prepared.map_err(|error: io::Error| (CycleResult::Refused, error.to_string()))?;
        let reply = async { timeout(RESULT_TIMEOUT, self.track(connection)).await? }.await;
        let reply = reply.map_err(|error: io::Error| {
            (CycleResult::Unknown, format!("the UPS reported no result: {error}"))
        })?;
        match reply.split_whitespace().next() {
            Some("SUCCESS" | "OK") => Ok(()),
            Some("ERR") => {
                Err((CycleResult::Refused, format!("the command was rejected, and {}", unexpected(&reply))))
            }
            _ => Err((CycleResult::Unknown, unexpected(&reply))),
        }
    }

    /// Fails unless the UPS lists the command. This is not a `LOGIN`, for which the owner of the UPS would wait.
    async fn connect(&self) -> io::Result<Connection> {
        let mut connection = Connection::open(&self.address, None).await?;
        let mut line = connection.request(&format!("LIST CMD {}", self.address.ups)).await?;
        let mut is_listed = false;
        loop {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                ["BEGIN", ..] => {}
                ["CMD", _, name] => is_listed |= name.eq_ignore_ascii_case(&self.name),
                ["END", ..] if is_listed => return Ok(connection),
                ["END", ..] => return Err(io::Error::other("the UPS does not offer this command")),
                _ => return Err(io::Error::other(unexpected(&line))),
            }
            line = connection.line().await?;
        }
    }

    async fn prepare(&self) -> io::Result<Connection> {
        let mut connection = self.connect().await?;
        // A refused user makes the command itself fail.
        connection.request(&format!("USERNAME {}", word(&self.login.username))).await?;
        connection.request(&format!("PASSWORD {}", word(&self.login.password))).await?;
        if !connection.request("SET TRACKING ON").await?.starts_with("OK") {
            tracing::warn!(
                "the server of the UPS cannot report whether the driver accepts the command. That needs NUT 2.8"
            );
        }
        Ok(connection)
    }

    /// Sends the command, and returns the final response.
    async fn track(&self, mut connection: Connection) -> io::Result<String> {
        let value = self.value.as_deref().map(|value| format!(" {}", word(value))).unwrap_or_default();
        let reply =
            connection.request(&format!("INSTCMD {} {}{value}", self.address.ups, word(&self.name))).await?;
        let Some(id) = reply.trim().strip_prefix("OK TRACKING ") else { return Ok(reply) };
        loop {
            let status = connection.request(&format!("GET TRACKING {}", word(id))).await?;
            if status.trim() != "PENDING" {
                return Ok(status);
            }
            sleep(RESULT_POLL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use holm_harness::ups::Ups;
    use holm_testing::{PATIENCE, Wait};

    use super::*;

    fn parse(line: &str) -> Option<InstantCommand> {
        InstantCommand::parse(&line.split(',').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn only_known_forms_of_upscmd_are_sent_directly() {
        let command = parse("/bin/upscmd,-w,-t,5,-uholm,-p,-x,ups@nas,load.off.delay,20").unwrap();
        assert_eq!(
            [command.login.username, command.login.password, command.name, command.value.unwrap()],
            ["holm", "-x", "load.off.delay", "20"]
        );
        for other in [
            "cycle,-ua,-pb,ups,c.d",
            "upscmd,-X,-ua,-pb,ups,c.d",
            "upscmd,ups,c.d",
            "upscmd,-ua,-pb\nc,ups,c.d",
        ] {
            assert!(parse(other).is_none(), "{other}");
        }
    }

    #[tokio::test]
    async fn only_a_command_that_the_driver_accepts_succeeds() {
        let Some(mut ups) = Ups::start("commands of a UPS") else { return };
        let outlet = ups.start_outlet();
        for (password, device, name, refusal) in [
            ("open sesame", &ups.name, "load.off", Some("`ERR UNKNOWN`")),
            ("wrong", &outlet, "shutdown.return", Some("`ERR ACCESS-DENIED`")),
            ("open sesame", &outlet, "shutdown.return", None),
        ] {
            let command = parse(&format!("upscmd,-u,holm,-p,{password},{device},{name}")).unwrap();
            let mut wait = Wait::up_to(PATIENCE);
            while let Err(error) = command.check().await {
                assert!(wait.pause_async().await, "{device}: {error}");
            }
            let expected =
                refusal.map(|it| format!("the command was rejected, and the server responded with {it}"));
            assert_eq!(command.send().await.err(), expected.map(|text| (CycleResult::Refused, text)));
        }
    }
}
