"""docs/containers.md with podman, on an image that the Containerfile builds from a minimal Debian.

No image registry is needed. The images stay in build-containerRELEASE/, apart from podman's own. The containers run
in a sandbox, and end with it. RAFTD_TEST_DEBIAN names another release of Debian than 13."""
import os
import pathlib
import re
import shlex
import shutil

import images
import pytest
from harness import ROOT, wait_until
from sandbox import new_sandbox

RELEASE = os.environ.get("RAFTD_TEST_DEBIAN", "13")
DIR = ROOT / f"build-container{RELEASE}"
BASE = "localhost/raftd-base"
SETTINGS = {"CONTAINERS_STORAGE_CONF": f"""[storage]
driver = "overlay"
graphroot = "{DIR}/storage"
runroot = "/run/raftd-test/storage"
""", "CONTAINERS_CONF": """[containers]
cgroups = "no-conmon"
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
tmp_dir = "/run/raftd-test/tmp"
[network]
network_backend = "netavark"
network_config_dir = "/run/raftd-test/networks"
"""}
# The containers stay below the control group of the test, and so within its limits.
RUN = "podman run --cgroup-parent=."
COMPOSE = f"podman-compose --podman-run-args=--cgroup-parent=. -f {shlex.quote(str(ROOT / 'compose.yaml'))} -p test"

pytestmark = [pytest.mark.skipif(os.geteuid() != 0, reason="only root can make the namespaces of these tests"),
              pytest.mark.time_limit(1800)]


class Shell:
    """Runs command lines in the sandbox, in DIR."""

    def __init__(self, box):
        self.box = box

    def attempt(self, line, is_online=False):
        done = self.box.attempt("env", "-C", DIR, *(f"{name}={DIR}/{name}" for name in SETTINGS), "bash", "-o",
                                "pipefail", "-c", f"exec 2>&1; {line}", is_online=is_online)
        return done.returncode, done.stdout.decode(errors="replace").strip()

    def __call__(self, line, status=0, is_online=False):
        code, said = self.attempt(line, is_online)
        assert code == status, f"{line}: {said[-3000:]}"
        return said

    def eventually(self, line):
        wait_until(lambda: self.attempt(line)[0] == 0, 60, line, poll_s=0.2)


def build_image(sh):
    """It uses the compiler of scripts/find-gcc."""
    scripts = shlex.quote(str(ROOT / "scripts"))
    gcc = pathlib.Path(sh(f"{scripts}/find-gcc --portable", is_online=True).splitlines()[-1]).parent
    sh(f"podman image exists {BASE} || {{ {scripts}/make-debian {RELEASE} base.tar && podman import base.tar {BASE} && "
       "rm base.tar; }", is_online=True)
    sh(shlex.join(["buildah", "build", "--layers", "--format=docker", "--isolation=chroot", f"--build-arg=BASE={BASE}",
                   f"--build-arg=BUILDER={BASE}", f"--volume={gcc}:{gcc}:ro", f"--volume={gcc}/cc:/usr/local/bin/cc:ro",
                   "-t", "raftd", str(ROOT)]), is_online=True)


@pytest.fixture(scope="module")
def with_image():
    DIR.mkdir(exist_ok=True)
    for name, text in SETTINGS.items():
        (DIR / name).write_text(text)
    resolver = pathlib.Path("/etc/resolv.conf").read_text()  # it may be a link into /run
    with new_sandbox() as box:
        box.run("sh", "-ec", 'mount -t tmpfs tmpfs /dev/shm; mkdir /run/raftd-test; [ -e /etc/resolv.conf ] || '
                'install -D /dev/stdin "$(realpath -m /etc/resolv.conf)"', given=resolver)
        build_image(Shell(box))
        yield Shell(box)


@pytest.fixture
def sh(with_image, request):
    forget = "podman rm --all --force --time 0 && podman pod rm --all --force && podman volume rm --all --force"
    with_image(forget)
    yield with_image
    if getattr(request.node, "failed_before", False):
        print(with_image.attempt("podman ps --all --quiet | xargs -rn1 podman logs --names --tail 50")[1])
    with_image(forget)


def node(number):
    return f"podman exec -i test_raftd{number}_1"


@pytest.fixture
def composed(sh):
    sh(f"{COMPOSE} up -d")
    # netavark 1.4 lets the bridge take the MAC address of one container's port. When that container stops, the others
    # lose their name server for seconds. An address that was set stays.
    bridge = sh("podman network inspect -f '{{.NetworkInterface}}' test_default")
    sh(f"ip link set {bridge} address {sh(f'ip -brief link show {bridge}').split()[2]}")
    sh.eventually(f"{node(1)} raftctl health")
    sh(f"{node(2)} raftctl put k kept")


def test_wrong_starts(sh):
    assert "RAFTD_NODE_ID is not set" in sh(f"{RUN} --rm raftd", 78)
    sh("mkdir /run/raftd-test/mounted")
    assert "make uid 7400" in sh(f"{RUN} --rm -e RAFTD_NODE_ID=1 -v /run/raftd-test/mounted:/var/lib/raftd raftd", 78)


def test_one_node(sh):
    sh(f"{RUN} -d --name one --read-only --cap-drop ALL -v one:/var/lib/raftd -e RAFTD_NODE_ID=1 "
       "-e RAFTD_NODE_ADVERTISE=localhost:7400 -e RAFTD_CLUSTER_MEMBER=1@localhost:7400 raftd")
    sh.eventually("podman exec one raftctl put k v")
    assert re.search("Name:\traftd.*Uid:\t7400", sh("podman exec one cat /proc/1/status"), re.S)
    sh("podman healthcheck run one")
    assert "nothing" in sh("podman exec one raftctl reload")
    sh("podman kill one && podman wait one && podman start one")
    sh.eventually("podman exec one raftctl get k")


def test_another_user(sh):
    sh("install -d -o 1234 /run/raftd-test/own")
    sh(f"{RUN} -d --name other --user 1234 -v /run/raftd-test/own:/var/lib/raftd -e RAFTD_NODE_ID=1 raftd")
    sh.eventually("podman healthcheck run other")  # it is in no cluster yet


def test_published_ports(sh, composed):
    sh("curl -fsS --noproxy '*' 127.0.0.1:7483/readyz")
    assert "kept" in sh("curl -fsS --noproxy '*' 127.0.0.1:23791/v1/keys/k")


@pytest.fixture
def locked_app(sh):
    """The application's image has only busybox."""
    shutil.copy(images.release_files()["archive"], DIR / "archive.tar.gz")
    sh("rm -rf archive app && mkdir -p archive app/bin && tar -C archive -xf archive.tar.gz --strip-components=1")
    sh('cp "$(command -v busybox)" app/bin/sleep && tar -C app -c . | podman import - localhost/app')
    sh("buildah build --isolation chroot --build-arg APP=localhost/app -t locked-app "
       "-f archive/share/doc/raftd/examples/lock-app.Containerfile archive")


def test_containers_under_a_lock(sh, locked_app, composed):
    def runs_app(number):
        return f"podman top app{number} args | grep '^/bin/sleep'"

    def runs_only(number):
        sh.eventually(runs_app(number))
        sh(runs_app(3 - number), 1)

    for n in (1, 2):
        sh(f"{RUN} -d --name app{n} --network none --user 1234 --group-add 7400 -v test_socket{n}:/run/raftd "
           "locked-app /bin/sleep 1000")
        sh.eventually(runs_app(1))
    sh.eventually("podman logs app2 2>&1 | grep 'waiting until'")
    runs_only(1)
    sh(f"{node(3)} raftctl step-down --lock app")
    runs_only(2)
    sh("podman restart app1 && podman kill app2")
    runs_only(1)
    sh("podman start app2 && podman stop app1")
    runs_only(2)


def test_rolling_restart(sh, composed):
    for n in (1, 2, 3):
        name = f"test_raftd{n}_1"
        sh(f"{node(n)} raftctl transfer {n} && podman stop {name}")
        assert sh("podman inspect -f '{{.State.ExitCode}}' " + name) == "0"
        assert re.search("hand.*stopped exit=0", sh(f"podman logs --tail 12 {name}"), re.S)
        sh(f"{node(n % 3 + 1)} raftctl put without/{n} v && podman start {name}")
        sh.eventually(f"podman healthcheck run {name}")
        sh(f"{node(n)} raftctl get --stale without/{n}")
        sh.eventually(f"{node(n)} raftctl health")


def test_new_containers_keep_the_data(sh, composed):
    address = "podman inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' test_raftd1_1"
    before = sh(address)
    sh(f"{COMPOSE} down && {COMPOSE} up -d")
    assert sh(address) != before
    sh.eventually(f"{node(3)} raftctl health")
    assert "kept" in sh(f"{node(3)} raftctl get k")


def test_backup_and_restore(sh, composed):
    sh(f"{node(1)} raftctl backup - >/run/raftd-test/backup && {COMPOSE} down")
    restored = f"{RUN} -v restored:/var/lib/raftd -e RAFTD_NODE_ID=1 -e RAFTD_NODE_ADVERTISE=localhost:7400"
    sh(f"{restored} --rm -i raftd raftctl restore - </run/raftd-test/backup")
    sh(f"{restored} -d --name restored raftd")
    sh.eventually("podman exec restored raftctl get k")


def test_init_and_join(sh):
    def run_on(name):
        return f"{RUN} --network tls --hostname {name} -v {name}-etc:/etc/raftd -v {name}:/var/lib/raftd"

    sh("podman network create tls")
    sh(f"{run_on('web1')} --rm --user root raftd raftctl init --name prod --advertise web1")
    sh(f"{run_on('web1')} -d --name web1 raftd && podman exec web1 raftctl wait --for leader")
    assert "denied" in sh("podman exec web1 cat /etc/raftd/tls/ca.key", 1)
    for name in ("web2", "web3"):
        sh(f"podman exec --user root web1 raftctl invite {name} {name} | "
           f"{run_on(name)} --rm -i --user root raftd raftctl join")
        sh(f"{run_on(name)} -d --name {name} raftd && podman exec {name} raftctl wait --for voter --timeout 60s")
    sh.eventually("podman exec web3 raftctl health")
