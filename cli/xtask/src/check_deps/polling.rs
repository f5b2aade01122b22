//! Checks that commands wait for the cluster only through `commands/wait.rs`. A polling loop needs a timer, so any other
//! command with a timer must be listed here.

use std::path::Path;

use anyhow::Context;

use super::layers::sources;

const FOLDER: &str = "cli/src/commands";
const TIMERS: [&str; 4] = ["sleep(", "sleep_until(", "interval(", "interval_at("];

/// Files and folders, with the purpose of their timers.
const EXEMPT: &[(&str, &str)] = &[
    ("wait.rs", "follows Holm-Wait"),
    ("check.rs", "repeats the check"),
    ("check/collect.rs", "compares the nodes at one revision"),
    ("dev", "local processes"),
    ("image/import.rs", "draws the progress of its upload"),
    ("vm/console.rs", "reconnects"),
    ("vm/list.rs", "refreshes the list"),
    ("vm/restore/disk.rs", "draws the progress of its upload"),
    ("vm/top.rs", "refreshes the list"),
    ("vm/tunnel.rs", "connects again until the guest listens"),
];

/// A description of each forbidden timer.
pub fn check(workspace: &Path) -> anyhow::Result<Vec<String>> {
    let (root, mut faults) = (workspace.join(FOLDER), Vec::new());
    for file in sources(&root)? {
        let path = file.strip_prefix(&root)?;
        let name = path.to_string_lossy();
        if name.contains("tests") || EXEMPT.iter().any(|(exempt, _)| path.starts_with(exempt)) {
            continue;
        }
        let source = std::fs::read_to_string(&file).with_context(|| format!("read {name}"))?;
        faults.extend(timers(&source).into_iter().map(|line| {
            format!("{FOLDER}/{name}:{line}: a command must not poll. Use `Wait`, or list the file in check_deps/polling.rs")
        }));
    }
    Ok(faults)
}

/// The numbers of the lines with a timer, before the tests.
fn timers(source: &str) -> Vec<usize> {
    let lines = source.lines().take_while(|line| *line != "mod tests {").zip(1..);
    lines
        .filter(|(line, _)| TIMERS.iter().any(|timer| line.contains(timer)))
        .map(|(_, number)| number)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_are_found_outside_tests() {
        assert_eq!(
            timers("loop {\n    tokio::time::sleep(POLL).await;\n}\nmod tests {\n    sleep(POLL);\n}"),
            [2]
        );
    }
}
