"""The service discovery of Prometheus."""

import contextlib
import shutil
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import requests
import yaml

from site_under_test import Site, User, until

PREFIX = "__meta_openstack_"
pytestmark = pytest.mark.skipif(
    not shutil.which("prometheus"), reason="SKIPPED: service discovery: prometheus is not installed"
)


@contextlib.contextmanager
def prometheus(folder: Path, discovery: dict[str, object]) -> Iterator[str]:
    """Yields its address. It drops every target, so it connects only to the cluster."""
    job = {"job_name": "holm", "openstack_sd_configs": [discovery], "relabel_configs": [{"action": "drop"}]}
    (folder / "prometheus.yml").write_text(yaml.safe_dump({"scrape_configs": [job]}))
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    options = ["--config.file=prometheus.yml", "--storage.tsdb.path=data", f"--web.listen-address={address}"]
    with subprocess.Popen(["prometheus", *options, "--log.level=warn"], cwd=folder) as process:
        try:
            yield address
        finally:
            process.kill()


def discover(user: User, folder: Path, **settings: object) -> list[dict[str, str]]:
    """Returns the labels of each target."""
    discovery = {
        "identity_endpoint": user.cloud["auth"]["auth_url"],
        "region": "RegionOne",
        "application_credential_id": user.cloud["auth"]["application_credential_id"],
        "application_credential_secret": user.secret,
        "tls_config": {"ca_file": user.cloud["cacert"]},
        "port": 9100,
        "refresh_interval": "2s",
    }
    with prometheus(folder, discovery | settings) as address:

        def targets() -> list[dict[str, str]]:
            with contextlib.suppress(requests.RequestException):
                found = requests.get(f"http://{address}/api/v1/targets", timeout=10).json()["data"]["droppedTargets"]
                return [{key.removeprefix(PREFIX): it for key, it in t["discoveredLabels"].items()} for t in found]
            return []

        return until("Prometheus has discovered targets", targets, seconds=60)


def reader_of_all(site: Site, name: str) -> dict[str, str]:
    secret = site.record("access", "token", "create", name, "--role", "reader")["token"]
    return {"application_credential_id": f"{name}@default", "application_credential_secret": secret}


def test_servers_are_discovered(site: Site, operator: User, tmp_path: Path) -> None:
    server = operator.server("web", networks=[{"uuid": operator.network("front").id}], metadata={"role": "shop"})
    [target] = discover(site.user(operator.project, "reader"), tmp_path, role="instance")
    assert target["__address__"] == server.addresses["front"][0]["addr"] + ":9100"
    assert [target[key] for key in ("instance_name", "instance_status", "tag_role")] == ["web", "ACTIVE", "shop"]

    everything = discover(operator, tmp_path, role="instance", all_tenants=True, **reader_of_all(site, "all-vms"))
    assert server.id in [target["instance_id"] for target in everything]


def test_hypervisors_are_discovered(site: Site, operator: User, tmp_path: Path) -> None:
    targets = discover(operator, tmp_path, role="hypervisor", **reader_of_all(site, "all-nodes"))
    expected = {node["name"]: node["api"].rpartition(":")[0] + ":9100" for node in site.nodes()}
    assert {target["hypervisor_hostname"]: target["__address__"] for target in targets} == expected
