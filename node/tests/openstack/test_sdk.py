"""openstacksdk, on which Ansible and most scripts are built."""

import hashlib
import re
import subprocess
import threading

import pytest
from openstack import exceptions

from site_under_test import subnets, until


def test_server_gets_all_its_parts_while_the_leader_dies(site, admin, tmp_path):
    cloud, cidr = admin.sdk, next(subnets)
    # A disk of 0 means the size of the image.
    flavor = cloud.create_flavor("sdk", ram=64, vcpus=1, disk=0, flavorid="42")
    image = cloud.create_image("sdk", filename=str(site.disk), disk_format="raw", container_format="bare", wait=True)
    key = cloud.create_keypair("sdk")
    with site.killed(site.leader()):
        network = cloud.create_network("sdk")
        subnet = cloud.create_subnet(network.id, cidr=cidr, subnet_name="inside")
        group = cloud.create_security_group("sdk", "SSH")
        cloud.create_security_group_rule(group.id, port_range_min=22, port_range_max=22, protocol="tcp")
    options = dict(network="sdk", key_name="sdk", security_groups=["sdk"], meta={"role": "web"}, userdata="#!/bin/sh\n")
    server = cloud.create_server("web", image="sdk", flavor="42", wait=True, auto_ip=False, **options)

    assert (flavor.id, server.status, server.key_name, server.metadata) == ("42", "ACTIVE", "sdk", {"role": "web"})
    assert server.private_v4 == cidr.replace(".0/24", ".2")
    vm = site.record("vm", "show", "web", "--project", admin.project)
    assert (vm["ports"][0]["security_groups"], vm["metadata"]["role"], vm["flavor"]["disk_gib"]) == (["sdk"], "web", 1)
    assert cloud.image.download_image(image.id).content == site.disk.read_bytes()
    assert cloud.get_image(image.id).checksum == hashlib.md5(site.disk.read_bytes()).hexdigest()
    (tmp_path / "key").touch(0o600)
    (tmp_path / "key").write_text(key.private_key)
    derived = subprocess.check_output(["ssh-keygen", "-y", "-f", tmp_path / "key"], text=True)
    assert derived.split() == key.public_key.split()
    with pytest.raises(exceptions.ConflictException):
        cloud.network.delete_subnet(subnet)

    assert cloud.delete_server("web", wait=True)
    assert cloud.delete_subnet("inside") and cloud.get_network("sdk").subnet_ids == []
    for delete in (cloud.delete_network, cloud.delete_security_group, cloud.delete_keypair, cloud.delete_image):
        assert delete("sdk")
    assert cloud.delete_flavor("sdk")


def test_write_waits_for_a_quorum_and_takes_effect_once(site, operator):
    token, own, responses = operator.sdk.authorize(), operator.base.removeprefix("https://"), []
    body = {"network": {"name": "patient"}}
    writer = threading.Thread(
        target=lambda: responses.append(operator.send("POST", "/network/v2.0/networks", body, token))
    )
    with site.killed(*(node for node in site.nodes() if node["api"] != own)):
        writer.start()
        # The REST API gives up after ten seconds.
        writer.join(12)
        assert responses == []
    writer.join()
    assert responses[0].status_code == 201, responses[0].text
    assert [network.name for network in operator.sdk.network.networks(name="patient")] == ["patient"]


def test_resize_and_migration_can_be_confirmed_or_reverted(admin):
    compute, server = admin.sdk.compute, admin.server("web")
    small = compute.find_flavor("small")
    for finish, flavor in [(compute.revert_server_resize, "tiny"), (compute.confirm_server_resize, "small")]:
        compute.resize_server(server, small)
        admin.wait(server, "VERIFY_RESIZE")
        with pytest.raises(exceptions.ConflictException, match="awaits confirmation"):
            compute.stop_server(server)
        finish(server)
        assert admin.wait(server, "ACTIVE").flavor.original_name == flavor
    with pytest.raises(exceptions.ConflictException, match="no resize or migration"):
        compute.confirm_server_resize(server)

    compute.pause_server(server)
    admin.wait(server, "PAUSED")
    with pytest.raises(exceptions.ConflictException, match="is paused"):
        compute.resize_server(server, compute.find_flavor("tiny"))
    compute.unpause_server(server)
    admin.wait(server, "ACTIVE")

    home = server.compute_host
    compute.migrate_server(server)
    assert admin.wait(server, "VERIFY_RESIZE").compute_host != home
    compute.revert_server_resize(server)
    assert admin.wait(server, "ACTIVE").compute_host == home


def test_volumes_and_interfaces_are_attached_and_detached(operator):
    cloud, server, second = operator.sdk, operator.server("web"), operator.network("second")
    volume = cloud.block_storage.create_volume(name="data", size=1)
    cloud.compute.create_volume_attachment(server, volume=volume.id)
    assert cloud.block_storage.get_volume(volume.id).status == "in-use"
    cloud.compute.delete_volume_attachment(server, volume)
    cloud.block_storage.delete_volume(volume)
    assert list(cloud.block_storage.volumes()) == []

    interface = cloud.compute.create_server_interface(server, net_id=second.id)
    assert cloud.network.get_port(interface.port_id).device_id == server.id
    cloud.compute.delete_server_interface(interface.port_id, server=server.id)
    assert list(cloud.compute.get_server(server.id).addresses) == ["default"]


def test_server_without_groups_is_never_left_open(site, operator):
    compute, server = operator.sdk.compute, operator.server("web")

    def enforced():
        return site.record("vm", "show", "web", "--project", operator.project)["ports"][0]["security_groups"]

    assert enforced() == ["default"]
    compute.remove_security_group_from_server(server, "default")
    assert (compute.get_server(server.id).security_groups, enforced()) == (None, ["openstack-deny-all"])
    compute.add_security_group_to_server(server, "default")
    assert enforced() == ["default"]


def test_half_of_a_rule_for_both_ip_versions_can_be_deleted(site, operator):
    site.holm("security-group", "create", "both", "--project", operator.project)
    network = operator.sdk.network
    ipv4, ipv6 = network.find_security_group("both").security_group_rules
    assert (ipv4["ethertype"], ipv6["ethertype"]) == ("IPv4", "IPv6")
    network.delete_security_group_rule(ipv6["id"])
    rules = site.record("security-group", "show", "both", "--project", operator.project)["rules"]
    assert [(rule["direction"], rule["family"]) for rule in rules] == [("egress", "ipv4")]


def test_deleting_a_group_deletes_the_rules_that_name_it(operator):
    network = operator.sdk.network
    web, db = (network.create_security_group(name=name) for name in ("web", "db"))
    network.create_security_group_rule(security_group_id=db.id, direction="ingress", remote_group_id=web.id)
    network.create_security_group_rule(security_group_id=db.id, direction="ingress", remote_ip_prefix="10.2.3.4/24")
    network.delete_security_group(web)
    rules = network.security_group_rules(security_group_id=db.id, direction="ingress")
    assert [rule.remote_ip_prefix for rule in rules] == ["10.2.3.4/24"]


def test_holm_shows_and_deletes_a_network_without_a_subnet(site, operator):
    operator.sdk.network.create_network(name="bare")
    project = ("--project", operator.project)
    assert site.holm("network", "list", "--empty", "-o", "name", *project) == "bare\n"
    assert "openstack subnet create" in site.holm("network", "show", "bare", *project)
    site.holm("network", "delete", "bare", *project)
    assert operator.sdk.network.find_network("bare") is None


def test_subnet_is_not_deleted_with_settings_that_its_successor_would_lack(site, operator):
    operator.network("tills")
    subnet = operator.sdk.network.find_subnet("tills")
    site.holm("network", "set", "tills", "--domain", "shop.example", "--project", operator.project)
    with pytest.raises(exceptions.ConflictException, match="would lose"):
        operator.sdk.network.delete_subnet(subnet)


def test_volume_quota_is_the_quota_of_disks(site, admin):
    admin.cli(f"quota set --cores 50 --gigabytes 1 {admin.project}")
    with pytest.raises(exceptions.ForbiddenException, match="Quota exceeded"):
        admin.sdk.block_storage.create_volume(name="data", size=2)


def test_filters_for_absent_fields_match_nothing(operator):
    for path in ("images?size_max=1", "images?role=none-has-it"):
        assert operator.send("GET", f"/image/v2/{path}").json()["images"] == []
    assert list(operator.sdk.network.networks(any_tags="ci")) == []


def test_failed_jobs_are_not_reported_as_success(site, operator):
    compute, server = operator.sdk.compute, operator.server("web")
    host = site.record("vm", "show", "web", "--project", operator.project)["node"]
    node = next(node for node in site.nodes() if node["name"] == host)
    other = next(it for it in site.nodes() if it != node)
    client = site.user(operator.project, "operator", node=other)
    action = f"/compute/v2.1/servers/{server.id}/action"
    where = ("--endpoint", "https://" + other["api"], "--project", operator.project)

    def cancel():
        running = [it for it in site.record("operation", "list", *where) if it["state"] == "running"]
        site.holm("operation", "cancel", running[0]["id"], "--force", *where)

    with site.frozen(node):
        until("the node is down", lambda: not site.record("node", "show", host, *where)["up"])
        image = client.send("POST", action, {"createImage": {"name": "copy"}}).headers["location"]
        path = image.removeprefix(client.base)
        assert client.send("DELETE", path).status_code == 409
        cancel()
        assert "could not be made" in client.send("GET", path).text
        assert client.send("POST", action, {"rebuild": {"imageRef": server.image.id}}).status_code == 202
        cancel()
    assert "rebuild did not complete" in operator.wait(server, "ERROR").fault["message"]
    compute.reboot_server(server, "HARD")
    operator.wait(server, "ACTIVE")


def test_lists_are_paged_and_filtered(operator):
    compute = operator.sdk.compute
    for name in ("a1", "a2", "b3"):
        operator.server(name, tags=[name[0]])
    assert [server.name for server in compute.servers(limit=2)] == ["b3", "a2", "a1"]
    assert [server.name for server in compute.servers(name="^a", limit=1)] == ["a2", "a1"]
    assert [server.name for server in compute.servers(tags="b")] == ["b3"]
    assert [flavor.name for flavor in compute.flavors(limit=1, min_ram=256)] == ["small"]
    with pytest.raises(exceptions.BadRequestException, match="marker"):
        list(compute.servers(marker="11111111-1111-1111-1111-111111111111"))


def test_image_is_queued_then_filled_through_another_node_and_keeps_its_rules(site, operator):
    attributes = {"name": "late", "disk_format": "raw", "container_format": "bare", "min_ram": 128, "protected": True}
    queued = operator.send("POST", "/image/v2/images", attributes).json()
    assert queued["status"] == "queued"
    site.holm("image", "import", str(site.disk), "--name", "late", "--project", operator.project)
    cloud = operator.sdk
    assert cloud.image.get_image(queued["id"]).status == "active"
    with pytest.raises(exceptions.BadRequestException, match="needs at least 128 MiB"):
        cloud.compute.create_server(name="x", image_id=queued["id"], flavor_id=cloud.compute.find_flavor("tiny").id)
    with pytest.raises(exceptions.ForbiddenException, match="protected"):
        cloud.image.delete_image(queued["id"])
    cloud.image.update_image(queued["id"], name="early", is_protected=False, role="test")
    assert site.record("image", "show", "early", "--project", operator.project)["properties"]["role"] == "test"
    cloud.image.delete_image(queued["id"])


def test_server_that_fits_nowhere_shows_the_reason(admin):
    compute = admin.sdk.compute
    flavor = compute.create_flavor(name="huge", ram=8 * 1024 * 1024, vcpus=1, disk=1)
    server = compute.create_server(name="huge", image_id=admin.sdk.image.find_image("shared").id, flavor_id=flavor.id)
    assert "MEMORY_MB" in admin.wait(server, "ERROR").fault["message"]
    compute.delete_server(server)
    until("the server is gone", lambda: compute.find_server("huge") is None)
    compute.delete_flavor(flavor)


def test_admin_password_is_stored_only_as_a_hash(site, admin):
    password = "swordfish, übrigens"
    server = admin.server("secret", admin_password=password)
    files = [path for path in site.folder.glob("**/wal/*") if path.is_file()]
    stored = b"".join(path.read_bytes() for path in files)
    assert b"swordfish" not in stored
    found = re.search(rb"\$6\$(rounds=\d+\$[./\w]{16})\$[./\w]{86}", stored)
    expected = subprocess.check_output(["openssl", "passwd", "-6", "-salt", found[1], password])
    assert found[0] == expected.strip()
    admin.sdk.compute.delete_server(server)
    until("the server is gone", lambda: admin.sdk.compute.find_server("secret") is None)


def test_whatever_cannot_be_mapped_is_refused_and_changes_nothing(site, admin):
    server, network = admin.server("web"), admin.sdk.network.create_network(name="empty")
    group = admin.sdk.network.find_security_group("default")
    action, servers = f"/compute/v2.1/servers/{server.id}/action", "/compute/v2.1/servers"
    new = {"name": "new", "imageRef": server.image.id, "flavorRef": "tiny"}
    flavor = {"name": "new", "ram": 64, "vcpus": 1, "disk": 1}
    subnet = {"network_id": network.id, "cidr": "10.77.0.0/24", "ip_version": 4}
    rule = {"security_group_id": group.id, "direction": "ingress", "protocol": "icmp", "port_range_min": 8}
    port_zero = {"protocol": "tcp", "port_range_min": 0, "port_range_max": 0}
    credentials = f"/identity/v3/users/{admin.name}/application_credentials"
    boot = {"boot_index": 0, "source_type": "image", "destination_type": "volume", "uuid": server.image.id}

    def records():
        paths = [servers, "/compute/v2.1/flavors", "/image/v2/images", "/volume/v3/volumes"]
        paths += [f"/network/v2.0/{name}" for name in ("networks", "subnets", "security-groups")]
        return [admin.send("GET", path).json() for path in paths]

    before = records()
    for path, body, sentence in [
        (action, {"suspend": None}, "cannot suspend"),
        (action, {"fly": None}, "does not offer the server action `fly`"),
        (action, {"os-stop": {"gently": True}}, "gently: is not supported"),
        (servers, {"server": new | {"block_device_mapping_v2": [boot]}}, "not from a volume"),
        (servers, {"server": new | {"networks": [{"port": "x"}]}}, "only as an interface"),
        (servers, {"server": new | {"networks": [{"uuid": network.id}]}}, "has no subnet yet"),
        (servers, {"server": new | {"adminPass": "x", "user_data": "IyEvYmluL3NoCg=="}}, "cannot be combined"),
        (servers, {"server": new | {"metadata": {"openstack:user_id": "x"}}}, "reserved"),
        (servers, {"server": new, "os:scheduler_hints": {"query": "x"}}, "query: is not supported"),
        (action, {"rebuild": {"imageRef": server.image.id, "name": "new", "metadata": {"a=": ""}}}, "not a valid key"),
        ("/network/v2.0/security-group-rules", {"security_group_rule": rule | port_zero}, "between 1 and"),
        (credentials, {"application_credential": {"name": "weak", "secret": "a"}}, "at least 12 characters"),
        ("/compute/v2.1/flavors", {"flavor": flavor | {"swap": 64}}, "only a root disk"),
        ("/compute/v2.1/flavors", {"flavor": flavor | {"os-flavor-access:is_public": False}}, "every project"),
        ("/compute/v2.1/flavors", {"flavor": flavor | {"ram": 1}}, "ram: must be between"),
        ("/image/v2/images", {"name": "new", "disk_format": "ari"}, "disk_format: must be one of"),
        ("/network/v2.0/routers", {"router": {}}, "no routers"),
        ("/network/v2.0/floatingips", {"floatingip": {}}, "no floating IPs"),
        ("/network/v2.0/networks", {"network": {"name": "new", "mtu": 9000}}, "derives the MTU"),
        ("/network/v2.0/subnets", {"subnet": subnet | {"gateway_ip": "10.77.0.254"}}, "10.77.0.1"),
        ("/network/v2.0/subnets", {"subnet": subnet | {"cidr": "10.86.1.0/24"}}, "overlaps"),
        ("/network/v2.0/security-group-rules", {"security_group_rule": rule}, "does not filter by its types"),
        ("/volume/v3/volumes", {"volume": {"size": 1, "snapshot_id": "x"}}, "snapshot_id: is not supported"),
    ]:
        response = admin.send("POST", path, body)
        assert (response.status_code, sentence in response.text) == (400, True), f"{body}: {response.text}"
    assert records() == before


def test_image_of_a_server_in_the_project_default_is_private(site):
    operator = site.user("default", "operator")
    server = operator.server("publisher")
    action = f"/compute/v2.1/servers/{server.id}/action"
    public = {"name": "published", "metadata": {"visibility": "public"}}
    assert operator.send("POST", action, {"createImage": public}).status_code == 403
    assert operator.send("POST", action, {"createImage": {"name": "published"}}).status_code == 202
    until("the image is stored", lambda: "published" in [it["name"] for it in site.record("image", "list")])
    assert not site.record("image", "show", "published")["shared"]
