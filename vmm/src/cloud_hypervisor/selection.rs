//! Chooses the Cloud Hypervisor that starts guests.
//!
//! The first program in the order of [`Folders`] that the kernel supports is preferred. If the host has another one, the preferred
//! program starts guests only after it has booted the test guest. That proof is stored until the program or the kernel changes.
//! An older hypervisor returns only if it passes between two failures of the preferred one, so a busy host does not bring it back.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::Settings;
use super::boot_test::{BootTest, Payload};
use super::folders::Folders;
use crate::durable::{self, Sync};
use crate::host;
use crate::hypervisor::Selection;
use crate::program::{self, BINARY, Binary, Finder};

/// The pause before a program that has failed gets another test.
const RETRY: Duration = Duration::from_secs(600);

/// The programs that can be used, the preferred one first. It is never empty.
struct Candidates {
    programs: Vec<Binary>,
    /// Why a program that would come before them cannot be used.
    obstacle: Option<String>,
}

impl Candidates {
    fn preferred(&self) -> Selection {
        Selection { program: self.programs[0].clone(), obstacle: self.obstacle.clone() }
    }

    /// Everything on which the result of a test depends.
    fn inputs(&self) -> Vec<String> {
        self.programs
            .iter()
            .map(|it| format!("{} {}", program::identity(&it.path), host::kernel_release()))
            .collect()
    }
}

#[derive(Clone)]
struct Verdict {
    inputs: Vec<String>,
    selection: Selection,
    /// None if the preferred program has passed.
    failed_at: Option<Instant>,
}

#[derive(Default)]
pub struct Selector {
    configured: Option<PathBuf>,
    folders: Folders,
    finder: Finder,
    verdict: Mutex<Option<Verdict>>,
    testing: tokio::sync::Mutex<()>,
}

impl Selector {
    /// A `configured` program is the only candidate.
    pub fn new(configured: Option<&Path>, folders: Folders) -> Self {
        Self { configured: configured.map(Path::to_owned), folders, ..Self::default() }
    }

    /// The choice as far as it is known. It runs no test. The error names the cause and the next step.
    pub async fn current(&self) -> Result<Selection, String> {
        let candidates = self.candidates(&host::kernel_release()).await?;
        Ok(self.verdict_on(&candidates).map_or_else(|| candidates.preferred(), |it| it.selection))
    }

    /// The choice after the tests that are missing. With `retries`, it also repeats a test that has failed a while ago.
    pub async fn proven(&self, settings: &Settings, retries: bool) -> Result<Selection, String> {
        let candidates = self.candidates(&host::kernel_release()).await?;
        if candidates.programs.len() == 1 || host::kvm().is_err() {
            return Ok(candidates.preferred());
        }
        let is_due = |verdict: &Verdict| retries && verdict.failed_at.is_some_and(|at| at.elapsed() >= RETRY);
        let known = || self.verdict_on(&candidates).filter(|it| !is_due(it)).map(|it| it.selection);
        if let Some(selection) = known() {
            return Ok(selection);
        }
        let _turn = self.testing.lock().await;
        if let Some(selection) = known() {
            return Ok(selection);
        }
        let verdict = judge(&candidates, settings).await;
        Ok(self.verdict.lock().insert(verdict).selection.clone())
    }

    fn verdict_on(&self, candidates: &Candidates) -> Option<Verdict> {
        let verdict = self.verdict.lock().clone()?;
        (verdict.inputs == candidates.inputs()).then_some(verdict)
    }

    async fn candidates(&self, kernel: &str) -> Result<Candidates, String> {
        let paths = match &self.configured {
            Some(path) => vec![path.clone()],
            None => Vec::from_iter(self.folders.files(BINARY).chain(program::on_path())),
        };
        let (mut found, mut files) = (Vec::new(), Vec::new());
        for path in paths {
            // The link in `/opt/holm` leads to the folder of a release.
            let file = path.canonicalize().unwrap_or_else(|_| path.clone());
            if !files.contains(&file) {
                files.push(file);
                let is_own = self.folders.own.as_deref() == path.parent();
                found.push((is_own, self.finder.find(&path).await));
            }
        }
        let first_failure = found.first().and_then(|(_, it)| it.clone().err());
        found.sort_by_key(|(is_own, it)| Reverse((*is_own, it.as_ref().ok().and_then(Binary::numbers))));
        let checked =
            found.into_iter().map(|(_, it)| it.and_then(|it| it.kernel_obstacle(kernel).map_or(Ok(it), Err)));
        let checked = Vec::from_iter(checked);
        let obstacle = checked.first().and_then(|it| it.clone().err()).or(first_failure);
        let programs = Vec::from_iter(checked.into_iter().flatten());
        match programs.is_empty() {
            true => Err(obstacle.unwrap_or_else(|| {
                format!(
                    "{BINARY} is not on PATH. Run `holmd install-hypervisor`, or set its path in holmd.toml"
                )
            })),
            false => Ok(Candidates { programs, obstacle }),
        }
    }
}

/// If no program passes, the cause is elsewhere. The preferred one stays, and the node's own test reports the failure.
async fn judge(candidates: &Candidates, settings: &Settings) -> Verdict {
    let (inputs, preferred) = (candidates.inputs(), candidates.preferred());
    let (file, proof) = (settings.proof_file.clone(), inputs[0].clone());
    let stored = crate::task::spawn_blocking(move || std::fs::read_to_string(file?).ok()).await;
    let mut verdict = Verdict { inputs, selection: preferred.clone(), failed_at: None };
    if stored.ok().flatten().as_ref() == Some(&proof) {
        return verdict;
    }
    let mut outcome = test(&preferred.program, settings).await;
    for program in &candidates.programs[1..] {
        if outcome.is_ok() || test(program, settings).await.is_err() {
            continue;
        }
        outcome = test(&preferred.program, settings).await;
        if let Err(cause) = &outcome {
            let obstacle = Some(format!(
                "{} has failed its test. Update the host's kernel, or install a corrected release. {}",
                preferred.program.version,
                cause.replace('\n', " ")
            ));
            verdict.selection = Selection { program: program.clone(), obstacle };
        }
        break;
    }
    match outcome {
        Ok(()) => store(settings, proof),
        Err(_) => verdict.failed_at = Some(Instant::now()),
    }
    verdict
}

/// Without the record, the next daemon repeats the test.
fn store(settings: &Settings, proof: String) {
    if let Some(file) = settings.proof_file.clone() {
        drop(crate::task::spawn_blocking(move || {
            durable::replace(&file, proof.as_bytes(), 0o600, Sync::Yes)
        }));
    }
}

async fn test(program: &Binary, settings: &Settings) -> Result<(), String> {
    let test = BootTest {
        shim: settings.shim.clone(),
        vmm_binary: program.path.clone(),
        vmm_users: settings.vmm_users,
    };
    if program.needs_kvm() { test.run(Payload::Kernel).await } else { Ok(()) }
}

#[cfg(test)]
mod tests;
