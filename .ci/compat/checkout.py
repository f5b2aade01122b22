"""A source tree of a release. Its folder `released` keeps the programs and the CLI tests that were built from it."""

import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import releases
from cluster import Failure

PROGRAMS = ("holm", "holmd", "stand-in-vmm")
KEPT = "released"
TESTS = "cli-tests"


def export(release: Path, tree: Path) -> None:
    """Unpacks the commit that the release's commands.sh names."""
    named = re.search(r"\(commit (\w+)\)", (release / releases.COMMANDS).read_text())
    if not named:
        raise Failure(f"{release / releases.COMMANDS} does not name the commit of the release")
    archive = subprocess.run(["git", "archive", named[1]], cwd=releases.ROOT, stdout=subprocess.PIPE)
    if archive.returncode:
        raise Failure(f"git lacks the commit {named[1]}. Run `git fetch --unshallow`, or use --checkout")
    tree.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "--extract"], cwd=tree, input=archive.stdout, check=True)


def is_built(tree: Path) -> bool:
    return (tree / KEPT / TESTS).is_file()


def build(tree: Path) -> None:
    command = "cargo build --locked --workspace --test cli --message-format=json-render-diagnostics".split()
    command += [f"--bin={name}" for name in PROGRAMS]
    env = os.environ | {"CARGO_TARGET_DIR": str(tree / "target"), "CARGO_INCREMENTAL": "0", "HOLM_WEB": "skip"}
    messages = map(json.loads, subprocess.check_output(command, cwd=tree, env=env).splitlines())
    built = {message["target"]["name"]: message["executable"] for message in messages if message.get("executable")}
    (tree / KEPT).mkdir(exist_ok=True)
    for name in PROGRAMS:
        shutil.copy(built[name], tree / KEPT / name)
    # This comes last and is atomic, because it marks the build as complete.
    os.link(built["cli"], tree / KEPT / TESTS)


@contextmanager
def substituted(tree: Path, programs: Path) -> Iterator[Path]:
    """Puts other programs at the paths that were compiled into the tests."""
    folder = tree / "target/debug"
    folder.mkdir(parents=True, exist_ok=True)

    def install(source: Path) -> None:
        for name in PROGRAMS:
            # The file may be a hard link to Cargo's own copy.
            (folder / name).unlink(missing_ok=True)
            shutil.copy(source / name, folder / name)

    try:
        install(programs)
        yield folder
    finally:
        install(tree / KEPT)


def failed_tests(output: str) -> set[str]:
    """Reads the summary, because the tests and their children also write between the lines of the results."""
    summary = re.search(r"((?:^    \S+\n)*)\ntest result: \w+\. \d+ passed; (\d+) failed.*\s*\Z", output, re.MULTILINE)
    if not summary or len(summary[1].split()) != int(summary[2]):
        raise Failure("the tests ended without a summary")
    return set(summary[1].split())


def run_tests(tree: Path, programs: Path, selection: list[str], log_name: str) -> tuple[set[str], set[str]]:
    """Runs the release's CLI tests against `programs`. Returns the tests that passed, and those that failed."""
    command = [str(tree / KEPT / TESTS), "--include-ignored", *selection]
    if bytes(tree / "target/debug/holm") not in (tree / KEPT / TESTS).read_bytes():
        raise Failure(f"the tests in {tree} were built in another folder, and would run the programs there")
    listed = set(re.findall(r"^(\S+): test$", subprocess.check_output([*command, "--list"], text=True), re.MULTILINE))
    if not listed:
        raise Failure("no test of the release matches the selection")
    configured = tomllib.loads((tree / ".cargo/config.toml").read_text())["env"]
    env = {name: value for name, value in configured.items() if isinstance(value, str)} | dict(os.environ)
    # The sweeps take a sample, because the current tests already run them completely.
    env.pop("HOLM_TEST_FULL", None)
    env |= {"CARGO_MANIFEST_DIR": str(tree / "cli"), "INSTA_WORKSPACE_ROOT": str(tree), "INSTA_UPDATE": "no"}
    # The harnesses of releases up to 0.7.0 expect an open cluster from a plain `holmd init`.
    env["HOLMD_INSECURE"] = "true"
    # A leaked daemon would keep a pipe open forever.
    log = tree / KEPT / log_name
    print(f"Running {len(listed)} tests. Their output is in {log}.", flush=True)
    with substituted(tree, programs) as folder, log.open("wb") as file:
        env["HOLM_JEPSEN_HOLMD"] = str(folder / "holmd")
        subprocess.run(command, cwd=tree / "cli", env=env, stdin=subprocess.DEVNULL, stdout=file, stderr=file)
    output = log.read_text(errors="replace")
    skips = re.findall(r"SKIPPED: (.*)", output)
    sys.stdout.writelines(f"SKIPPED: {skip}\n" for skip in skips)
    failed = failed_tests(output)
    return listed - failed, failed
