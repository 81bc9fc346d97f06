#!/usr/bin/python3
"""usage: patroni-first.py HOST...

After `raftctl restore` or `recover`, names the host on which Patroni has to start first, and says why. See recovery.md.

Run it as root on a member of raftd, while Patroni is stopped on all hosts. List each host that still has its database.
The script reads the write-ahead log (WAL) of each host by ssh, and chooses the host that has all commits of the others.
Then it writes that host's name into Patroni's keys, so that no other host can become the primary. The script also
ends a pause of Patroni, and stops a replica that has outlived its Patroni.

The script reads Patroni's settings from its configuration and from the environment of patroni.service. It writes only
below a prefix whose key `initialize` has the system identifier of the database.

If it cannot verify the host or the prefix, it changes no key, says what is missing, and exits with 1.
PATRONICTL_CONFIG_FILE names Patroni's configuration (default: /etc/patroni/config.yml). PATRONI_NAMESPACE,
PATRONI_SCOPE and PATRONI_CITUS_GROUP override those settings. SSH replaces the command ssh.
"""
from __future__ import annotations

import functools
import glob
import json
import os
import pathlib
import re
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any

try:
    import yaml  # type: ignore[import]
except ImportError:
    yaml = None

CONFIG = os.environ.get("PATRONICTL_CONFIG_FILE", "/etc/patroni/config.yml")
SSH = shlex.split(os.environ.get("SSH", "ssh -o ConnectTimeout=10"))
DEFAULT_TTL_S = 30
NO_YAML = "PyYAML is missing. Install the package python3-yaml (Debian, Ubuntu) or python3-pyyaml (RHEL)"
PREFIX_VARIABLES = ("PATRONI_NAMESPACE", "PATRONI_SCOPE", "PATRONI_CITUS_GROUP")
RECORD = re.compile(r"lsn: (\w+/\w+), prev \S+ desc: (.*)")

Json = dict[str, Any]


class Refusal(Exception):
    """Its text says what is missing, and what to do."""


def lsn_of(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def lsn_text(lsn: int) -> str:
    return f"{lsn >> 32:X}/{lsn & 0xffffffff:X}"


# ---- On each host ----

def unit_environment() -> dict[str, str]:
    """Returns the variables that systemd gives patroni.service, unless that unit runs another configuration."""
    if not shutil.which("systemctl"):
        return {}
    shown = subprocess.run(["systemctl", "show", "-p", "ExecStart,Environment,EnvironmentFiles", "patroni"],
                           capture_output=True, text=True, check=False).stdout
    files = re.findall(r"[^\s=]+\.ya?ml\b", "".join(re.findall(r"^ExecStart=.*", shown, re.M)))
    if files and os.path.realpath(CONFIG) not in [os.path.realpath(file) for file in files]:
        return {}
    words = shlex.split(" ".join(re.findall(r"^Environment=(.*)", shown, re.M)))
    variables = {name: value for name, _, value in (word.partition("=") for word in words)}
    for pattern in re.findall(r"^EnvironmentFiles=(.*) \(", shown, re.M):
        for file in sorted(glob.glob(pattern)):
            lines = re.findall(r"""^[ \t]*(\w+)[ \t]*=[ \t]*(["']?)(.*?)\2\s*$""",
                               pathlib.Path(file).read_text(encoding="utf-8", errors="replace"), re.M)
            variables.update({name: value for name, _, value in lines})
    return variables


def merge(config: Json, changes: Json) -> None:
    for key, value in changes.items():
        if isinstance(value, dict) and isinstance(config.get(key), dict):
            merge(config[key], value)
        else:
            config[key] = value


def configuration(variables: dict[str, str]) -> Json:
    """Returns Patroni's local settings. As in Patroni, CONFIG may be a directory, and variables override the files."""
    path = pathlib.Path(CONFIG)
    config: Json = {}
    for file in sorted([*path.glob("*.yml"), *path.glob("*.yaml")]) if path.is_dir() else [path]:
        merge(config, dict(yaml.safe_load(file.read_text(encoding="utf-8-sig")) or {}))
    for name, value in variables.items():
        if value and (found := re.fullmatch("PATRONI_(?:(CITUS|CTL|POSTGRESQL|RESTAPI)_)?(.+)", name)):
            setting = {found[2].lower(): value}
            merge(config, {found[1].lower(): setting} if found[1] else setting)
    return config


class Database:
    """The files of a stopped PostgreSQL."""

    def __init__(self) -> None:
        self.variables = {**unit_environment(), **os.environ}
        self.config = configuration(self.variables)
        self.data = pathlib.Path(self.config["postgresql"]["data_dir"])
        self.wal = self.data / "pg_wal"
        self.error = ""  # of the last program

    def lines_of(self, program: str, *words: object) -> Iterator[str]:
        """Runs a program of PostgreSQL as the owner of the data. pg_waldump always fails at the end of the WAL."""
        path = os.path.join(self.config["postgresql"].get("bin_dir") or "", program)
        with tempfile.TemporaryFile("w+", errors="replace") as errors:
            with subprocess.Popen([path, *map(str, words)], stdout=subprocess.PIPE, stderr=errors, cwd="/",
                                  text=True, errors="replace", user=self.data.stat().st_uid,
                                  env={**os.environ, "LC_ALL": "C", "TZ": "UTC"}) as process:
                yield from process.stdout or ()
            errors.seek(0)
            self.error = errors.read().strip()

    @functools.cached_property
    def control_data(self) -> dict[str, str]:
        fields = dict(re.findall(r"^(.*?): +(.*)$", "".join(self.lines_of("pg_controldata", self.data)), re.M))
        if not fields:
            raise Refusal(f"{self.error}\nCorrect that error, and run this again")
        return fields

    @property
    def size(self) -> int:
        """The size of a WAL file in bytes."""
        return int(self.control_data["Bytes per WAL segment"])

    def has_patroni(self) -> bool:
        """Patroni holds its port, also while it has no PostgreSQL."""
        rest = self.config["restapi"]
        host, _, port = (rest.get("connect_address") or rest["listen"]).rpartition(":")
        try:
            socket.create_connection((host.strip("[]"), int(port)), 2).close()
        except OSError:
            return False
        return True

    def control(self, *words: str) -> str:
        return "".join(self.lines_of("pg_ctl", *words, "-D", self.data))

    def runs(self) -> bool:
        return self.data.exists() and "server is running" in self.control("status")

    def demand_stop(self) -> None:
        """A primary that has lost raftd restarts as a replica. If Patroni is stopped just then, that replica stays."""
        if self.has_patroni():
            raise Refusal("Patroni still runs. Stop it on all hosts, and run this again")
        if self.runs() and (self.data / "standby.signal").exists():
            self.control("stop", "-m", "fast")
        if self.runs():
            raise Refusal(f"PostgreSQL still runs without Patroni. Stop it there by pg_ctl stop -D {self.data}, as the "
                          "owner of that directory, and run this again")

    def history(self, timeline: int) -> list[list[int]]:
        """Returns this timeline and its ancestors, each with the position at which it begins. The oldest is first."""
        file = self.wal / f"{timeline:08X}.history"
        ends = re.findall(r"^(\d+)\s+(\w+/\w+)", file.read_text() if timeline > 1 else "", re.M)
        timelines, begins = [*(int(parent) for parent, _ in ends), timeline], [0, *(lsn_of(end) for _, end in ends)]
        return [[*pair] for pair in zip(timelines, begins)]

    def file_at(self, timeline: int, lsn: int) -> pathlib.Path:
        return self.wal / f"{timeline:08X}{lsn >> 32:08X}{(lsn & 0xffffffff) // self.size:08X}"

    def last_record(self, timeline: int, begin: int, *options: object, limit: int = 1 << 64,
                    pattern: str = "") -> Json | None:
        """Returns the last record between `begin` and `limit` whose description matches.

        The first and the last file are named, because pg_waldump would otherwise read the size of a WAL file from an
        arbitrary one, and fail if PostgreSQL has filled that one with zeros for later use."""
        end = begin - begin % self.size + self.size
        while end < limit and self.file_at(timeline, end).exists():
            end += self.size
        last = None
        for line in self.lines_of("pg_waldump", "-s", lsn_text(begin), "-e", lsn_text(min(end, limit)), *options,
                                  self.file_at(timeline, begin), self.file_at(timeline, end - 1)):
            if (found := RECORD.search(line)) and re.match(pattern, found[2]):
                last = {"timeline": timeline, "lsn": lsn_of(found[1]), "text": found[2]}
        return last

    def starts(self, timeline: int, begin: int) -> list[int]:
        """Returns the positions from which a search in this timeline can start, the last one first."""
        files = self.wal.glob(f"{timeline:08X}{'[0-9A-F]' * 16}")
        positions = ((int(file.name[8:16], 16) << 32) + int(file.name[16:], 16) * self.size for file in files)
        return sorted({max(position, begin) for position in positions if position + self.size > begin}, reverse=True)

    def end(self) -> Json:
        """Returns the last record. Files that are ready for later use have none. If the readable WAL ends before the
        last checkpoint, the host has more commits than it shows, so it cannot be compared."""
        timelines = {1, *(int(file.stem, 16) for file in self.wal.glob(f"{'[0-9A-F]' * 8}.history"))}
        records = (self.last_record(timeline, start) for timeline in sorted(timelines, reverse=True)
                   for start in self.starts(timeline, self.history(timeline)[-1][1]))
        checkpoint = lsn_of(self.control_data["Latest checkpoint location"])
        if (record := next(filter(None, records), None)) and record["lsn"] >= checkpoint:
            return record
        timeline = int(self.control_data["Latest checkpoint's TimeLineID"])
        self.last_record(timeline, checkpoint, "-n", 1)
        raise Refusal(f"cannot read the last checkpoint in {self.file_at(timeline, checkpoint)}:\n{self.error}\n"
                      "Correct that error, and run this again. This host may have commits that the others lack")

    def last_commit(self, end: Json) -> Json:
        """Searches backwards, file by file. A record may reach into the next file. If the files that are left have no
        commit, it returns the last position at which one can have been, without a text."""
        searched = end["lsn"] + 1
        for timeline, begin in reversed(self.history(end["timeline"])):
            limit = searched + self.size if timeline == end["timeline"] else searched
            for start in self.starts(timeline, begin):
                if start < searched <= start + self.size:
                    if record := self.last_record(timeline, start, "-r", "Transaction", pattern="COMMIT|PREPARE",
                                                  limit=min(limit, start + 2 * self.size)):
                        return record
                    searched = start
            if searched > begin:
                break
        return {"timeline": timeline, "lsn": searched - 1, "text": ""}

    def prefix_settings(self) -> Json:
        """Returns the parts of the prefix of Patroni's keys. A part that is not set is None."""
        namespace, group = self.config.get("namespace"), (self.config.get("citus") or {}).get("group")
        return {"namespace": None if namespace is None else str(namespace).strip("/"),
                "scope": str(self.config["scope"]).strip("/"), "group": None if group is None else str(group)}

    def state(self) -> Json:
        self.demand_stop()
        if not (self.data / "global/pg_control").exists():
            raise Refusal(f"{self.data} has no database. Mount its disk, or leave this host out if its data is lost")
        if (self.data / "backup_label").exists():
            raise Refusal(f"{self.data} is a copy that has not started yet. If another host has the database, leave "
                          "this host out. Otherwise start PostgreSQL there by hand as a replica, and stop it again")
        end = self.end()
        return {"name": str(self.config["name"]), "may_lead": not (self.config.get("tags") or {}).get("nofailover"),
                "prefix": self.prefix_settings(), "has_namespace_variable": "PATRONI_NAMESPACE" in self.variables,
                "system": self.control_data["Database system identifier"], "history": self.history(end["timeline"]),
                "end": end, "commit": self.last_commit(end), "was_primary": not (self.data / "standby.signal").exists()}

    def record(self, timeline: str, lsn: str) -> Json | None:
        return self.last_record(int(timeline), int(lsn), "-n", 1)


def answer(question: str, *words: str) -> None:
    if not yaml:
        raise Refusal(NO_YAML)
    try:
        database = Database()
        print(json.dumps(database.state() if question == "--state" else database.record(*words)))
    except KeyError as error:
        raise Refusal(f"{error} is missing in {CONFIG} and in the environment of patroni.service") from error
    except (OSError, TypeError, ValueError, yaml.YAMLError) as error:
        raise Refusal(f"{error}. PATRONICTL_CONFIG_FILE is {CONFIG}: correct it, or bin_dir in that file") from error


# ---- The choice ----

def ask(host: str, *question: object) -> Any:
    """Sends this script to the host, so that all hosts run the same version."""
    variables = [f"{name}={os.environ[name]}" for name in PREFIX_VARIABLES if name in os.environ]
    command = ["env", f"PATRONICTL_CONFIG_FILE={CONFIG}", *variables, "/usr/bin/python3", "-", *map(str, question)]
    is_own = host in (socket.gethostname(), socket.gethostname().partition(".")[0])
    done = subprocess.run(command if is_own else [*SSH, host, shlex.join(command)], capture_output=True, text=True,
                          input=pathlib.Path(__file__).read_text(encoding="utf-8"), check=False)
    if done.returncode == 255:  # of ssh
        raise Refusal(f"{host} does not answer: {done.stderr.strip()}\nIf that host is lost for good, leave it out")
    if done.returncode:
        raise Refusal(f"on {host}: {done.stderr.strip()}")
    return json.loads(done.stdout)


def contains(state: Json, other: Json, record: Json) -> bool:
    """Is this record of the other host a part of the first host's WAL?"""
    path = [pair for pair in other["history"] if pair[0] <= record["timeline"]]
    limits = [*(begin for _, begin in state["history"][1:]), state["end"]["lsn"] + 1]
    return bool(state["history"][:len(path)] == path and record["lsn"] < limits[len(path) - 1])


def has_all_commits(state: Json, other: Json) -> bool:
    """Two replicas that were promoted at one position have the same history, so the record itself is compared, too."""
    commit = other["commit"]
    if state is other or not contains(state, other, commit):
        return state is other
    return not commit["text"] or ask(state["host"], "--record", commit["timeline"], commit["lsn"]) in (None, commit)


def rank(state: Json) -> tuple[int, int, bool, bool]:
    return state["end"]["timeline"], state["end"]["lsn"], state["may_lead"], state["was_primary"]


def choose(states: list[Json]) -> Json:
    if len({state["system"] for state in states}) > 1:
        raise Refusal("These hosts have different databases. Leave out each host whose database is a new one")
    if len({state["name"] for state in states}) < len(states):
        raise Refusal("Two of these hosts have the same name in Patroni: "
                      + ", ".join(f"{state['host']} is {state['name']}" for state in states)
                      + ". List each host once, and give each its own name")
    for state in sorted(states, key=rank, reverse=True):
        if all(has_all_commits(state, other) for other in states):
            return state
    raise Refusal("No host is known to have all commits, because two hosts have been the primary of different "
                  f"histories. {max(states, key=commit_time)['host']} has the latest commit. After an ordinary "
                  "failover, keep that history: the earlier primary has only commits that reached no replica in "
                  "time.\nCopy the data directories. Then run this again without the hosts whose rows you give up")


def commit_time(state: Json) -> str:
    found = re.search(r"\d{4}-\d\d-\d\d [\d:.]+ UTC", state["commit"]["text"])
    return found[0] if found else ""


def describe(state: Json) -> str:
    return (f"{state['host']} has timeline {state['end']['timeline']} up to {lsn_text(state['end']['lsn'])}, as "
            f"{'the primary' if state['was_primary'] else 'a replica'}"
            + (f". Its last commit is of {commit_time(state)}" if commit_time(state) else ""))


# ---- Patroni's keys ----

def raftctl(*words: str) -> Json:
    done = subprocess.run(["raftctl", "--json", *words], capture_output=True, text=True, check=False)
    if done.returncode:
        why = json.loads(done.stdout)["error"]["message"] if done.stdout else done.stderr.strip()
        raise Refusal(f"raftctl {words[0]} has failed: {why}\nRun this again when raftd works on this host")
    return dict(json.loads(done.stdout))


def keys_of(prefix: str) -> dict[str, Json]:
    return {key["key"].removeprefix(prefix): key for key in raftctl("list", prefix)["kvs"]}


def prefix_of(namespace: str | None, scope: str, group: str | None) -> str:
    return re.sub("/+", "/", f"/{'service' if namespace is None else namespace}/{scope}/{group or ''}/")


def prefixes_with(system: str, scope: str, group: str | None) -> list[str]:
    """Returns the prefixes of this scope, in any namespace, whose key `initialize` has this system identifier."""
    pattern = rf"(.*/{re.escape(scope)}/{'(?:[0-9]+/)?' if group is None else re.escape(group) + '/'})initialize"
    found = (re.fullmatch(pattern, key["key"]) for key in raftctl("list", "--keys-only", "/")["kvs"] if "key" in key)
    return [key[1] for key in found if key and raftctl("get", key[0]).get("value") == system]


def verified_prefix(states: list[Json]) -> str:
    """Returns the prefix that Patroni reads. A variable that this script cannot see may set the namespace or the group,
    so the keys decide a part that the settings leave open, and they have to confirm the other parts."""
    settings, system = states[0]["prefix"], states[0]["system"]
    configured = prefix_of(**settings)
    if any(prefix_of(**state["prefix"]) != configured for state in states):
        raise Refusal("These hosts belong to different clusters of Patroni: "
                      + ", ".join(f"{state['host']} uses {prefix_of(**state['prefix'])}" for state in states)
                      + ". Run this for each cluster separately")
    found = prefixes_with(system, settings["scope"], settings["group"])
    matching = [prefix for prefix in found if settings["namespace"] is None or prefix.startswith(configured)]
    if len(matching) == 1 and (len(found) == 1 or states[0]["has_namespace_variable"]):
        return matching[0]
    if matching:
        raise Refusal(f"This database has keys below {' and '.join(found)}. Set PATRONI_NAMESPACE, and for Citus also "
                      "PATRONI_CITUS_GROUP, to the values that Patroni uses, and run this again")
    if other := keys_of(configured).get("initialize", {}).get("value"):
        raise Refusal(f"{configured}initialize names the database {other}, but these hosts have {system}. Check the "
                      "list of hosts, and Patroni's namespace, scope and Citus group")
    raise Refusal(f"raftd has no key {configured}initialize, so nothing confirms that Patroni reads this prefix. "
                  + (f"This database has keys below {' and '.join(found)}. " if found else "")
                  + "If Patroni has another namespace or Citus group, set PATRONI_NAMESPACE or PATRONI_CITUS_GROUP. "
                  "If the prefix is right and raftd has lost its keys, create the key. Then run this again:\n"
                  f"  raftctl put {shlex.quote(configured + 'initialize')} {system}")


def settings_in(keys: dict[str, Json]) -> Json:
    return dict(json.loads(keys.get("config", {}).get("value", "{}")))


def await_others(prefix: str, names: set[str]) -> None:
    """A Patroni that still runs on another host may be the primary. The key of one that has ended expires."""
    def others() -> str:
        found = {key.removeprefix("members/") for key in keys_of(prefix) if key.startswith("members/")}
        return ", ".join(sorted(found - names))

    ttl_s = settings_in(keys_of(prefix)).get("ttl", DEFAULT_TTL_S)
    deadline = time.monotonic() + int(ttl_s) + 10
    if waited_for := others():
        print(f"waiting for up to {ttl_s} s until the key of {waited_for} expires", file=sys.stderr)
    while left := others():
        if time.monotonic() > deadline:
            raise Refusal(f"Patroni still runs on {left}. Stop it there, and run this again with that host")
        time.sleep(0.5)


def appoint(prefix: str, name: str) -> None:
    """The key `leader` has no lease, so it stays until that Patroni starts and takes it. No old key may lead to another
    primary then: `sync` names the hosts that may take over, and `failover` orders a switchover. A paused Patroni would
    delete `leader`, and start no PostgreSQL."""
    keys = keys_of(prefix)
    if (settings := settings_in(keys)).pop("pause", False):
        raftctl("put", f"{prefix}config", json.dumps(settings))
        print("Patroni was paused in these keys. The pause is ended", file=sys.stderr)
    raftctl("put", f"{prefix}leader", name)
    if "sync" in keys:
        raftctl("put", f"{prefix}sync", json.dumps({"leader": name, "sync_standby": None}))
    if "failover" in keys:
        raftctl("del", f"{prefix}failover")


def name_first(hosts: list[str]) -> None:
    states: list[Json] = []
    for host in hosts:
        states.append({**ask(host, "--state"), "host": host})
        print(describe(states[-1]), file=sys.stderr)
    first = choose(states)
    prefix = verified_prefix(states)
    print(f"Patroni's keys for this database are below {prefix}", file=sys.stderr)
    await_others(prefix, {state["name"] for state in states})
    appoint(prefix, first["name"])
    why = "it has all commits of these hosts" if len(states) > 1 else "it is the only host in the list"
    print(f"{first['host']} has to start first: {why}. Patroni's keys now let no other host become the primary.")
    for other in (x for x in states if not contains(first, x, x["end"])):
        print(f"{other['host']} has left that history, without a commit. If it does not stream, run patronictl reinit.")


def main(words: list[str]) -> int:
    try:
        if words and words[0] in ("--state", "--record"):
            answer(*words)
        elif words and not any(word.startswith("-") for word in words):
            name_first(words)
        else:
            print(__doc__, end="", file=sys.stdout if words == ["--help"] else sys.stderr)
            return 0 if words == ["--help"] else 2
    except (Refusal, OSError) as error:
        print(error, file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
