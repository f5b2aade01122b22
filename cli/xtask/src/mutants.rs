//! `cargo xtask mutants`: plants known bugs into a copy of the tree, one at a time, and runs the suites that must find
//! each. A suite that cannot find planted bugs proves nothing when it finds none.
//!
//! `jepsen/mutants/NAME.patch` begins with a description of the bug, then has a line `Found by: COMMAND` for each
//! suite, then the change itself.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, bail};

use crate::process::{self, Ended};
use crate::workspace::{self, root};

/// Tries before a bug counts as missed, since runs of real daemons interleave differently each time.
const ATTEMPTS: u64 = 3;

#[derive(Clone, Debug, clap::Args)]
pub struct Arguments {
    /// Plant only this bug. Can be repeated.
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,
    /// Run only the first suite of each bug, which is the quickest.
    #[arg(long)]
    quick: bool,
    /// Only check that each patch still applies.
    #[arg(long)]
    check: bool,
}

/// A known bug with its patch and its suites.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Mutant {
    name: String,
    /// The bug in a sentence.
    what: String,
    suites: Vec<Suite>,
    patch: PathBuf,
}

/// A test suite that must fail with the bug in place.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Suite {
    /// `cargo test …`, without `cargo test`.
    Tests(Vec<String>),
    /// A program of the workspace, and its arguments.
    Program(String, Vec<String>),
}

/// The result of a suite.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Outcome {
    Found,
    Missed,
    /// The suite cannot run here.
    Skipped(String),
}

/// Runs each bug under its suites, or only checks the patches.
///
/// # Errors
/// When a patch does not apply, a mutant does not compile, or a suite misses a bug.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let mutants = chosen(all()?, &arguments.only)?;
    let broken: Vec<_> = mutants.iter().filter_map(|mutant| apply(mutant, root(), true).err()).collect();
    if !broken.is_empty() {
        broken.iter().for_each(|error| eprintln!("{error:#}"));
        bail!(
            "{} of {} patches do not apply. Make each change by hand, and save the output of `git diff` in \
             its patch",
            broken.len(),
            mutants.len()
        );
    }
    println!("{} patches of known bugs apply", mutants.len());
    if arguments.check {
        return Ok(());
    }
    let copy = Copy::new()?;
    let mut missed = Vec::new();
    for mutant in &mutants {
        println!("==> {}: {}", mutant.name, mutant.what);
        copy.renew()?;
        apply(mutant, &copy.tree, false)?;
        let suites = if arguments.quick { 1 } else { mutant.suites.len() };
        for suite in mutant.suites.iter().take(suites) {
            let began = Instant::now();
            let outcome = copy.judge(suite).with_context(|| mutant.name.clone())?;
            let seconds = began.elapsed().as_secs();
            match &outcome {
                Outcome::Found => println!("found after {seconds} s, build included: {suite}"),
                Outcome::Skipped(why) => println!("SKIPPED: {}: {why}", mutant.name),
                Outcome::Missed => {
                    println!("MISSED: {suite}");
                    missed.push(mutant.name.clone());
                }
            }
        }
    }
    if !missed.is_empty() {
        bail!("these bugs were not found: {}", missed.join(", "));
    }
    Ok(())
}

/// All bugs, by name.
fn all() -> anyhow::Result<Vec<Mutant>> {
    let folder = root().join("jepsen/mutants");
    let entries = fs::read_dir(&folder).with_context(|| format!("cannot list {}", folder.display()))?;
    let mut patches: Vec<_> = entries.filter_map(|entry| Some(entry.ok()?.path())).collect();
    patches.retain(|path| path.extension().is_some_and(|extension| extension == "patch"));
    patches.sort();
    let read = |patch: PathBuf| {
        let text = fs::read_to_string(&patch).with_context(|| patch.display().to_string())?;
        parse(&patch, &text).with_context(|| patch.display().to_string())
    };
    patches.into_iter().map(read).collect()
}

fn parse(patch: &Path, text: &str) -> anyhow::Result<Mutant> {
    let name = patch.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let head = || text.lines().take_while(|line| !line.starts_with("diff "));
    let what =
        head().next().filter(|line| !line.is_empty()).context("the first line must describe the bug")?;
    let commands = head().filter_map(|line| line.strip_prefix("Found by: "));
    let suites = commands.map(Suite::parse).collect::<anyhow::Result<Vec<_>>>()?;
    if suites.is_empty() {
        bail!("the line `Found by: COMMAND` is missing before the diff");
    }
    Ok(Mutant { name, what: what.to_owned(), suites, patch: patch.to_owned() })
}

fn chosen(all: Vec<Mutant>, only: &[String]) -> anyhow::Result<Vec<Mutant>> {
    if let Some(unknown) = only.iter().find(|name| !all.iter().any(|mutant| mutant.name == **name)) {
        let known: Vec<_> = all.iter().map(|mutant| mutant.name.as_str()).collect();
        bail!("there is no bug `{unknown}`. Use one of {}", known.join(", "));
    }
    Ok(all.into_iter().filter(|mutant| only.is_empty() || only.contains(&mutant.name)).collect())
}

/// Applies the patch of a bug to the sources in `tree`, or only checks that it applies.
fn apply(mutant: &Mutant, tree: &Path, only_check: bool) -> anyhow::Result<()> {
    let mut git = Command::new("git");
    git.args(["apply", "--whitespace=nowarn"]).args(only_check.then_some("--check")).arg(&mutant.patch);
    // The copy lies within a repository, in which git would otherwise look for its files.
    git.current_dir(tree).env("GIT_CEILING_DIRECTORIES", tree.parent().unwrap_or(tree));
    process::capture(&mut git).map(drop)
}

impl Suite {
    fn parse(command: &str) -> anyhow::Result<Self> {
        let mut words = command.split_whitespace().map(str::to_owned);
        match (words.next(), words.clone().next()) {
            (Some(cargo), Some(test)) if cargo == "cargo" && test == "test" => {
                Ok(Self::Tests(words.skip(1).collect()))
            }
            (Some(program), _) if program != "cargo" => Ok(Self::Program(program, words.collect())),
            _ => bail!("`{command}` is neither `cargo test …` nor a program of the workspace"),
        }
    }
}

impl std::fmt::Display for Suite {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Tests(words) => write!(f, "cargo test {}", words.join(" ")),
            Self::Program(name, words) => write!(f, "{name} {}", words.join(" ")),
        }
    }
}

/// A copy of the tree, and its build folder. Kept between runs, so that only code that a bug touches is compiled anew.
struct Copy {
    tree: PathBuf,
    build: PathBuf,
}

impl Copy {
    fn new() -> anyhow::Result<Self> {
        let target =
            std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), PathBuf::from);
        let folder = root().join(target).join("mutants");
        let copy = Self { tree: folder.join("tree"), build: folder.join("build") };
        fs::create_dir_all(&copy.tree).with_context(|| format!("cannot create {}", copy.tree.display()))?;
        if !copy.build.exists() {
            take_dependencies(&folder.join("../debug"), &copy.build.join("debug"))?;
            copy.renew()?;
            // Cargo goes by the times of files: with the tree's own, crates that were taken over count as fresh here too.
            for file in sources()? {
                let modified = fs::metadata(root().join(&file))?.modified()?;
                fs::File::open(copy.tree.join(&file))?.set_modified(modified)?;
            }
        }
        Ok(copy)
    }

    /// Makes the copy equal to the tree, without touching files that are equal already.
    fn renew(&self) -> anyhow::Result<()> {
        let files = sources()?;
        remove_others(&self.tree, &self.tree, &files)?;
        for file in &files {
            let (from, to) = (root().join(file), self.tree.join(file));
            let content = fs::read(&from).with_context(|| from.display().to_string())?;
            if fs::read(&to).is_ok_and(|there| there == content) {
                continue;
            }
            fs::create_dir_all(to.parent().unwrap_or(&self.tree))?;
            fs::copy(&from, &to).with_context(|| to.display().to_string())?;
        }
        Ok(())
    }

    fn cargo(&self, words: &[&str]) -> Command {
        let mut command = workspace::cargo(words);
        command.current_dir(&self.tree).env("CARGO_TARGET_DIR", &self.build);
        // No planted bug is in the web page.
        command.env("HOLM_WEB", "skip");
        command
    }

    fn judge(&self, suite: &Suite) -> anyhow::Result<Outcome> {
        match suite {
            Suite::Tests(words) => {
                let words: Vec<_> = words.iter().map(String::as_str).collect();
                let of_cargo = words.split(|word| *word == "--").next().unwrap_or_default();
                process::show(&mut self.cargo(&[&["test", "--quiet", "--no-run"], of_cargo].concat()))?;
                let ended = process::run(&mut self.cargo(&[&["test", "--quiet"], &words[..]].concat()))?;
                outcome(&ended, &[101])
            }
            Suite::Program(name, words) => {
                // Builds the whole workspace, so that dependencies keep the features with which they were built.
                let mut build = vec!["build", "--quiet", "--workspace", "--bin", name];
                if name == "holm-jepsen" {
                    build.extend(["--bin", "holmd", "--bin", "stand-in-vmm"]);
                }
                if name == "holm-raft-sim" {
                    // With a test among the targets, Cargo chooses features as in the build of the tests, and reuses openraft.
                    build.extend(["--test", "simulation"]);
                }
                process::show(&mut self.cargo(&build))?;
                self.attempts(name, words)
            }
        }
    }

    fn attempts(&self, name: &str, words: &[String]) -> anyhow::Result<Outcome> {
        for seed in 1..=ATTEMPTS {
            let mut program = Command::new(self.build.join("debug").join(name));
            program.args(words).current_dir(&self.tree);
            let is_random = name == "holm-jepsen";
            if is_random {
                program.args(["--seed", &seed.to_string()]);
            }
            let outcome = outcome(&process::run(&mut program)?, &[1])?;
            if outcome != Outcome::Missed || !is_random {
                return Ok(outcome);
            }
        }
        Ok(Outcome::Missed)
    }
}

/// The result of a suite; `failures` are the exit codes by which it reports a finding.
fn outcome(ended: &Ended, failures: &[i32]) -> anyhow::Result<Outcome> {
    if let Some((_, why)) =
        ended.output.lines().find_map(|line| line.strip_prefix("SKIPPED: ")?.split_once(": "))
    {
        return Ok(Outcome::Skipped(why.to_owned()));
    }
    match ended.status.code() {
        Some(code) if failures.contains(&code) => Ok(Outcome::Found),
        // Exit code 3: a run of real daemons that proved nothing.
        Some(0 | 3) => Ok(Outcome::Missed),
        _ => bail!("the suite itself failed ({}):\n{}", ended.status, ended.output),
    }
}

/// Removes every file below `folder` that is not one of `files`, which are named from `tree`.
fn remove_others(tree: &Path, folder: &Path, files: &BTreeSet<PathBuf>) -> anyhow::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            remove_others(tree, &path, files)?;
        } else if !path.strip_prefix(tree).is_ok_and(|name| files.contains(name)) {
            fs::remove_file(&path).with_context(|| path.display().to_string())?;
        }
    }
    Ok(())
}

/// The files of the tree that git does not ignore.
fn sources() -> anyhow::Result<BTreeSet<PathBuf>> {
    let mut git = Command::new("git");
    git.args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]).current_dir(root());
    let listed = process::capture(&mut git)?;
    Ok(listed
        .split('\0')
        .filter(|name| !name.is_empty() && root().join(name).is_file())
        .map(PathBuf::from)
        .collect())
}

/// Links the compiled dependencies, which take minutes to build. Cargo checks each and compiles the missing ones.
fn take_dependencies(from: &Path, to: &Path) -> anyhow::Result<()> {
    let entries =
        |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let (mut linked, mut copied) = (Vec::new(), Vec::new());
    for package in entries(&from.join("build")) {
        let name = package.file_name().unwrap_or_default().to_string_lossy();
        // Few bugs are in the model. It is copied, not linked, since those bugs write it again.
        let is_model = name == "holm-model";
        if !is_model && (name.starts_with("holm") || name.starts_with("xtask")) {
            continue;
        }
        for part in entries(&package).flat_map(|unit| entries(&unit)) {
            // Cargo writes fingerprints in place, and so do build scripts with their files.
            let is_compiled = part.ends_with("out") && !part.with_file_name("run").exists();
            let parts = if is_compiled && !is_model { &mut linked } else { &mut copied };
            parts.push(part.strip_prefix(from)?.to_owned());
        }
    }
    fs::create_dir_all(to)?;
    let to = to.canonicalize()?;
    for (parts, option) in [(linked, Some("--link")), (copied, None)] {
        for some in parts.chunks(1_000) {
            let mut cp = Command::new("cp");
            cp.args(["--archive", "--parents"]).args(option).current_dir(from);
            process::show(cp.arg("--target-directory").arg(&to).args(some))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_patch_names_the_bug_and_the_suites_that_find_it() {
        let text = "Nothing is durable.\n\nFound by: holm-raft-sim --seeds 9\n\
                    Found by: cargo test --workspace --test power_loss\ndiff --git a/x b/x\nFound by: nobody\n";
        let mutant = parse(Path::new("mutants/skip-fsync.patch"), text).expect("it is well-formed");
        assert_eq!((mutant.name.as_str(), mutant.what.as_str()), ("skip-fsync", "Nothing is durable."));
        let shown: Vec<_> = mutant.suites.iter().map(ToString::to_string).collect();
        assert_eq!(shown, ["holm-raft-sim --seeds 9", "cargo test --workspace --test power_loss"]);
    }

    #[test]
    fn a_patch_without_a_suite_is_refused() {
        let error = parse(Path::new("a.patch"), "It is slow.\ndiff --git a/x b/x\n").expect_err("no suite");
        assert_eq!(error.to_string(), "the line `Found by: COMMAND` is missing before the diff");
    }

    #[test]
    fn a_suite_that_says_that_it_was_skipped_found_nothing_and_missed_nothing() {
        let ended = process::run(Command::new("sh").args(["-c", "echo 'SKIPPED: leases: needs root' >&2"]));
        let outcome = outcome(&ended.expect("sh runs"), &[101]).expect("an outcome");
        assert_eq!(outcome, Outcome::Skipped("needs root".to_owned()));
    }
}
