"""Ansible, Terraform and tempest."""

import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest
import yaml

from site_under_test import run

pytestmark = pytest.mark.long
HERE = pathlib.Path(__file__).parent
# Keystone's own administration is left out, because Holm manages its tokens itself.
SMOKE = r"^tempest\.api\.(compute|image|identity\.v3|identity\.admin\.v3\.test_default).*\bsmoke\b"


def test_playbook_changes_nothing_on_its_second_run(operator, tmp_path):
    env = operator.env | {
        "ANSIBLE_PYTHON_INTERPRETER": sys.executable,
        "ANSIBLE_HOME": str(tmp_path),
        "LC_ALL": "C.UTF-8",
        "PYTHONPATH": os.path.join(sys.prefix, "ansible-sdk"),
    }
    for changes in ("6", "0"):
        output = run(["ansible-playbook", HERE / "playbook.yml"], env)
        assert re.search(r"ok=(\d+) +changed=(\d+)", output).groups() == ("6", changes), output
    assert operator.sdk.compute.find_server("till").status == "ACTIVE"


def test_terraform_applies_changes_and_destroys_a_plan(site, operator, tmp_path):
    """TERRAFORM_PLUGINS can name a folder with the provider, for a machine without access to the registry."""
    if not shutil.which("terraform"):
        pytest.skip("SKIPPED: Terraform: `terraform` is not installed")
    shutil.copy(HERE / "main.tf", tmp_path)
    env = operator.env | {"TF_VAR_disk": str(site.disk), "CHECKPOINT_DISABLE": "1"}

    def terraform(*words):
        return run(["terraform", *words, "-no-color"], env, cwd=tmp_path)

    plugins = os.environ.get("TERRAFORM_PLUGINS")
    terraform("init", *([f"-plugin-dir={plugins}"] if plugins else []))
    assert "10 added" in terraform("apply", "-auto-approve")
    terraform("plan", "-detailed-exitcode")
    assert "1 changed" in terraform("apply", "-auto-approve", "-var=flavor=small")
    grown = ["-var=flavor=small", "-var=size=2"]
    assert "0 added, 1 changed" in terraform("apply", "-auto-approve", *grown)
    terraform("plan", "-detailed-exitcode", *grown)
    site.holm("--project", operator.project, "vm", "resize", "till", "--memory", "192M", "--restart")
    assert "0 to add, 1 to change" in terraform("plan", *grown)
    assert "10 destroyed" in terraform("destroy", "-auto-approve", *grown)


def test_tempest(site, tmp_path):
    """Runs the smoke tests, or those that the file in TEMPEST_LIST names."""
    # Tempest takes the first account to be in another project than its primary one.
    site.holm("project", "create", "strangers")
    stranger = site.user("strangers", "operator")
    accounts = [{"username": stranger.name, "password": stranger.secret, "project_name": "strangers"}]
    for project in ("demo", "alt"):
        site.holm("project", "create", project)
        for keystone, role in [("member", "operator"), ("manager", "operator"), ("reader", "reader")]:
            user = site.user(project, role)
            accounts.append(
                {"username": user.name, "password": user.secret, "project_name": project, "roles": [keystone]}
            )
    site.holm("project", "create", "admins")
    admin = site.user("admins", "administrator")
    accounts.append(
        {
            "username": admin.name,
            "password": admin.secret,
            "project_name": "admins",
            "roles": ["admin"],
            "types": ["admin"],
        }
    )
    site.holm("image", "import", str(site.disk), "--name", "alternative", "--property", "holm:shared=true")
    (tmp_path / "accounts.yaml").write_text(yaml.safe_dump(accounts))
    (tmp_path / "tempest.conf").write_text(f"""
[DEFAULT]
log_file = {tmp_path}/tempest.log
[oslo_concurrency]
lock_path = {tmp_path}/locks
[auth]
use_dynamic_credentials = false
test_accounts_file = {tmp_path}/accounts.yaml
admin_username = {admin.name}
admin_password = {admin.secret}
admin_project_name = admins
admin_domain_name = Default
[identity]
uri_v3 = {admin.base}/identity/v3
ca_certificates_file = {admin.cloud["cacert"]}
region = RegionOne
v3_endpoint_type = public
[compute]
image_ref = {site.record("image", "show", "shared")["id"]}
image_ref_alt = {site.record("image", "show", "alternative")["id"]}
flavor_ref = {site.record("flavor", "show", "tiny")["id"]}
flavor_ref_alt = {site.record("flavor", "show", "small")["id"]}
fixed_network_name = default
build_interval = 1
build_timeout = 30
min_compute_nodes = 2
[validation]
run_validation = false
[service_available]
neutron = true
cinder = false
swift = false
horizon = false
""")
    listed = os.environ.get("TEMPEST_LIST")
    selection = ["--include-list", os.path.abspath(listed)] if listed else ["--regex", SMOKE]
    command = ["tempest", "run", "--serial", "--config-file", tmp_path / "tempest.conf", *selection]
    done = subprocess.run(command, env=site.env | {"HOME": str(tmp_path)}, cwd=tmp_path, capture_output=True, text=True)
    print(done.stdout, done.stderr)
    assert done.returncode == 0
    assert int(re.search(r"- Passed: (\d+)", done.stdout)[1]) >= 23
