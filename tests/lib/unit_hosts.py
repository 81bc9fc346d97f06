"""Hosts for `raftctl lock --unit`, with a stand-in for systemctl and real control groups."""
import os
import subprocess

import cgroups
from exec_jobs import Exec
from harness import RAFTCTL, wait_until

SYSTEMCTL = r"""#!/bin/sh
verb=$1
while [ $# -gt 0 ] && [ "$1" != -- ]; do shift; done
[ $# -gt 0 ] && shift
case $verb in show | list-dependencies) ;; *) echo "$verb" "$@" >> "$HOST/log" ;; esac
runs() {
    case $1 in
    *.mount) [ -e "$HOST/mounted" ] ;;
    *) grep -q 'populated 1' "$GROUP/cgroup.events" ;;
    esac
}
for unit; do
    gate=/etc/systemd/system.attached/$unit.d/zz-raftd-lock@m.conf
    case $verb/$unit in
    show/*)
        [ "$unit" = "$1" ] || echo
        printf 'Id=%s\nSlice=system.slice\nLoadState=loaded\nResult=success\nJob=\n' "$unit"
        case $unit in *.socket | *.timer) echo "Triggers=${unit%.*}.service" ;; esac
        case $unit in raftd-*@*) printf 'Type=oneshot\nRemainAfterExit=yes\n' ;; esac
        [ ! -e "$HOST/properties" ] || cat "$HOST/properties"
        if runs "$unit"; then echo ActiveState=active; else echo ActiveState=inactive; fi
        [ ! -e "$HOST/properties.$unit" ] || cat "$HOST/properties.$unit"
        if [ -e "$gate" ] && grep -q daemon-reload "$HOST/log"; then
            printf 'DropInPaths=%s\n' "$gate" | sed '/\\/{s/\\/&&/g; s/=\(.*\)/="\1"/}'
        fi
        ;;
    start/*.mount) touch "$HOST/mounted" ;;
    start/*)
        if [ -e "$HOST/broken" ]; then
            cp "$HOST/broken" "$HOST/properties.$unit"
            echo "Job for $unit failed." >&2
            exit 1
        fi
        [ -e "$(sed -n 's/^ConditionPathExists=//p' "$gate")" ] || exit 0
        cp /run/raftd-lock/m/held "$HOST/environment"
        sh -c 'echo 0 > "$GROUP/cgroup.procs"; flock -nE 9 "$HOST/../one" sleep 1d
               [ $? != 9 ] || touch "$HOST/../two"' > /dev/null 2>&1 &
        until runs "$unit"; do sleep 0.01; done
        ;;
    stop/*.mount) [ ! -e "$HOST/busy" ] && rm -f "$HOST/mounted" ;;
    stop/*)
        [ -e "$HOST/deaf" ] || kill $(cat "$GROUP/cgroup.procs")
        while runs "$unit"; do sleep 0.01; done
        ;;
    esac
done
"""
JOURNALCTL = '#!/bin/sh\ncat "$HOST/journal"\n'
ENTER = """mount --bind "$HOST/run" /run && mount --bind "$HOST/lib" /usr/local/lib &&
    mount --bind "$HOST/etc" /etc/systemd &&
    mount --bind "$HOST/init" /proc/1/cgroup && mount --bind "$CGROUPS" /sys/fs/cgroup && exec "$@" """
UNITS = ("--unit", "data.mount", "--unit", "db.service")


class Host:
    def __init__(self, stack, node, directory):
        self.stack, self.node, self.dir = stack, node, directory
        self.root = stack.enter_context(cgroups.Group())
        self.own = stack.enter_context(cgroups.Group(self.root))
        self.service = self.root.directory / "system.slice/db.service"
        self.service.mkdir(parents=True)
        stack.callback(self.remove_service)
        for name in ("run/raftd-lock/m", "lib", "etc"):
            (directory / name).mkdir(parents=True)
        (directory / "log").touch()
        (directory / "init").write_text(f"0::/{self.root.path}/init.scope\n")
        for name, script in (("systemctl", SYSTEMCTL), ("journalctl", JOURNALCTL)):
            (directory / name).write_text(script)
            (directory / name).chmod(0o755)
        self.env = {"HOST": str(directory), "CGROUPS": str(cgroups.MOUNT), "RUNTIME_DIRECTORY": "/run/raftd-lock/m",
                    "GROUP": f"/sys/fs/cgroup/{self.root.path}/system.slice/db.service",
                    "PATH": f"{directory}:{os.environ['PATH']}"}
        self.inside = self.own.command("unshare", "--mount", "sh", "-c", ENTER, "sh")

    def remove_service(self):
        self.root.kill()
        self.root.wait_for("populated 0")
        self.service.rmdir()
        self.service.parent.rmdir()

    def lock(self, *options):
        return self.stack.enter_context(Exec(self.node, options=(*UNITS, *options), lock="m", prefix=self.inside,
                                             env=self.env))

    def write(self, text):
        """The file of serve(). It is replaced as a whole, because raftctl may be reading it."""
        draft = self.dir / "m.draft"
        draft.touch(0o644)
        draft.write_text(text)
        draft.rename(self.dir / "m.conf")

    def serve(self, env=None, **rest):
        """As ExecStart= of the template."""
        return self.stack.enter_context(Exec(self.node, options=("--config", self.dir / "m.conf"), lock="m",
                                             prefix=self.inside, env={**self.env, **(env or {})}, **rest))

    def reload(self, *options):
        """As at a terminal."""
        env = {key: value for key, value in {**os.environ, **self.env}.items() if key != "RUNTIME_DIRECTORY"}
        return subprocess.run([*self.inside, RAFTCTL, "lock", "m", "--reload", *options], text=True, env=env,
                              capture_output=True, check=False)

    def clean_up(self):
        subprocess.run([*self.inside, RAFTCTL, "lock", "m", "--clean-up"], env={**os.environ, **self.env}, check=True)

    def dry_run(self, text, prefix=(), options=()):
        file = self.dir / "m.conf"
        file.touch(0o644)
        file.write_text(text)
        return subprocess.run([*self.inside, *prefix, RAFTCTL, "lock", "m", "--config", file, "--dry-run", *options],
                              text=True, env={**os.environ, **self.env}, capture_output=True, check=False)

    def start_stray(self):
        stray = subprocess.Popen(["sh", "-c", 'echo 0 > "$0" && echo && exec sleep 1d', self.service / "cgroup.procs"],
                                 stdout=subprocess.PIPE)
        with stray.stdout:
            stray.stdout.readline()
        return stray

    def processes(self, name):
        pids = (self.own.directory / "cgroup.procs").read_text().split()
        return [int(x) for x in subprocess.run(["pgrep", "-x", name], capture_output=True, text=True,
                                               check=False).stdout.split() if x in pids]

    def process(self, name):
        return self.processes(name)[0]

    def runs(self):
        return "populated 1" in (self.service / "cgroup.events").read_text()

    def until_it_runs(self):
        wait_until(self.runs, 30, f"the service runs on {self.dir.name}")

    def orders(self):
        return (self.dir / "log").read_text().splitlines()
