//! Writes audit records to the systemd journal, with its native protocol.

use std::path::Path;
use std::time::Duration;

use tokio::net::UnixDatagram;

use super::{IDENTIFIER, Message};

pub const SOCKET: &str = "/run/systemd/journal/socket";
/// By default, the journal drops the messages of a service beyond 10,000 in 30 seconds, and does not tell the sender.
const PAUSE: Duration = Duration::from_millis(5);
const TIMEOUT: Duration = Duration::from_secs(10);
/// `log audit`, as in syslog.
const FACILITY: u8 = 13;

/// # Errors
/// The cause, as the end of a sentence.
pub async fn send(socket: &Path, messages: &[Message]) -> Result<(), String> {
    let failed = |cause: &dyn std::fmt::Display| format!("the journal does not accept messages: {cause}");
    let journal = UnixDatagram::unbound().map_err(|error| failed(&error))?;
    journal.connect(socket).map_err(|error| failed(&error))?;
    for message in messages {
        let entry = format!(
            "SYSLOG_IDENTIFIER={IDENTIFIER}\nSYSLOG_FACILITY={FACILITY}\nPRIORITY={}\nMESSAGE={}\n",
            message.severity(),
            message.json()
        );
        let sent = tokio::time::timeout(TIMEOUT, journal.send(entry.as_bytes())).await;
        sent.map_err(|error| failed(&error))?.map_err(|error| failed(&error))?;
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}
