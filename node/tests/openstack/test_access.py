"""Projects, roles, tokens and the audit log apply as they do in the REST API."""

import json
import subprocess

import openstack
import pytest
import requests
from keystoneauth1.exceptions import Unauthorized

from site_under_test import until

SERVERS = "/compute/v2.1/servers"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIFQ9ZL2Bz3bFYrWmA0xPgd1gU8nYp7Vq0mE4kTjRc2Ha"


def fill(user):
    """Creates one record of each kind. Returns each collection with the id of its record."""
    cloud, network = user.sdk, user.network("secret")
    server = user.server("secret", networks=[{"uuid": network.id}])
    group = cloud.network.create_security_group(name="secret")
    return {
        SERVERS: server.id,
        "/compute/v2.1/os-keypairs": cloud.compute.create_keypair(name="secret", public_key=KEY).id,
        "/compute/v2.1/os-server-groups": cloud.compute.create_server_group(name="secret", policies=["affinity"]).id,
        "/compute/v2.1/os-security-groups": group.id,
        "/image/v2/images": user.send("POST", "/image/v2/images", {"name": "secret"}).json()["id"],
        "/network/v2.0/networks": network.id,
        "/network/v2.0/subnets": cloud.network.find_subnet("secret").id,
        "/network/v2.0/ports": next(cloud.network.ports(device_id=server.id)).id,
        "/network/v2.0/security-groups": group.id,
        "/network/v2.0/security-group-rules": group.security_group_rules[0]["id"],
        "/volume/v3/volumes": cloud.block_storage.create_volume(name="secret", size=1).id,
        "/identity/v3/projects": cloud.current_project_id,
    }


def test_two_projects_see_nothing_of_each_other(site, operator):
    records = fill(operator)
    site.holm("project", "create", "stranger")
    stranger, project = site.user("stranger", "operator"), operator.sdk.current_project_id
    for path, id in records.items():
        assert id in operator.send("GET", path).text, path
        for query in ("", f"?project_id={project}&tenant_id={project}&owner={project}", f"?id={id}", "?all_tenants=1"):
            assert id not in stranger.send("GET", path + query).text, path + query
        assert stranger.send("GET", f"{path}/{id}").status_code == 404, path
        assert stranger.send("DELETE", f"{path}/{id}").status_code in (400, 403, 404), path
        assert operator.send("GET", f"{path}/{id}").status_code == 200, path
    server = f"{SERVERS}/{records[SERVERS]}"
    for part in ("metadata", "ips", "os-interface", "os-instance-actions", "os-security-groups", "tags"):
        assert stranger.send("GET", f"{server}/{part}").status_code == 404, part
    assert stranger.send("POST", f"{server}/action", {"os-getConsoleOutput": {}}).status_code == 404
    assert stranger.send("GET", f"/compute/v2.1/os-quota-sets/{project}").status_code == 404
    assert stranger.send("GET", "/compute/v2.1/os-hypervisors").status_code == 403
    assert "OS-EXT-SRV-ATTR:host" not in operator.send("GET", server).text
    assert stranger.log_in(project=operator.project).status_code == 401
    assert stranger.send("POST", "/image/v2/images", {"name": "x", "visibility": "public"}).status_code == 403
    assert stranger.send("DELETE", f"/image/v2/images/{stranger.sdk.image.find_image('shared').id}").status_code == 403


def test_token_that_is_limited_to_cells_reaches_nothing_on_the_top(site, operator):
    login = site.holm(*"access token create nora --role administrator --cells region=north -o json".split())
    token = operator.log_in(name="nora", password=json.loads(login)["token"]).headers["X-Subject-Token"]
    for path in (SERVERS, "/image/v2/images", "/network/v2.0/networks", "/volume/v3/volumes", "/identity/v3/projects"):
        for method in ("GET", "POST"):
            refused = operator.send(method, path, token=token)
            assert refused.status_code == 403 and "limited to some cells" in refused.text, f"{method} {path}"


def test_reader_cannot_write(site, operator):
    records, reader = fill(operator), site.user(operator.project, "reader")
    for path, id in records.items():
        assert reader.send("GET", f"{path}/{id}").status_code == 200, path
        # Ports can be changed, but neither created nor deleted.
        writes = [("PUT", f"{path}/{id}")] if path.endswith("ports") else [("POST", path), ("DELETE", f"{path}/{id}")]
        for method, target in writes:
            assert reader.send(method, target, {}).status_code == 403, f"{method} {target}"
    assert reader.send("POST", f"{SERVERS}/{records[SERVERS]}/action", {"os-stop": None}).status_code == 403
    assert operator.send("POST", "/compute/v2.1/flavors", {}).status_code == 403


def test_support_has_only_the_power_actions(site, operator):
    server = operator.server("till", networks=[{"uuid": operator.network("shop").id}])
    desk, path = site.user(operator.project, "support"), f"{SERVERS}/{server.id}"
    assert {role["name"] for role in desk.log_in().json()["token"]["roles"]} == {"support", "reader"}
    for action in ("rebuild", "createImage", "resize", "revertResize", "removeSecurityGroup"):
        assert desk.send("POST", f"{path}/action", {action: {}}).status_code == 403, action
    assert desk.send("DELETE", path).status_code == 403
    assert desk.send("POST", f"{path}/action", {"os-getConsoleOutput": {}}).status_code == 200
    assert desk.send("POST", f"{path}/action", {"reboot": {"type": "HARD"}}).status_code == 202


def test_wrong_expired_and_revoked_tokens_get_401(site, operator):
    token = operator.log_in().headers["X-Subject-Token"]
    assert operator.send("GET", SERVERS, token=token).status_code == 200
    for wrong in ("", "wrong", token[:-2], token[::-1], operator.secret):
        assert operator.send("GET", SERVERS, token=wrong).status_code == 401
    assert operator.log_in(password="holm_wrong").status_code == 401
    assert operator.log_in(name="somebody").status_code == 401

    headers = {"X-Auth-Token": token, "X-Subject-Token": token}
    revoked = requests.delete(
        f"{operator.base}/identity/v3/auth/tokens", headers=headers, verify=operator.cloud["cacert"]
    )
    assert (revoked.status_code, operator.send("GET", SERVERS, token=token).status_code) == (204, 401)

    brief = site.user(operator.project, "reader", "--ttl", "5s")
    token = brief.log_in().headers["X-Subject-Token"]
    until("the token expires", lambda: brief.send("GET", SERVERS, token=token).status_code == 401)
    assert "has expired" in brief.log_in().text

    token = operator.log_in().headers["X-Subject-Token"]
    site.holm("access", "token", "delete", operator.name)
    until("the node knows of the deletion", lambda: operator.send("GET", SERVERS, token=token).status_code == 401)


def test_credential_has_at_most_the_rights_and_the_life_of_its_owner(site, operator):
    identity = operator.sdk.identity

    def connect(credential, secret=None):
        auth = {
            "application_credential_id": credential.id,
            "application_credential_secret": secret or credential.secret,
        }
        cloud = operator.cloud | {"auth": operator.cloud["auth"] | auth}
        return openstack.connect(load_yaml_config=False, load_envvars=False, **cloud)

    with pytest.raises(openstack.exceptions.ForbiddenException):
        identity.create_application_credential(operator.name, "more", roles=[{"name": "admin"}])
    credential = identity.create_application_credential(operator.name, "ci", secret="chosen by the user")
    program = connect(credential)
    assert (program.current_user_id, program.current_project_id) == (operator.name, operator.sdk.current_project_id)
    with pytest.raises(openstack.exceptions.ForbiddenException):
        program.identity.create_application_credential(operator.name, "another")
    with pytest.raises(Unauthorized):
        connect(credential, "guessed").session.get_token()

    def owners():
        return [token.get("owner") for token in site.record("access", "token", "list")]

    assert operator.name in owners()
    site.holm("access", "token", "delete", operator.name)
    assert operator.name not in owners()


def test_quota_and_audit_log_apply(site, operator):
    server = operator.server("first")
    site.holm("quota", "set", "VMS=1", "--project", operator.project)
    with pytest.raises(openstack.exceptions.ForbiddenException, match="Quota exceeded for instances"):
        operator.server("second")
    operator.sdk.compute.stop_server(server)

    def recorded():
        log = site.holm("access", "audit", "--actor", operator.name, "-o", "json")
        return log if f"{server.id}/action#os-stop" in log else None

    log = until("the stop is in the audit log", recorded)
    assert "/identity/v3/auth/tokens" in log and operator.secret not in log


def test_api_is_off_until_it_is_enabled_and_disabling_ends_sessions(site, operator):
    token = operator.sdk.authorize()
    site.holm("openstack", "disable")
    try:
        until("the node knows", lambda: operator.send("GET", "/identity/v3", token="").status_code == 404)
        assert "holm openstack enable" in operator.log_in().text
        assert operator.send("GET", SERVERS, token=token).status_code == 404
        assert "holm openstack enable" in site.holm("openstack", "config", fails=True)
    finally:
        site.holm("openstack", "enable")
    assert operator.send("GET", SERVERS, token=token).status_code == 401
    assert operator.log_in().status_code == 201


def test_config_replaces_no_other_certificate(site, tmp_path):
    file = tmp_path / "ca.pem"
    file.write_text("the certificate of another cluster")

    def config(name):
        command = [site.program, "openstack", "config", name, "--ca-file", file]
        return subprocess.run(command, env=site.env, capture_output=True, text=True, check=False)

    refused = config("replacing")
    assert refused.returncode == 1 and "has other content" in refused.stderr
    assert file.read_text() == "the certificate of another cluster"
    file.unlink()
    assert [config(name).returncode for name in ["replacing", "repeating"]] == [0, 0]
