#!/usr/bin/env -S python3 -B
"""Finds changes of meaning since the previous release, with its help texts and its CLI tests. See README.md."""

import argparse
import json
import lzma
import os
import subprocess
import sys
import tomllib
from pathlib import Path

import checkout
import help_texts
import releases
from cluster import Failure, temporary

ACCEPTED = releases.HERE / "accepted.toml"
CACHE = releases.ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "ci/previous"


def version(programs: Path) -> str:
    return subprocess.check_output([programs / "holm", "--version"], text=True).split()[1].split("+")[0]


def accepted(text: str, pair: str, kind: str) -> set[str]:
    groups = tomllib.loads(text).get(pair, [])
    if any(not group.get("reason", "").strip() or group.keys() - {"reason", "help", "tests"} for group in groups):
        raise Failure(f"each group of `{pair}` in {ACCEPTED.name} needs a `reason`, with `help` or `tests`")
    return {key for group in groups for key in group.get(kind, [])}


def problems(found: dict[str, str], explained: set[str]) -> list[str]:
    unexplained = [f'unexplained: "{key}"\n{report}' for key, report in found.items() if key not in explained]
    return unexplained + [f'stale: "{key}"' for key in sorted(explained - found.keys())]


def changed_help(tree: Path, programs: Path) -> dict[str, str]:
    released = tree / checkout.KEPT
    old = help_texts.of_api(
        json.loads(lzma.decompress((releases.RELEASES / version(released) / releases.API).read_bytes()))
    )
    with temporary(programs) as cluster:
        cluster.add_node(1, "init")
        new = help_texts.of_api(cluster.request("/openapi.json"))
    for name in ("holm", "holmd"):
        old |= help_texts.of_program(released / name)
        new |= help_texts.of_program(programs / name)
    return help_texts.differences(old, new)


def previous_tree(programs: Path) -> Path:
    current = version(programs)
    release = [folder for folder in releases.folders() if releases.order(folder.name) < releases.order(current)][-1]
    if not checkout.is_built(CACHE / release.name):
        checkout.export(release, CACHE / release.name)
    return CACHE / release.name


def pass_alone(tree: Path, programs: Path, names: set[str]) -> set[str]:
    """A released test keeps its races, and loses them on a busy machine. A change of meaning fails every time."""
    if not names:
        return set()
    return checkout.run_tests(tree, programs, ["--exact", "--test-threads=1", *sorted(names)], "alone.log")[0]


def check(programs: Path, tree: Path, kinds: list[str], selection: list[str]) -> bool:
    if not checkout.is_built(tree):
        checkout.build(tree)
    pair, has_passed = f"{version(tree / checkout.KEPT)} to {version(programs)}", True
    for kind in kinds:
        explained = accepted(ACCEPTED.read_text(), pair, kind)
        if kind == "help":
            found = changed_help(tree, programs)
        else:
            passed, failed = checkout.run_tests(tree, programs, selection, "tests.log")
            unsteady = pass_alone(tree, programs, failed - explained)
            sys.stdout.writelines(f'failed, and then passed alone: "{name}"\n' for name in sorted(unsteady))
            found = dict.fromkeys(sorted(failed - unsteady), "  The test failed.")
            if selection:
                explained &= passed | failed
        sys.stdout.writelines(f'accepted: "{key}"\n' for key in found if key in explained)
        lines = problems(found, explained)
        print(
            *lines, f"{kind}, {pair}: {len(found)} differences, {'FAILED' if lines else 'passed'}", sep="\n", flush=True
        )
        has_passed &= not lines
    return has_passed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder with the new holm, holmd and stand-in-vmm")
    parser.add_argument("--checkout", type=Path, help="the source of a release [default: the previous one, from git]")
    parser.add_argument("--only", choices=["help", "tests"], help="run only this part")
    parser.add_argument("--tests", nargs="+", default=[], metavar="FILTER", help="run only the tests with these names")
    arguments = parser.parse_args()
    programs, kinds = arguments.programs.resolve(), [arguments.only] if arguments.only else ["help", "tests"]
    try:
        if not check(programs, (arguments.checkout or previous_tree(programs)).resolve(), kinds, arguments.tests):
            raise Failure(f"repair each unexplained difference, or give its reason in {ACCEPTED}. Remove stale entries")
    except (Failure, OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
