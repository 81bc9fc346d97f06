#!/usr/bin/python3
"""patroni-check.py before|after - the standing check of `raftctl maintain` for Patroni. See etcd.md.

before  The primary may go if a replica streams that could replace it. In synchronous mode, only a synchronous standby
        could. A replica may go if there is a primary. With synchronous_mode_strict, a host may go only if a primary and
        a standby are left, because commits would hang otherwise. A standby cluster has no synchronous standbys, so
        these modes do not apply to it.
after   The host is back if it is the primary, or if it streams.

maintain.d/patroni runs it for each configuration, which it names in PATRONICTL_CONFIG_FILE.
It asks the members themselves, because their keys can be one loop_wait old.
"""
from __future__ import annotations

import json
import os
import ssl
import sys
import urllib.request
from typing import Any

try:
    import yaml  # type: ignore[import]
except ImportError:
    yaml = None

CONFIG = os.environ.get("PATRONICTL_CONFIG_FILE", "/etc/patroni/config.yml")
PRIMARY = ("primary", "master", "standby_leader")
TIMEOUT_S = 2
NO_YAML = "PyYAML is missing. Install the package python3-yaml (Debian, Ubuntu) or python3-pyyaml (RHEL)"

Json = dict[str, Any]


class Api:
    """Patroni's REST API, with the settings for TLS that patronictl uses."""

    def __init__(self, config: Json) -> None:
        rest, ctl = config["restapi"], config.get("ctl") or {}
        self.own = f"{'https' if rest.get('certfile') else 'http'}://{rest.get('connect_address') or rest['listen']}"
        tls = ssl.create_default_context(cafile=ctl.get("cacert") or rest.get("cafile"))
        if ctl.get("insecure"):
            tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        if ctl.get("certfile"):
            tls.load_cert_chain(ctl["certfile"], ctl.get("keyfile"), ctl.get("keyfile_password"))
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                                  urllib.request.HTTPSHandler(context=tls))

    def get(self, url: str) -> Json:
        try:
            with self.opener.open(url, timeout=TIMEOUT_S) as answer:
                return dict(json.load(answer))
        except (OSError, ValueError) as error:
            return {"error": f"{url}: {error}"}


def streaming_from(member: Json) -> set[str]:
    return {row["application_name"] for row in member.get("replication", []) if row.get("state") == "streaming"}


def can_take_over(member: Json) -> bool:
    tags = member.get("tags", {})
    return (member.get("state") == "running" and not member.get("watchdog_failed") and not tags.get("nofailover")
            and tags.get("failover_priority", 1) > 0)


def is_on(setting: object) -> bool:
    return str(setting).lower() in ("true", "on", "yes", "1", "quorum")


def lack_of_successor(name: str, members: dict[str, Json], is_synchronous: bool) -> str | None:
    """Says why no replica would replace this primary."""
    able = [members[other] for other in streaming_from(members[name]) if can_take_over(members.get(other, {}))]
    if members[name].get("pause"):
        return "Patroni is paused, so no replica would take over"
    if not able:
        return f"{name} is the primary, and no replica streams that could take over"
    if is_synchronous and not any(member.get("sync_standby") or member.get("quorum_standby") for member in able):
        return f"{name} is the primary in synchronous mode, and no synchronous standby could take over"
    return None


def lack_of_standby(name: str, primary: str, members: dict[str, Json]) -> str | None:
    """Says why commits would hang without this host in strict mode. If the primary goes, a standby takes its place."""
    standbys = {other for other in streaming_from(members[primary])
                if other in members and not members[other].get("tags", {}).get("nosync")}
    if (name == primary and len(standbys) < 2) or standbys == {name}:
        return (f"commits would hang without {name}, because synchronous_mode_strict is on and no synchronous standby "
                "would be left. Start another replica, or turn that setting off with patronictl edit-config")
    return None


def objection(name: str, members: dict[str, Json], settings: Json, is_before: bool) -> str | None:
    if name not in members:
        return f"{CONFIG} has the name {name}, but Patroni's members are {', '.join(members)}"
    primaries = [key for key, member in members.items() if member.get("role") in PRIMARY]
    if len(primaries) != 1:
        return f"Patroni has {len(primaries)} primaries"
    primary = primaries[0]
    if not is_before:
        streams = any(name in streaming_from(member) for member in members.values())
        return None if name == primary or streams else f"the replica {name} does not stream yet"
    is_synchronous = is_on(settings.get("synchronous_mode")) and members[primary]["role"] != "standby_leader"
    if name == primary and (reason := lack_of_successor(name, members, is_synchronous)):
        return reason
    is_strict = is_synchronous and is_on(settings.get("synchronous_mode_strict"))
    return lack_of_standby(name, primary, members) if is_strict else None


def main() -> str | None:
    if sys.argv[1:] == ["--help"]:
        print(__doc__, end="")
        return None
    if sys.argv[1:] not in (["before"], ["after"]):
        return __doc__
    if not yaml:
        return NO_YAML
    try:
        with open(CONFIG, encoding="utf-8-sig") as file:
            config = yaml.safe_load(file)
        api, name = Api(config), str(config["name"])
    except (OSError, KeyError, TypeError, yaml.YAMLError) as error:
        return f"cannot use {CONFIG}: {error!r}"
    cluster, settings = api.get(f"{api.own}/cluster"), api.get(f"{api.own}/config")
    if failure := cluster.get("error") or settings.get("error"):
        return f"Patroni does not answer at {failure}"
    members = {member["name"]: api.get(member["api_url"]) for member in cluster["members"]}
    return objection(name, members, settings, sys.argv[1] == "before")


if __name__ == "__main__":
    sys.exit(main())
