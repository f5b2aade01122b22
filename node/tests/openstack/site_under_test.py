"""A development cluster with simulated guests, and its OpenStack users."""

import contextlib
import glob
import itertools
import json
import os
import signal
import subprocess
import time

import openstack
import requests
import yaml

# Neutron allows overlapping subnets, but Holm does not.
subnets = (f"10.{number}.0.0/24" for number in itertools.count(100))
names = (f"user{number}" for number in itertools.count(1))


def until(what, condition, seconds=120):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.2)
    return result


def thread_states(pid):
    states = set()
    for path in glob.glob(f"/proc/{pid}/task/*/stat"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(path) as stat:
            states.add(stat.read().rpartition(") ")[2][0])
    return states


def signal_and_wait(pid, number, final_states):
    os.kill(pid, number)
    until(f"{number.name} takes effect", lambda: thread_states(pid) <= set(final_states))


def run(command, env, fails=False, **options):
    done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=1800, **options)
    assert (done.returncode != 0) == fails, f"{command}\n{done.stdout}\n{done.stderr}"
    return done.stderr if fails else done.stdout


class Site:
    def __init__(self, folder):
        self.folder = folder
        self.env = {key: value for key, value in os.environ.items() if not key.startswith(("HOLM_", "OS_"))}
        self.env |= {key: value for key, value in os.environ.items() if key == "HOLM_CI_RUN"}
        self.env |= {"HOLM_DEV_DIR": str(folder / "dev"), "XDG_CONFIG_HOME": str(folder), "HOLMD_NETWORKS": "false"}
        self.program = os.path.join(os.environ["HOLM_PROGRAMS"], "holm")
        self.disk = folder / "disk.raw"

    def holm(self, *words, fails=False):
        return run([self.program, *words], self.env, fails)

    def record(self, *words):
        return json.loads(self.holm(*words, "-o", "json"))

    def nodes(self):
        return json.loads((self.folder / "dev/dev.json").read_text())["nodes"]

    def start(self):
        self.holm("dev", "up", "--nodes", "3", "--hypervisor", "simulated")
        self.env["HOLM_ENDPOINTS"] = ",".join(node["api"] for node in self.nodes())
        until("all nodes vote", lambda: all(it["role"] != "learner" for it in self.members()))
        self.holm("access", "close")
        del self.env["HOLM_ENDPOINTS"]
        self.holm("openstack", "enable")
        self.disk.write_bytes(os.urandom(64 * 1024))
        self.holm("image", "import", str(self.disk), "--name", "shared", "--property", "holm:shared=true")
        self.holm("flavor", "create", "tiny", "--memory", "64M", "--disk", "1G")
        self.holm("flavor", "create", "small", "--memory", "256M", "--disk", "1G", "--vcpus", "2")

    def stop(self):
        self.holm("dev", "down")

    def members(self):
        return self.record("cluster", "status")["members"]

    def leader(self):
        name = until("there is a leader", lambda: [it["name"] for it in self.members() if it["role"] == "leader"])[0]
        return next(node for node in self.nodes() if node["name"] == name)

    def follower(self):
        leader = self.leader()
        return next(node for node in self.nodes() if node != leader)

    @contextlib.contextmanager
    def killed(self, *nodes):
        for node in nodes:
            signal_and_wait(node["process"]["pid"], signal.SIGKILL, "ZX")
        try:
            yield
        finally:
            self.restart()

    @contextlib.contextmanager
    def frozen(self, node):
        signal_and_wait(node["process"]["pid"], signal.SIGSTOP, "TZX")
        try:
            yield
        finally:
            os.kill(node["process"]["pid"], signal.SIGCONT)

    def restart(self):
        self.holm("dev", "up")

    def user(self, project, role, *options, name=None, node=None):
        """Connects to a follower by default, so that a test can kill the leader."""
        name = name or next(names)
        command = ["openstack", "config", name, "--project", project, "--role", role, *options]
        endpoint = "https://" + (node or self.follower())["api"]
        return User(self, name, project, self.holm("--endpoint", endpoint, *command))


class User:
    def __init__(self, site, name, project, clouds):
        self.name, self.project = name, project
        self.file = site.folder / f"{name}.yaml"
        self.file.write_text(clouds)
        self.cloud = yaml.safe_load(clouds)["clouds"]["holm"]
        self.secret = self.cloud["auth"]["application_credential_secret"]
        self.base = self.cloud["auth"]["auth_url"].removesuffix("/identity/v3")
        self.env = site.env | {"OS_CLIENT_CONFIG_FILE": str(self.file), "OS_CLOUD": "holm", "PYTHONWARNINGS": "ignore"}
        self.sdk = openstack.connect(load_yaml_config=False, load_envvars=False, **self.cloud)

    def cli(self, line, fails=False):
        return run(["openstack", *line.split()], self.env, fails).strip()

    def value(self, line, column):
        return self.cli(f"{line} -f value -c {column}")

    def send(self, method, path, body=None, token=None):
        """A request without the help of a client. An empty token is not sent."""
        token = self.sdk.authorize() if token is None else token
        headers = {"X-Auth-Token": token} if token else {}
        url = self.base + path
        return requests.request(method, url, json=body, headers=headers, verify=self.cloud["cacert"], timeout=90)

    def log_in(self, name=None, password=None, project=None):
        user = {"name": name or self.name, "domain": {"name": "Default"}, "password": password or self.secret}
        scope = {"project": {"name": project or self.project, "domain": {"id": "default"}}}
        auth = {"identity": {"methods": ["password"], "password": {"user": user}}, "scope": scope}
        return self.send("POST", "/identity/v3/auth/tokens", {"auth": auth}, token="")

    def network(self, name):
        network = self.sdk.network.create_network(name=name)
        self.sdk.network.create_subnet(network_id=network.id, name=name, cidr=next(subnets), ip_version=4)
        return network

    def server(self, name, **options):
        image, flavor = self.sdk.image.find_image("shared"), self.sdk.compute.find_flavor("tiny")
        server = self.sdk.compute.create_server(name=name, image_id=image.id, flavor_id=flavor.id, **options)
        return self.wait(server, "ACTIVE")

    def wait(self, server, status):
        def reached():
            now = self.sdk.compute.get_server(server.id)
            assert now.status != "ERROR" or status == "ERROR", now.fault
            return now if now.status == status and now.task_state is None else None

        return until(f"the server is {status}", reached)
