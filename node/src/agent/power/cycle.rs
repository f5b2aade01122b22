//! Runs `ups.cycle_command`. Its arguments can hold a password, so no message contains them.

use std::process::Stdio;
use std::time::Duration;

use holm_model::power::CycleResult;

const TIMEOUT: Duration = Duration::from_secs(30);

/// Succeeds if the UPS has accepted the cycle.
pub async fn request(command: &[String]) -> Result<(), (CycleResult, String)> {
    let Some((program, arguments)) = command.split_first() else {
        return Err((CycleResult::Refused, "the command is empty".to_owned()));
    };
    let mut process = tokio::process::Command::new(program);
    process.args(arguments).env_remove("NOTIFY_SOCKET").kill_on_drop(true);
    // The output can repeat any part of an argument.
    process.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    match tokio::time::timeout(TIMEOUT, process.status()).await.map(|ended| ended.map(|it| it.code())) {
        Ok(Ok(Some(0))) => Ok(()),
        Ok(Ok(Some(code))) => Err((CycleResult::Refused, format!("{program} exited with status {code}"))),
        Ok(Ok(None)) => Err((CycleResult::Unknown, format!("{program} was ended by a signal"))),
        Ok(Err(error)) => Err((CycleResult::Refused, format!("cannot run {program}: {error}"))),
        Err(_) => Err((CycleResult::Unknown, format!("{program} did not end in time"))),
    }
}
