"""The `openstack` command."""

import pytest

from site_under_test import subnets, until


def test_command_creates_a_server_and_prints_refusals(site, operator):
    with site.killed(site.leader()):
        operator.cli("network create shop")
    operator.cli(f"subnet create shop --network shop --subnet-range {next(subnets)}")
    operator.cli("server create till --flavor tiny --image shared --network shop --property role=till --wait")
    assert operator.cli("server list -f value -c Name -c Status -c Image -c Flavor") == "till ACTIVE shared tiny"
    assert "Holm does not shelve servers" in operator.cli("server shelve till", fails=True)
    operator.cli("server delete till --wait")


@pytest.mark.long
def test_life_of_a_server(site, admin, tmp_path):
    cli = admin.cli

    def show(column):
        return admin.value("server show app", column)

    cli("flavor create app --ram 64 --disk 0 --vcpus 1")
    cli(f"image create app --file {site.disk} --property hw_architecture=x86_64 --tag base")
    cli(f"image save app --file {tmp_path / 'copy'}")
    assert (tmp_path / "copy").read_bytes() == site.disk.read_bytes()
    cli("image set app --property role=test --min-ram 32")
    assert admin.value("image list --tag base", "Name") == "app"
    cli(f"keypair create app --private-key {tmp_path / 'key'}")
    group = admin.value("server group create app --policy soft-anti-affinity", "id")
    cli("network create app --description Tills")
    cli(f"subnet create app --network app --subnet-range {next(subnets)} --dns-nameserver 192.0.2.53")
    cli("subnet create app6 --network app --ip-version 6 --subnet-range fd00:34::/64 --ipv6-address-mode slaac")
    cli("security group create app")
    cli("security group rule create app --protocol tcp --dst-port 8000:8100 --remote-group default")
    assert "8000:8100" in cli("security group rule list app")

    options = f"--network app --key-name app --security-group app --hint group={group} --tag shop --description Till"
    with site.killed(site.leader()):
        cli(f"server create app --flavor app --image app {options}")
    until("the server runs", lambda: show("status") == "ACTIVE")
    assert "fd00:34::" in show("addresses")
    cli("console log show app --lines 3")
    cli("server set app --property tier=1 --property role=web --tag red")
    cli("server unset app --property role")
    assert (show("properties"), show("tags")) == ("{'tier': '1'}", "['red', 'shop']")
    for verb, status in [("stop", "SHUTOFF"), ("start", "ACTIVE"), ("pause", "PAUSED"), ("unpause", "ACTIVE")]:
        cli(f"server {verb} app")
        until(f"the server is {status}", lambda status=status: show("status") == status)
    cli("server reboot app --hard --wait")
    cli("server resize app --flavor small --wait")
    assert show("status") == "VERIFY_RESIZE"
    cli("server resize confirm app")
    cli("server migrate app --wait")
    cli("server migration confirm app")
    first = show("OS-EXT-SRV-ATTR:host")
    cli("server migrate app --live-migration --wait")
    assert show("OS-EXT-SRV-ATTR:host") != first
    assert admin.value("server migration list --server app", "Status").split() == ["completed"] * 2
    cli("server image create app --name golden --wait")
    cli("server rebuild app --image golden --wait")
    assert show("image").startswith("golden")
    cli("volume create data --size 1")
    cli("server add volume app data")
    assert admin.value("volume show data", "status") == "in-use"
    cli("server remove volume app data")
    cli("volume set data --size 2")
    cli("volume delete data")
    assert {"create", "stop", "resize", "live-migration"} <= set(admin.value("server event list app", "Action").split())

    cli("server delete app --wait")
    for record in ["subnet", "network", "security group", "server group", "keypair", "flavor", "image"]:
        cli(f"{record} delete {'app6 ' * (record == 'subnet')}app")


@pytest.mark.long
def test_administration(site, admin):
    cli = admin.cli
    cli("compute service set n3 nova-compute --disable --disable-reason fan")
    assert site.record("node", "show", "n3")["disabled_reason"] == "fan"
    cli("compute service set n3 nova-compute --enable")
    assert admin.value("hypervisor show n1", "hypervisor_type") == "simulated"
    cli("aggregate create rack --zone east --property ssd=true")
    cli("aggregate add host rack n2")
    assert "east" in cli("availability zone list")
    cli("aggregate remove host rack n2")
    cli("aggregate delete rack")
    cli("flavor create fast --ram 64 --property trait:CUSTOM_SSD=required")
    assert site.record("flavor", "show", "fast")["extra_specs"] == {"trait:CUSTOM_SSD": "required"}
    cli("flavor unset fast --property trait:CUSTOM_SSD")
    cli("flavor delete fast")
    cli(f"quota set --instances 0 {admin.project}")
    assert "instances 0" in cli("quota show -f value")
    assert "max_total_instances 0" in cli("limits show --absolute -f value")
    assert "Quota exceeded for instances" in cli("server create x --flavor tiny --image shared", fails=True)
    cli("project create lab --description Tests")
    cli("project delete lab")
    cli("application credential create deploy --role reader")
    assert admin.value("application credential list", "Name") == "deploy"
    cli("application credential delete deploy")
