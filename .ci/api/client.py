"""Uses the package `generated` as a program would. The script `client` generates it, and starts the cluster."""

import hashlib
import importlib
import io
import json
import os
import re
import ssl
import time
import unittest
import uuid
from pathlib import Path
from typing import Any

package, models, types = (importlib.import_module(f"generated{part}") for part in ("", ".models", ".types"))
SETTINGS = {"base_url": os.environ["API"], "verify_ssl": ssl.create_default_context(cafile="ca.pem"), "timeout": 120}
CLIENT = package.AuthenticatedClient(token=os.environ["TOKEN"], **SETTINGS)
OPERATIONS = {
    operation["operationId"].replace("-", "_"): operation | {"method": method, "path": path}
    for path, item in json.loads(Path("openapi.json").read_text())["paths"].items()
    for method, operation in item.items()
}
DISK = os.urandom(64 * 1024)
KINDS = models.ImagesCreateKind
WAIT_S = 120


def module(name: str) -> Any:
    return importlib.import_module(f"generated.api.{OPERATIONS[name]['tags'][0].replace('-', '_')}.{name}")


def call(operation: str, /, *path: object, **options: object) -> Any:
    """Returns the parsed response, after the work has succeeded."""
    response = module(operation).sync_detailed(*path, client=CLIENT, **options)
    assert response.status_code < 300, response.content
    if wait := response.headers.get("Holm-Wait"):
        deadline = time.monotonic() + WAIT_S
        while (status := CLIENT.get_httpx_client().get(wait).json())["state"] == "running":
            assert time.monotonic() < deadline, status
            time.sleep(0.2)
        assert status["state"] == "succeeded", status
    return response.parsed


def file(content: bytes) -> Any:
    return types.File(io.BytesIO(content))


def create_vm(name: str, **settings: object) -> None:
    call("vms_create", body=models.CreateVm(name=name, image="disk", kernel="guest", flavor="tiny", **settings))


def setUpModule() -> None:
    call("images_create", name="guest", kind=KINDS.KERNEL, body=file(Path("guest.elf").read_bytes()))
    call("images_create", name="disk", kind=KINDS.RAW_DISK, body=file(DISK))
    call("flavors_create", body=models.CreateFlavor(name="tiny", vcpus=1, memory_mib=64, disk_gib=1))
    create_vm("web", screen=True)


class GeneratedClient(unittest.TestCase):
    def test_token_is_required(self) -> None:
        self.assertIs(module("vms_list").sync.__annotations__["client"], package.AuthenticatedClient)
        anonymous = package.Client(**SETTINGS)
        self.assertEqual(module("vms_list").sync(client=anonymous).status, 401)
        self.assertEqual(module("health_probe").sync_detailed(client=anonymous).status_code, 200)

    def test_upload_in_parts_arrives_whole(self) -> None:
        upload, content = uuid.uuid4(), os.urandom(8192)
        call("uploads_append", upload, offset=0, body=file(content[:5000]))
        self.assertEqual(call("uploads_append", upload, offset=5000, body=file(content[5000:])).received_bytes, 8192)
        call("images_create", name="parts", kind=KINDS.RAW_DISK, upload=upload)
        self.assertEqual(call("images_data", "parts").payload.read(), content)

    def test_downloads_are_files(self) -> None:
        self.assertEqual(call("images_data", "disk").payload.read(), DISK)
        self.assertEqual(call("vms_screenshot", "web").payload.read(4), b"\x89PNG")
        for download in (call("vms_log", "web"), call("vms_backup", "web"), call("cluster_save")):
            self.assertIsInstance(download, types.File)

    def test_actions_need_no_body(self) -> None:
        create_vm("till")
        for action in ("vms_reboot", "vms_stop", "snapshots_create", "vms_rebuild", "vms_start"):
            call(action, "till")
        self.assertEqual(call("vms_show", "till").status, "ACTIVE")

    def test_every_optional_body_can_be_omitted(self) -> None:
        # Some of these would shut the cluster down, so no request is sent.
        for name, operation in OPERATIONS.items():
            body = operation.get("requestBody", {})
            if "application/json" in body.get("content", {}) and not body.get("required"):
                with self.subTest(name):
                    self.assertNotIn("json", module(name)._get_kwargs(*["x"] * operation["path"].count("{")))

    def test_events_are_listed(self) -> None:
        self.assertIn("web", [event.name for event in call("events_since", follow=False, limit=1000).items])

    def test_every_read_is_parsed(self) -> None:
        call("snapshots_create", "web", body=models.CreateSnapshot(name="first"))
        operation = call("backups_create_backup", body=models.CreateBackup(vms=["web"]))
        # Other parameters name no record, so that the refusal is parsed.
        records = {"vm": "web", "image": "disk", "flavor": "tiny", "node": "node1", "snapshot": "first"}
        records |= {"project": "default", "repository": "nas", "token": "client", "operation": str(operation.id)}
        records |= {"backup": call("backups_list_backups").items[0].id, "sha256": hashlib.sha256(DISK).hexdigest()}
        # The first never ends, and the second searches the LAN.
        for name in OPERATIONS.keys() - {"events_since", "nodes_list_spares"}:
            read = OPERATIONS[name]
            needs_more = any(it.get("required") and it["in"] != "path" for it in read.get("parameters", []))
            if read["method"] == "get" and not needs_more:
                with self.subTest(name):
                    path = [records.get(key, "absent") for key in re.findall(r"{(\w+)}", read["path"])]
                    response = module(name).sync_detailed(*path, client=CLIENT)
                    self.assertNotEqual(response.status_code, 500)
                    self.assertEqual(isinstance(response.parsed, models.Problem), response.status_code >= 400)


if __name__ == "__main__":
    unittest.main()
