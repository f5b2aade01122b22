//! A run's folder: the files that were written while it ran, and the verdict that follows from them. Live runs are
//! judged through here too, so the same files always give the same verdict.

use std::path::Path;

use anyhow::{Context, Result};
use clap::ValueEnum;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{
    Parameters, Test, TestResult, append, backup_faults, catch_up, copies, defaults, did_not_heal, disks,
    failover, given_back, lagging_host, limits, migration, partial, register, stale_read, vm_lifecycle,
    wiped,
};
use crate::history::backup_faults::Episode;
use crate::history::stored::{self, Line};
use crate::history::{Fault, Operation};
use crate::report::{Counts, Report};

/// File with every operation and fault.
pub(super) const HISTORY: &str = "history.jsonl";
/// File with the state after the faults. Missing if the cluster did not recover.
pub(super) const EVIDENCE: &str = "evidence.json";

/// The recorded data of a run, for judging it.
pub(super) struct StoredRun<E> {
    pub(super) parameters: Parameters,
    pub(super) evidence: E,
    lines: Vec<Line>,
}

impl<E> StoredRun<E> {
    pub(super) fn operations<C: DeserializeOwned, A: DeserializeOwned>(
        &self,
    ) -> Result<Vec<Operation<C, A>>> {
        stored::operations(&self.lines)
    }

    pub(super) fn faults(&self) -> Result<Vec<Fault>> {
        stored::faults(&self.lines)
    }
}

/// Judges the run in `folder` again, from its files alone.
///
/// # Errors
/// When the files are not those of a run.
pub fn check(folder: &Path) -> Result<Report> {
    let (parameters, judged) = judge(folder)?;
    Ok(Report {
        test: parameters.test,
        seed: parameters.seed,
        command: parameters.command,
        took_s: 0.0,
        verdicts: judged.verdicts,
        figures: judged.figures,
        counts: judged.counts,
        store: folder.to_owned(),
        kept: None,
    })
}

/// The numbers of a run that ended before its evidence was written.
pub(super) fn tally(folder: &Path) -> Result<Counts> {
    let lines = stored::lines(&folder.join(HISTORY))?;
    let ended = |kind: &str| {
        lines.iter().filter(|line| line.number("op").is_some() && line.kind() == kind).count() as u64
    };
    let faults = stored::faults(&lines)?.len();
    Ok(Counts { faults, ok: ended("ok"), fail: ended("fail"), info: ended("info"), ..Counts::default() })
}

/// The parameters of the run in `folder`.
pub(super) fn parameters(folder: &Path) -> Result<Parameters> {
    first(&stored::lines(&folder.join(HISTORY))?)
}

fn first(lines: &[Line]) -> Result<Parameters> {
    let first = lines.first().context("the history is empty")?;
    serde_json::from_value(Value::Object(first.body.clone()))
        .context("the history does not begin with the parameters of a run")
}

pub(super) fn judge(folder: &Path) -> Result<(Parameters, TestResult)> {
    let lines = stored::lines(&folder.join(HISTORY))?;
    let parameters = first(&lines)?;
    let test = Test::from_str(&parameters.test, false)
        .map_err(|_| anyhow::anyhow!("there is no test `{}`", parameters.test))?;
    let file = folder.join(EVIDENCE);
    if !file.exists() {
        let error = anyhow::anyhow!(
            "there is no {EVIDENCE}: the cluster did not come back, or the harness was ended"
        );
        return Ok((parameters, TestResult { counts: tally(folder)?, ..did_not_heal(&error) }));
    }
    let evidence =
        serde_json::from_slice(&std::fs::read(&file)?).with_context(|| file.display().to_string())?;
    let stored = StoredRun { parameters: parameters.clone(), evidence, lines };
    let judged = match test {
        Test::VmLifecycle => vm_lifecycle::judge(&stored.typed()?),
        Test::StaleRead => stale_read::judge(&stored.typed()?),
        Test::Register => register::judge(&stored.typed()?),
        Test::Append => append::judge(&stored.typed()?),
        Test::Limits => limits::judge(&stored.typed()?),
        Test::Failover => failover::judge(&stored.typed()?),
        Test::LaggingHost => lagging_host::judge(&stored.typed()?),
        Test::GivenBack => given_back::judge(&stored.typed()?),
        Test::CatchUp => catch_up::judge(&stored.typed()?),
        Test::Migration => migration::judge(&stored.typed()?),
        Test::Copies => copies::judge(&stored.typed()?),
        Test::Disks => disks::judge(&stored.typed()?),
        Test::Defaults => Ok(defaults::judge(&stored.typed()?)),
        Test::BackupFaults => {
            Ok(backup_faults::judge(&stored.typed::<Vec<Episode>>()?.evidence, TestResult::default()))
        }
        Test::Partial | Test::SmallSites => Ok(partial::judge(&stored.typed()?.evidence)),
        Test::Wiped => wiped::judge(&stored.typed()?),
    };
    Ok((parameters, judged?))
}

impl StoredRun<Value> {
    fn typed<E: DeserializeOwned>(self) -> Result<StoredRun<E>> {
        let evidence = serde_json::from_value(self.evidence).context("the evidence is of another version")?;
        Ok(StoredRun { parameters: self.parameters, evidence, lines: self.lines })
    }
}
