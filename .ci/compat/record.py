#!/usr/bin/env -S python3 -B
"""Records the API description, a cluster and the backups of the latest release. See README.md in this folder."""

import argparse
import json
import lzma
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import releases
from cluster import PASSPHRASE, Cluster, Failure, temporary

# The routes below /v1 whose responses are recorded.
ROUTES = """
    access access-tokens aggregates alert-policy alert-targets backups cells cluster flavors images keypairs
    log-server networks nodes openstack people policy projects quotas rollouts scheduler security-groups server-groups
    session-limits sites snapshot-schedules snapshots usb-devices vms volumes web
""".split()
ARCHIVES = {
    releases.LATEST_CLUSTER: "n1 n2 n3 n4 config responses".split(),
    releases.BACKUPS: """
        cluster.holm vm-backup vm-backup-desk vm-backup-volumes repository banner.elf cloud.raw.gz
    """.split(),
}
# A megabyte of random bytes that only holds space.
RESERVE = "repository/holm/reserve"
CELL_NODE = 4
WRITERS = 16
WRITES_PER_ROUND = 500
ROUNDS = 100


def force_snapshot(cluster: Cluster) -> None:
    def write(number: int) -> None:
        cluster.request("/v1/vms/web", "PATCH", {"description": str(number)})

    with ThreadPoolExecutor(WRITERS) as pool:
        for _ in range(ROUNDS):
            list(pool.map(write, range(WRITES_PER_ROUND)))
            if cluster.request("/v1/cluster")["snapshot_index"]:
                return
    raise Failure(f"the cluster has no snapshot after {ROUNDS * WRITES_PER_ROUND} writes")


def record(cluster: Cluster) -> None:
    *earlier, latest = releases.folders()
    version = cluster.run("holmd", "--version").split()[1].split("+")[0]
    if version != latest.name or not (latest / releases.COMMANDS).is_file():
        raise Failure(f"holmd has version {version}, so the latest release must be {version}, with a commands.sh")
    cluster.create()
    for folder in earlier:
        cluster.run_commands(folder / releases.COMMANDS)
    # Later builds must then read the older kinds of records from a snapshot, and replay the new commands from the log.
    force_snapshot(cluster)
    cluster.run_commands(latest / releases.COMMANDS)
    cluster.add_node(CELL_NODE, "init", "--insecure", "--cluster", "berlin")
    cluster.run("bash", "-x", releases.HERE / "prepare.sh", HOLM_BACKUP_PASSPHRASE=PASSPHRASE)
    (cluster.home / "responses").mkdir()
    for route in ROUTES:
        (cluster.home / f"responses/{route}.json").write_text(json.dumps(cluster.request(f"/v1/{route}")))
    description = json.dumps(cluster.request("/openapi.json"))
    cluster.stop()
    for name, members in ARCHIVES.items():
        options = ["--sparse", "--owner=0", "--group=0", f"--exclude={RESERVE}"]
        cluster.run("tar", "--create", "--xz", *options, "--file", name, *members, XZ_OPT="-9")
    (latest / releases.API).write_bytes(lzma.compress(description.encode()))
    for name in ARCHIVES:
        shutil.move(cluster.home / name, latest / name)
        (earlier[-1] / name).unlink(missing_ok=True)
    print(f"Recorded {version}. Run check.py, and commit the changes in {releases.RELEASES}.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder with holm and holmd of the release")
    # The data contains this path, which must not reveal the maintainer's own folders.
    with temporary(parser.parse_args().programs, "/tmp") as cluster:
        try:
            record(cluster)
        except Failure as error:
            sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
