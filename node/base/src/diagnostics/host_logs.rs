//! The files of a support bundle that come from the operating system. They need no running daemon.

use std::time::Duration;

/// With this limit, a node's files fit into one response.
const COMMAND_BYTES: usize = 512 << 10;
const COMMAND_TIMEOUT: Duration = Duration::from_secs(5);
/// The journal also has the earlier boots, such as the one before a power failure.
/// Exported audit records have another facility.
const JOURNALS: [(&str, &[&str]); 2] =
    [("journal.log", &["--unit=holm*", "--facility=daemon,user"]), ("kernel.log", &["_TRANSPORT=kernel"])];
const HOST_FILES: [&str; 6] =
    ["/etc/os-release", "/proc/version", "/proc/uptime", "/proc/loadavg", "/proc/meminfo", "/proc/drbd"];

/// The name and the text of each file. The caller must remove the secrets.
pub async fn collect() -> Vec<(String, String)> {
    let mut files = vec![("host.txt".to_owned(), host_facts())];
    for (name, filter) in JOURNALS {
        files.push((name.to_owned(), journal(filter).await));
    }
    files
}

pub fn printable(text: &str) -> String {
    text.replace(|c: char| c.is_control() && !c.is_ascii_whitespace(), "?")
}

fn host_facts() -> String {
    let host = HOST_FILES
        .iter()
        .filter_map(|path| Some(format!("== {path}\n{}\n", std::fs::read_to_string(path).ok()?)));
    host.collect()
}

async fn journal(filter: &[&str]) -> String {
    let mut command = tokio::process::Command::new("journalctl");
    command
        .args(["--no-pager", "--output=short-iso", "--lines=4000"])
        .args(filter)
        .env_remove("NOTIFY_SOCKET")
        .kill_on_drop(true);
    match tokio::time::timeout(COMMAND_TIMEOUT, command.output()).await {
        Ok(Ok(output)) => {
            let start = output.stdout.len().saturating_sub(COMMAND_BYTES);
            whole_lines(&output.stdout[start..], start > 0) + &String::from_utf8_lossy(&output.stderr)
        }
        Ok(Err(error)) => format!("Cannot run journalctl: {error}\n"),
        Err(_) => "journalctl did not respond in time.\n".to_owned(),
    }
}

/// The rest of a secret in a cut line would not be recognised.
pub fn whole_lines(bytes: &[u8], is_cut: bool) -> String {
    let text = String::from_utf8_lossy(bytes);
    if is_cut { text.split_once('\n').unwrap_or_default().1.to_owned() } else { text.into_owned() }
}
