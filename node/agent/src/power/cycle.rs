//! Checks and runs `ups.cycle_command`. Its arguments can hold a password, so no message contains them.

use std::process::Stdio;
use std::time::Duration;

use holm_model::power::CycleResult;
use holm_node_base::host::ups::command::InstantCommand;
use tokio::sync::watch;

const TIMEOUT: Duration = Duration::from_secs(30);
const CHECK_PERIOD: Duration = Duration::from_secs(60);
const CHECK_RETRY: Duration = Duration::from_secs(2);

/// Keeps publishing why the command would fail. Other programs than `upscmd` cannot be checked.
pub async fn check(command: Vec<String>, problem: watch::Sender<Option<String>>) {
    let Some(command) = InstantCommand::parse(&command) else {
        if !command.is_empty() {
            tracing::warn!(
                "`ups.cycle_command` is not a plain `upscmd` line, so Holm must trust its exit status"
            );
        }
        return;
    };
    loop {
        let found = command.check().await.err().map(|error| {
            format!(
                "`ups.cycle_command` would fail in a power failure: {error}. List the commands with `upscmd -l UPS`, \
                 correct holmd.toml, and run `systemctl restart holmd`"
            )
        });
        let pause = if found.is_some() { CHECK_RETRY } else { CHECK_PERIOD };
        problem.send_replace(found);
        tokio::time::sleep(pause).await;
    }
}

/// Succeeds if the UPS has accepted the cycle.
pub async fn request(command: &[String]) -> Result<(), (CycleResult, String)> {
    if let Some(command) = InstantCommand::parse(command) {
        return command.send().await;
    }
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
