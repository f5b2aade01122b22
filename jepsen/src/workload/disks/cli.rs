//! Runs `holm` for the commands whose work is in the client: backups, restores, and advice that is given as a command line.

use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;

/// The passphrase of all backups.
pub(super) const PASSPHRASE: &str = "the passphrase of the test";
const LIMIT: Duration = Duration::from_secs(90);

/// The `holm` program, and the nodes that it may contact.
#[derive(Clone, Debug)]
pub struct Cli {
    pub program: PathBuf,
    pub endpoints: String,
}

impl Cli {
    /// # Errors
    /// The command's error output, if it does not exit with 0.
    pub async fn run(&self, words: &[impl AsRef<str>]) -> Result<(), String> {
        self.output(words).await.map(drop)
    }

    /// As [`Cli::run`], and returns the standard output.
    pub(crate) async fn output(&self, words: &[impl AsRef<str>]) -> Result<String, String> {
        self.output_with(words, &[]).await
    }

    /// As [`Cli::output`], with further environment variables.
    pub(super) async fn output_with(
        &self,
        words: &[impl AsRef<str>],
        variables: &[(&str, &str)],
    ) -> Result<String, String> {
        let mut command = Command::new(&self.program);
        command.env("HOLM_BACKUP_PASSPHRASE", PASSPHRASE).envs(variables.iter().copied());
        command.args(words.iter().map(AsRef::as_ref)).env("HOLM_ENDPOINTS", &self.endpoints);
        command.env_remove("HOLM_PROJECT").stdin(Stdio::null()).kill_on_drop(true);
        match tokio::time::timeout(LIMIT, command.output()).await {
            Ok(Ok(output)) if output.status.success() => {
                Ok(String::from_utf8_lossy(&output.stdout).into_owned())
            }
            Ok(Ok(output)) => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
            Ok(Err(error)) => Err(format!("cannot run holm: {error}")),
            Err(_) => Err(format!("holm did not end within {} s", LIMIT.as_secs())),
        }
    }
}
