#!/usr/bin/python3
"""patroni-check.py before|after - the standing check of `raftctl maintain` for Patroni. See etcd.md.

before  The primary may go if a replica streams that could replace it. In synchronous mode, only a synchronous standby
        could. A replica may go if there is a primary. With synchronous_mode_strict, a host may go only if a primary and
        a standby are left, because commits would hang otherwise. A standby cluster has no synchronous standbys, so
        these modes do not apply to it.
after   The host is back if it is the primary, or if it streams.

maintain.d/patroni runs it for each configuration, which it names in PATRONICTL_CONFIG_FILE. If that Patroni runs,
PATRONI_PROCESS is its directory in /proc, whose environment overrides the configuration.
It asks the members themselves, because their keys can be one loop_wait old.
"""
from __future__ import annotations

import http.client
import json
import os
import pathlib
import ssl
import subprocess
import sys
import urllib.request
from typing import Any

try:
    import yaml  # type: ignore[import]
except ImportError:
    yaml = None

CONFIG = os.environ.get("PATRONICTL_CONFIG_FILE", "/etc/patroni/config.yml")
PROCESS = os.environ.get("PATRONI_PROCESS")
SOURCE = CONFIG.removeprefix(f"{PROCESS}/root") or f"{PROCESS}/environ"
VARIABLES = {"": ("name", "scope"), "restapi": ("listen", "connect_address", "certfile", "cafile"),
             "ctl": ("insecure", "cacert", "certfile", "keyfile", "keyfile_password")}
PRIMARY = ("primary", "master", "standby_leader")
TIMEOUT_S = 2
NO_YAML = "PyYAML is missing. Install the package python3-yaml (Debian, Ubuntu) or python3-pyyaml (RHEL)"

Json = dict[str, Any]


def read_environment() -> dict[str, str]:
    if not PROCESS:
        return dict(os.environ)
    variables = os.fsdecode(pathlib.Path(PROCESS, "environ").read_bytes()).split("\0")
    return dict(variable.partition("=")[::2] for variable in variables)


def read_configuration() -> Json:
    """Reads a file or a directory of files as Patroni does, and then the variables that override them."""
    variables, path = read_environment(), pathlib.Path(CONFIG)
    texts = [variables.get("PATRONI_CONFIGURATION", "")]
    if CONFIG:
        files = sorted([*path.glob("*.yml"), *path.glob("*.yaml")]) if path.is_dir() else [path]
        texts = [file.read_text(encoding="utf-8-sig") for file in files]
    config: Json = {"restapi": {}, "ctl": {}}
    for text in texts:
        for key, value in dict(yaml.safe_load(text) or {}).items():
            config[key] = {**config[key], **(value or {})} if key in VARIABLES else value
    for section, keys in VARIABLES.items():
        for key in keys:
            if value := variables.get("_".join(filter(None, ("patroni", section, key))).upper()):
                (config[section] if section else config)[key] = value
    return config


def as_patroni_sees(path: str | None) -> str | None:
    return f"{PROCESS}/{'root' if path.startswith('/') else 'cwd/'}{path}" if path and PROCESS else path


def has_keys(scope: str) -> bool:
    keys = subprocess.run(["raftctl", "-q", "list", "--keys-only", "/"], stdout=subprocess.PIPE, check=True).stdout
    return f"/{scope.strip('/')}/".encode() in keys


class Api:
    """Patroni's REST API, with the settings for TLS that patronictl uses."""

    def __init__(self, config: Json) -> None:
        rest, ctl = config["restapi"], config["ctl"]
        if not (address := rest.get("connect_address") or rest.get("listen")):
            raise ValueError("it has neither restapi.connect_address nor restapi.listen")
        self.own = f"{'https' if rest.get('certfile') else 'http'}://{address}"
        tls = ssl.create_default_context(cafile=as_patroni_sees(ctl.get("cacert") or rest.get("cafile")))
        # Python 3.13 sets this flag, which refuses a CA without extensions, as openssl makes it by default.
        tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if is_on(ctl.get("insecure")):
            tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        if certfile := as_patroni_sees(ctl.get("certfile")):
            tls.load_cert_chain(certfile, as_patroni_sees(ctl.get("keyfile")), ctl.get("keyfile_password"))
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                                  urllib.request.HTTPSHandler(context=tls))

    def get(self, url: str) -> Json:
        try:
            with self.opener.open(url, timeout=TIMEOUT_S) as answer:
                return dict(json.load(answer))
        except (OSError, TypeError, ValueError, http.client.HTTPException) as error:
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
        return f"{SOURCE} has the name {name}, but Patroni's members are {', '.join(members)}"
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


def check_member(api: Api, name: object, is_before: bool) -> str | None:
    cluster, settings = api.get(f"{api.own}/cluster"), api.get(f"{api.own}/config")
    if failure := cluster.get("error") or settings.get("error"):
        return f"Patroni does not answer at {failure}"
    urls = {member["name"]: member.get("api_url", "") for member in cluster.get("members", [])}
    name = name or next((other for other, url in urls.items() if url == f"{api.own}/patroni"), None)
    if not name:
        return f"{SOURCE} has no name, and no member of Patroni has the address {api.own}. Set PATRONI_NAME"
    members = {other: api.get(url) for other, url in urls.items()}
    silent = [f". {other} does not answer at {member['error']}"
              for other, member in members.items() if "error" in member]
    reason = objection(str(name), members, settings, is_before)
    return reason and reason + "".join(silent)


def main() -> str | None:
    if sys.argv[1:] == ["--help"]:
        print(__doc__, end="")
        return None
    if sys.argv[1:] not in (["before"], ["after"]):
        return __doc__
    if not yaml:
        return NO_YAML
    try:
        config = read_configuration()
        if PROCESS and not config.get("scope"):
            raise ValueError("it has no scope")
        if PROCESS and not has_keys(str(config["scope"])):
            return None
        api = Api(config)
    except (OSError, TypeError, ValueError, yaml.YAMLError, subprocess.CalledProcessError) as error:
        return f"cannot use Patroni's configuration: {error} ({SOURCE})"
    reason = check_member(api, config.get("name"), sys.argv[1] == "before")
    if PROCESS and not reason:
        print(f"Patroni's cluster {config['scope']} has passed the check")
    return reason


if __name__ == "__main__":
    sys.exit(main())
