#!/usr/bin/python3
"""usage: patroni-first.py HOST...

After `raftctl restore` or `recover`, names the host on which Patroni has to start first, and says why. See recovery.md.

Run it as root on a member of raftd, while Patroni is stopped on all hosts. List each host that still has its database.
The script reads the write-ahead log (WAL) of each host by ssh, and chooses the host that has all commits of the others.
Then it writes that host's name into Patroni's keys, so that no other host can become the primary. If a replica has
outlived its Patroni, the script stops it.

If it cannot know the host, it changes no key, says what is missing, and exits with 1.
PATRONICTL_CONFIG_FILE names Patroni's configuration (default: /etc/patroni/config.yml). SSH replaces the command ssh.
"""
import json
import os
import pathlib
import re
import shlex
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

import yaml  # type: ignore[import]

CONFIG = os.environ.get("PATRONICTL_CONFIG_FILE", "/etc/patroni/config.yml")
SSH = shlex.split(os.environ.get("SSH", "ssh -o ConnectTimeout=10"))
DEFAULT_TTL_S = 30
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

class Database:
    """The files of a stopped PostgreSQL."""

    def __init__(self) -> None:
        self.config = yaml.safe_load(pathlib.Path(CONFIG).read_text(encoding="utf-8"))
        self.data = pathlib.Path(self.config["postgresql"]["data_dir"])
        self.wal = self.data / "pg_wal"

    def lines_of(self, program: str, *words: object) -> Iterator[str]:
        """Runs a program of PostgreSQL as the owner of the data. pg_waldump always fails at the end of the WAL."""
        path = os.path.join(self.config["postgresql"].get("bin_dir") or "", program)
        with subprocess.Popen([path, *map(str, words)], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, cwd="/",
                              text=True, errors="replace", user=self.data.stat().st_uid,
                              env={**os.environ, "LC_ALL": "C", "TZ": "UTC"}) as process:
            yield from process.stdout or ()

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

    def last_record(self, timeline: int, begin: int, *options: object, pattern: str = "") -> Json | None:
        """Returns the last record from `begin` on whose description matches."""
        last = None
        for line in self.lines_of("pg_waldump", "-p", self.wal, "-t", timeline, "-s", lsn_text(begin), *options):
            if (found := RECORD.search(line)) and re.match(pattern, found[2]):
                last = {"timeline": timeline, "lsn": lsn_of(found[1]), "text": found[2]}
        return last

    def starts(self, timeline: int, begin: int, size: int) -> list[int]:
        """Returns the positions from which a search in this timeline can start, the last one first."""
        files = self.wal.glob(f"{timeline:08X}{'[0-9A-F]' * 16}")
        positions = ((int(file.name[8:16], 16) << 32) + int(file.name[16:], 16) * size for file in files)
        return sorted({max(position, begin) for position in positions if position + size > begin}, reverse=True)

    def end(self, size: int) -> Json:
        """Returns the last record. Files that are ready for later use have none."""
        timelines = {1, *(int(file.stem, 16) for file in self.wal.glob(f"{'[0-9A-F]' * 8}.history"))}
        for timeline in sorted(timelines, reverse=True):
            for start in self.starts(timeline, self.history(timeline)[-1][1], size):
                if record := self.last_record(timeline, start):
                    return record
        raise Refusal(f"pg_waldump finds no record in {self.wal}. Mount that directory, or leave this host out")

    def last_commit(self, end: Json, size: int) -> Json:
        """Searches backwards, file by file. A record may reach into the next file. If the files that are left have no
        commit, it returns the last position at which one can have been, without a text."""
        searched = end["lsn"] + 1
        for timeline, begin in reversed(self.history(end["timeline"])):
            limit = searched + size if timeline == end["timeline"] else searched
            for start in self.starts(timeline, begin, size):
                if start < searched <= start + size:
                    options = "-r", "Transaction", "-e", lsn_text(min(limit, start + 2 * size))
                    if record := self.last_record(timeline, start, *options, pattern="COMMIT|PREPARE"):
                        return record
                    searched = start
            if searched > begin:
                break
        return {"timeline": timeline, "lsn": searched - 1, "text": ""}

    def state(self) -> Json:
        self.demand_stop()
        namespace = str(self.config.get("namespace", "service")).strip("/")
        state = {"name": str(self.config["name"]), "prefix": f"/{namespace}/{self.config['scope']}/".replace("//", "/"),
                 "may_lead": not (self.config.get("tags") or {}).get("nofailover")}
        if not (self.data / "global/pg_control").exists():
            raise Refusal(f"{self.data} has no database. Mount its disk, or leave this host out if its data is lost")
        if (self.data / "backup_label").exists():
            raise Refusal(f"{self.data} is a copy that has not started yet. If another host has the database, leave "
                          "this host out. Otherwise start PostgreSQL there by hand as a replica, and stop it again")
        control = dict(re.findall(r"^(.*?): +(.*)$", "".join(self.lines_of("pg_controldata", self.data)), re.M))
        size = int(control["Bytes per WAL segment"])
        end = self.end(size)
        return {**state, "system": control["Database system identifier"], "history": self.history(end["timeline"]),
                "end": end, "commit": self.last_commit(end, size),
                "was_primary": not (self.data / "standby.signal").exists()}

    def record(self, timeline: str, lsn: str) -> Json | None:
        return self.last_record(int(timeline), int(lsn), "-n", 1)


def answer(question: str, *words: str) -> None:
    try:
        database = Database()
        print(json.dumps(database.state() if question == "--state" else database.record(*words)))
    except KeyError as error:
        raise Refusal(f"{error} is missing in {CONFIG}, or pg_controldata cannot read its data_dir") from error
    except (OSError, TypeError, ValueError, yaml.YAMLError) as error:
        raise Refusal(f"{error}. PATRONICTL_CONFIG_FILE is {CONFIG}: correct it, or bin_dir in that file") from error


# ---- The choice ----

def ask(host: str, *question: object) -> Any:
    """Sends this script to the host, so that all hosts run the same version."""
    command = ["env", f"PATRONICTL_CONFIG_FILE={CONFIG}", "/usr/bin/python3", "-", *map(str, question)]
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
    for state in sorted(states, key=rank, reverse=True):
        if all(has_all_commits(state, other) for other in states):
            return state
    raise Refusal("No host is known to have all commits, because two hosts have been the primary of different "
                  f"histories. {max(states, key=commit_time)['host']} has the latest commit. After an ordinary "
                  "fail-over, keep that history: the earlier primary has only commits that reached no replica in "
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
    await_others(first["prefix"], {state["name"] for state in states})
    appoint(first["prefix"], first["name"])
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
