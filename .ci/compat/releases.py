"""Lists the releases and their files. The list comes from the changelog, so a missing folder is an error."""

import re
import tomllib
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
RELEASES = HERE / "releases"
API = "openapi.json.xz"
COMMANDS = "commands.sh"
FIRST_CLUSTERS = ["log-only.tar.xz", "with-snapshot.tar.xz"]
LATEST_CLUSTER = "closed-with-cell.tar.xz"
BACKUPS = "backups.tar.xz"


def order(version: str) -> list[int]:
    return [int(number) for number in version.split(".")]


def folders() -> list[Path]:
    """Returns the releases, oldest first. The version in development counts as soon as it has a folder."""
    current = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    versions = set(re.findall(r"^## (\d+\.\d+\.\d+)", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE)) - {current}
    versions |= {folder.name for folder in RELEASES.glob("*.*.*")}
    return [RELEASES / name for name in sorted(versions, key=order)]


def clusters(releases: list[Path]) -> list[Path]:
    return [*(releases[0] / name for name in FIRST_CLUSTERS), releases[-1] / LATEST_CLUSTER]


def missing_files(releases: list[Path]) -> list[Path]:
    files = [release / name for release in releases for name in (API, COMMANDS)]
    files += [*clusters(releases), releases[-1] / BACKUPS]
    return [file for file in files if not file.is_file() or file.stat().st_size == 0]
