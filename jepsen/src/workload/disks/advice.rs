//! Follows the commands in the findings of `holm check`, as an administrator does after a rewind.

use std::time::Duration;

use anyhow::Result;
use holm_api::{Health, Volume};

use super::{Clients, Observer};
use crate::checker::disk_contents::BASE_IMAGE;
use crate::history::Outcome;
use crate::history::disks::{Call, Step};

/// The beginnings of the commands that keep data. They are tried first.
const KEEPING: [&str; 5] = ["orphan adopt ", "trash restore ", "vm resize ", "volume resize ", "vm attach "];
/// The beginnings of the other commands that can resolve a difference.
const GIVING_UP: [&str; 7] = [
    "vm stop ",
    "orphan delete ",
    "vm rebuild ",
    "snapshot delete ",
    "vm detach ",
    "volume delete ",
    "trash empty ",
];
/// The beginnings of the commands that a refusal can require first.
const PREPARING: [&str; 2] = ["vm stop ", "vm detach "];

impl Clients {
    /// Runs the advised commands of one current report. Returns whether one of them has succeeded.
    ///
    /// # Errors
    /// If the report cannot be read.
    pub async fn follow_advice(&self, observer: &mut Observer, steps: &mut Vec<Step>) -> Result<bool> {
        let revision = observer.client.get::<Health>("/health").await?.revision;
        let findings = loop {
            match observer.findings().await? {
                (checked, findings) if checked >= revision => break findings,
                _ => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        };
        for allowed in [&KEEPING[..], &GIVING_UP] {
            let mut advised: Vec<_> =
                findings.iter().filter_map(|it| commands(it, allowed).into_iter().next()).collect();
            advised.sort_unstable();
            advised.dedup();
            let mut has_progress = false;
            for command in advised {
                has_progress |= self.insist(command, observer, steps).await;
            }
            if has_progress {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Runs `command`. A refusal can name a variant that applies, or a command that has to come first. Returns whether any of
    /// them has succeeded.
    async fn insist(&self, mut command: String, observer: &mut Observer, steps: &mut Vec<Step>) -> bool {
        let allowed = [&KEEPING[..], &PREPARING].concat();
        for _ in 0..3 {
            if let Some(volume) = command.strip_prefix("vm detach VM ") {
                let Ok(record) = observer.client.get::<Volume>(&format!("/v1/volumes/{volume}")).await else {
                    break;
                };
                command = format!("vm detach {} {volume}", record.vms.concat());
            }
            let Err(refusal) = self.follow(&command, steps).await else { return true };
            command = match commands(&refusal, &allowed).into_iter().find(|next| *next != command) {
                _ if refusal.contains("--discard-snapshots") => format!("{command} --discard-snapshots"),
                Some(next) => next,
                None if refusal.contains("--name") && !command.contains("--name") => {
                    format!("{} --name NAME", command.trim_end_matches(" --replace-disk"))
                }
                None => break,
            };
        }
        false
    }

    async fn follow(&self, command: &str, steps: &mut Vec<Step>) -> Result<(), String> {
        let name = format!("adopted-{}", self.recorder.journal.now_ns() / 1_000_000);
        let word = |word| match word {
            "NAME" => name.clone(),
            "IMAGE" => BASE_IMAGE.to_owned(),
            other => other.to_owned(),
        };
        let step =
            self.step(0, 0, Call::Follow { words: command.split_whitespace().map(word).collect() }).await;
        let result = if let Outcome::Info(refusal) = &step.outcome { Err(refusal.clone()) } else { Ok(()) };
        steps.push(step);
        result
    }
}

/// The quoted commands in `text` that have one of the `allowed` beginnings, without the name of the program.
fn commands(text: &str, allowed: &[&str]) -> Vec<String> {
    let quoted = text.split('`').skip(1).step_by(2).filter_map(|quoted| quoted.strip_prefix("holm "));
    quoted
        .filter(|command| allowed.iter().any(|start| command.starts_with(start)))
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_allowed_commands_are_taken_from_a_finding() {
        let finding = "VM `web` lacks its disk. See `holm trash list`, or run `holm vm rebuild web`";
        assert_eq!(commands(finding, &GIVING_UP), ["vm rebuild web"]);
        assert!(commands(finding, &KEEPING).is_empty());
    }
}
