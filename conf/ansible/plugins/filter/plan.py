"""The filters of the role. They turn the variables into a plan for each host, and find all reasons against a run."""
import difflib
import glob
import hashlib
import ipaddress
import os
import re
import shlex
import stat
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

Json = dict[str, Any]
Lines = list[list[str]]  # keys and values

NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]*")
LABEL_MAX = 63  # bytes
SOURCES = ("file", "command", "unit")
PROGRAM_KEYS = ("args", "check", "grace", "label", "service", "unsupervised")
KEYS = {"file": PROGRAM_KEYS, "command": PROGRAM_KEYS, "unit": ("check", "grace", "label", "unsupervised")}
# Runs a command without the group $0, and without the capability that this takes. Its other groups stay.
DROP_GROUP = ('gid=$(getent group "$0" | cut -d: -f3); exec setpriv --inh-caps=-setgid --ambient-caps=-setgid '
              '--groups="$(id -G | xargs -n1 | grep -vx "${gid:?}" | paste -sd,)" -- "$@"')
HOOKS = ("ExecCondition", "ExecStartPre", "ExecStartPost", "ExecReload", "ExecStop", "ExecStopPost")
PACKAGES = {"deb": r"raftd(?!-dbgsym).*\.deb|(?!raftd).*\.deb", "rpm": r".*\.rpm",
            "archive": r"(?!raftd-cluster-).*\.tar\.gz"}
PROCESSORS = {"x86_64": "amd64|x86_64", "aarch64": "arm64|aarch64"}
UNIT_TYPES = "service|socket|target|device|mount|automount|swap|timer|path|slice|scope"
OCTAL_KEYS = re.compile(r"mode|\w+Mode|UMask")  # without quotes, YAML turns their 0660 into 432
LISTED_MAX = 16  # names in a setting of [cluster]
VARIABLES = {"application": "raftd_applications", "lock": "raftd_locks"}


class Mistake(Exception):
    """Its text names the variable, and says what to do."""


def is_list(value: object) -> bool:
    return isinstance(value, Sequence) and not isinstance(value, str)


def mapping(value: Any, where: str) -> Json:
    """A variable without a value counts as empty."""
    if value is not None and not isinstance(value, Mapping):
        raise Mistake(f"{where} has to have keys and values, but it is {value!r}")
    return {str(key): each for key, each in (value or {}).items()}


def text(value: Any, where: str) -> str:
    if is_list(value) or isinstance(value, Mapping) or "\n" in str(value).strip():
        raise Mistake(f"{where} has to be one line of text, but it is {value!r}")
    return ("yes" if value else "no") if isinstance(value, bool) else "" if value is None else str(value).strip()


def setting(key: str, value: Any, where: str) -> str:
    """Returns the text of a setting. Refuses a number whose spelling matters, because YAML has lost that spelling."""
    if OCTAL_KEYS.fullmatch(key) and isinstance(value, int) and not isinstance(value, bool):
        raise Mistake(f"{where}.{key} is the number {value}, but it has to be octal digits in quotes, such as '0660'")
    if key == "label" and isinstance(value, float):
        raise Mistake(f"{where}.{key} is the number {value}, but it has to be in quotes, such as '1.10'")
    return text(value, f"{where}.{key}")


def lines(settings: Any, where: str) -> Lines:
    """A list repeats its key."""
    return [[key, setting(key, each, where)] for key, value in mapping(settings, where).items()
            for each in (value if is_list(value) else [value])]


# ---- The member ----

def is_address(name: str) -> bool:
    try:
        return bool(ipaddress.ip_address(name.strip("[]")))
    except ValueError:
        return False


def member_name(host: str, name: str = "") -> str:
    """raftctl would take a name of this form for an address or an id."""
    name = str(name or host)
    return "host-" + re.sub(r"\W+", "-", name).strip("-") if name.isdigit() or is_address(name) else name


def member_names(pairs: Iterable[Sequence[str]]) -> list[str]:
    return [member_name(host, name) for host, name in pairs]


def with_port(address: str) -> str:
    if ":" in address and is_address(address):
        address = f"[{address.strip('[]')}]"
    return address if re.search(r":\d+$", address) else f"{address}:7400"


def settings_of(given: Json, name: str, address: str) -> dict[str, Lines]:
    listen = f"{'[::]' if address.startswith('[') else '0.0.0.0'}:{address.rpartition(':')[2]}"
    sections: Json = {"node": {"name": name, "advertise": address, "listen": listen},
                      "cluster": {"name": given["cluster"]},
                      "tls": {"cert": "/etc/raftd/tls/node.crt", "key": "/etc/raftd/tls/node.key",
                              "ca": "/etc/raftd/tls/ca.crt"}}
    for section, settings in mapping(given["settings"], "raftd_settings").items():
        sections[section] = {**sections.get(section, {}), **mapping(settings, f"raftd_settings.{section}")}
    if is_list(accounts := sections.get("api", {}).get("allow")):  # raftd accepts this key only once
        sections["api"]["allow"] = ", ".join(text(each, "raftd_settings.api.allow") for each in accounts)
    return {section: lines(settings, f"raftd_settings.{section}") for section, settings in sections.items()}


# ---- Applications and locks ----

def find(path: str, directories: list[str]) -> list[str]:
    """Returns the files that match in the first directory that has any."""
    found = (sorted(glob.glob(os.path.join(glob.escape(each), os.path.expanduser(path)))) for each in directories)
    return next(filter(None, ([*filter(os.path.isfile, paths)] for paths in found)), [])


def entries(given: Any, kind: str) -> Iterator[tuple[str, str, Json]]:
    """Yields the name of each entry, its place for a message, and its settings."""
    for name, value in mapping(given, VARIABLES[kind]).items():
        where = f"{VARIABLES[kind]}.{name}"
        settings = {"file": value} if kind == "application" and isinstance(value, str) else mapping(value, where)
        if not NAME.fullmatch(name) or (kind == "application" and re.fullmatch(r"raftd(-.*)?", name)):
            raise Mistake(f"{where}: use only letters, digits and ._- in the name, and not that of raftd's units")
        if settings.get("state", "present") not in ("present", "absent"):
            raise Mistake(f"{where}.state is present or absent, not {settings['state']!r}")
        yield name, where, settings


def source_of(settings: Json, where: str) -> str:
    sources = [key for key in SOURCES if settings.get(key)]
    if len(sources) != 1:
        raise Mistake(f"{where} needs exactly one of {', '.join(SOURCES)}")
    if unknown := {*settings} - {*sources, *KEYS[sources[0]], "state"}:
        raise Mistake(f"{where} has {', '.join(sorted(unknown))}. Beside {sources[0]}, it can have only "
                      f"{', '.join(KEYS[sources[0]])} and state")
    return sources[0]


def word(value: Any, where: str) -> str:
    """An item of a list reaches the program as it is written."""
    line = text(value, where)
    return str(value).lower() if isinstance(value, bool) else value.strip("\n") if isinstance(value, str) else line


def words(value: Any, where: str) -> list[str]:
    try:
        return [word(each, where) for each in value] if is_list(value) else shlex.split(text(value, where))
    except ValueError as error:
        raise Mistake(f"{where}: {error}: {value}") from error


def for_systemd(item: str) -> str:
    """Quotes one word of a unit's setting."""
    item = item.replace("%", "%%")
    return item if re.fullmatch(r"[\w/.,:=@+-]+", item) else '"' + re.sub(r'(["\\])', r"\\\1", item) + '"'


def command_line(items: Iterable[str]) -> str:
    return " ".join(map(for_systemd, items)).replace("$", "$$")


def service_lines(given: Any, where: str) -> Lines:
    """Each item of a list under Environment is one variable, as it is written. All else is in systemd's notation."""
    settings = mapping(given, where)
    if is_list(variables := settings.get("Environment")):
        settings["Environment"] = [*map(for_systemd, words(variables, f"{where}.Environment"))]
    return lines(settings, where)


def take_overrides(settings: Json, where: str) -> dict[str, str]:
    """Removes the keys that override a refusal, and returns them as environment variables. Hosts have them in that
    form, and any other form would change their files and restart their services."""
    variables = {}
    if barriers := " ".join(value for _, value in lines({"barrier": settings.pop("barrier", None)}, where)):
        variables["RAFTCTL_BARRIER"] = barriers
    unsupervised = text(settings.pop("unsupervised", False), f"{where}.unsupervised")
    if unsupervised == "yes":
        variables["RAFTCTL_UNSUPERVISED"] = "yes"
    elif unsupervised != "no":
        raise Mistake(f"{where}.unsupervised is {unsupervised!r}, but it has to be yes or no")
    return variables


def label_of(given: Any, where: str, default: str) -> str:
    label = setting("label", given, where)
    if len(label.encode()) > LABEL_MAX:
        raise Mistake(f"{where}.label has {len(label.encode())} bytes, and the limit is {LABEL_MAX}")
    return label or default


def application(name: str, where: str, settings: Json, directories: list[str]) -> Json:
    """Each version of a file has its own path on the hosts. So copying it changes nothing that runs."""
    file, version, command = None, "", words(settings.get("command"), f"{where}.command")
    if not command:
        file = next(iter(find(glob.escape(text(settings["file"], f"{where}.file")), directories)), None)
        if not file:
            raise Mistake(f"{where}: the controller has no file {settings['file']} in {' or '.join(directories)}. "
                          "For a program that the hosts have, use the key command")
        with open(file, "rb") as content:
            digest = hashlib.sha1(content.read(), usedforsecurity=False).hexdigest()
        command = [f"/opt/{name}/{digest}/{name}"]
        version = digest[:8] if os.path.basename(file) == name else os.path.basename(file)
    label = label_of(settings.get("label"), where, version)
    options = {f"--{key}": text(settings.get(key), f"{where}.{key}") for key in ("grace", "check")}
    arguments = [*(each for pair in options.items() if pair[1] for each in pair), "--", *command,
                 *words(settings.get("args"), f"{where}.args")]
    return {"file": file, "program": command[0], "words": arguments,
            "arguments": command_line(arguments),
            "label": for_systemd(f"RAFTCTL_LABEL={label}") if label else None,
            "service": service_lines(settings.get("service"), f"{where}.service")}


def repeated(values: Iterable[str]) -> list[str]:
    every = [*values]
    return sorted({value for value in every if every.count(value) > 1})


def units_of(locks: Iterable[Lines]) -> list[str]:
    """As for systemctl, a name without a type is that of a service."""
    names = (value for each in locks for key, value in each if key == "unit")
    return [name if re.search(rf"\.({UNIT_TYPES})$", name) else f"{name}.service" for name in names]


def check_locks(locks: dict[str, Lines], applications: Iterable[str]) -> None:
    """Two owners could put one unit or address on different hosts, and it would then work on neither."""
    units = units_of(locks.values())
    addresses = [re.sub(r"/\d+", "", value) for each in locks.values() for key, value in each if key == "address"]
    for each in repeated([*units, *addresses]):
        raise Mistake(f"the locks have {each} twice. Keep it in one lock")
    for name in (name for name in applications if f"{name}.service" in units):
        raise Mistake(f"a lock has {name}.service, but that is the role's unit for the application {name}, which "
                      "follows the leader. To run the program under a lock, install a unit with another name for it")


def lock_unit(name: str) -> str:
    return f"raftd-lock@{name}.service"


def services_of(given: Json) -> Json:
    applications, locks, absent = {}, {}, []
    overrides: dict[str, dict[str, str]] = {}  # by unit
    for kind in VARIABLES:
        for name, where, settings in entries(given[f"{kind}s"], kind):
            older = {key: mapping(given[f"{key}s"], f"raftd_{key}s").get(name) for key in ("check", "service")}
            if kind == "application":
                settings = {**{key: value for key, value in older.items() if value}, **settings}
            if settings.pop("state", "present") == "absent":
                absent.append(name)
            elif kind == "application" and source_of(settings, where) != "unit":
                overrides[f"{name}.service"] = take_overrides(settings, where)
                applications[name] = application(name, where, settings, given["directories"])
            elif name in locks:
                raise Mistake(f"{where}: the application {name} has a unit, so it has a lock of that name already")
            else:
                overrides[lock_unit(name)] = take_overrides(settings, where)
                locks[name] = lines(settings, where)
    check_locks(locks, applications)
    needs = {"programs": [each["program"] for each in applications.values() if not each["file"]],
             "units": units_of(locks.values())}
    return {"applications": applications, "locks": locks, "overrides": overrides, "absent": absent, "needs": needs}


def owns_socket(app: Json) -> bool:
    return dict(app["service"]).get("User") in ("root", "0", "raftd")


def with_socket_group(app: Json, group: str) -> Json:
    """Gives the group to raftctl alone, because it may change the cluster. The program, its check and the unit's other
    commands drop it, unless the inventory gives it to them."""
    given = [name for key, value in app["service"] if key in ("Group", "SupplementaryGroups") for name in value.split()]
    if not group or group in given or owns_socket(app):
        return app
    drop, end = ["sh", "-c", DROP_GROUP, group], app["words"].index("--")
    options = dict(zip(app["words"][:end:2], app["words"][1:end:2]))
    if "--check" in options:
        options["--check"] = shlex.join([*drop, "sh", "-c", options["--check"]])

    def hook(line: str) -> str:
        """With the prefix + or !, a command runs as root. With the prefix :, systemd replaces no variables."""
        found = re.fullmatch(r"([-:]*)([^-:+!@].*)", line)
        if not found:
            return line
        return f"{found[1]}{' '.join(map(for_systemd, drop)) if ':' in found[1] else command_line(drop)} {found[2]}"

    service = [[key, hook(value) if key in HOOKS else value] for key, value in app["service"]]
    service += [[key, "CAP_SETGID"] for key in ("AmbientCapabilities", "CapabilityBoundingSet")
                if key == "AmbientCapabilities" or key in dict(service)]
    arguments = [*(each for pair in options.items() for each in pair), "--", *drop, *app["words"][end + 1:]]
    return {**app, "arguments": command_line(arguments), "service": [*service, ["SupplementaryGroups", group]]}


def socket_group(admin: Lines, applications: Json) -> str:
    """Returns the group that raftctl needs to open the admin socket, or "" if every user can open it. raftd itself
    refuses an invalid mode."""
    settings = dict(admin)
    mode = settings.get("mode", "0666")
    if not re.fullmatch(r"[0-7]+", mode) or int(mode, 8) & stat.S_IWOTH:
        return ""
    if int(mode, 8) & stat.S_IWGRP:
        return settings.get("group") or "raftd"
    for name, each in applications.items():
        if not owns_socket(each):
            raise Mistake(f"raftd_settings.admin.mode is {mode}, so the application {name} could not connect to raftd. "
                          "Use '0660'")
    return ""


def plan(given: Json) -> Json:
    """Returns what one host is to have, or only `mistake`."""
    try:
        name, address = member_name(given["host"], given["name"]), with_port(text(given["address"], "raftd_address"))
        patterns = given["package"] if is_list(given["package"]) else [given["package"]]
        settings, services = settings_of(given, name, address), services_of(given)
        group = socket_group(settings.get("admin", []), services["applications"])
        services["applications"] = {key: with_socket_group(app, group) for key, app in services["applications"].items()}
        return {"name": name, "address": address, "settings": settings, **services,
                "is_learner": given["is_learner"] if isinstance(given["is_learner"], bool) else None,
                "package": ", ".join(map(str, patterns)),
                "packages": [path for pattern in patterns for path in find(str(pattern), given["directories"])]}
    except Mistake as error:
        return {"mistake": str(error)}


def misspelt(names: Iterable[str], known: Sequence[str]) -> list[str]:
    """Returns a hint for each name that is nearly one of the role's variables."""
    pairs = ((name, difflib.get_close_matches(name, known, 1, 0.92)) for name in names if name not in known)
    return [f"The role does not know {name}. Did you mean {close[0]}?" for name, close in pairs if close]


def with_lists(settings: dict[str, Lines], applications: Sequence[Any], locks: Sequence[Any]) -> dict[str, Lines]:
    """Adds `applications` and `locks` to [cluster], from the variables of all hosts. They have to be the same on all
    members, also if a host lacks a service or is off."""
    names: dict[str, set[str]] = {"applications": set(), "locks": set()}
    for kind, variables in (("application", applications), ("lock", locks)):
        for name, _, entry in (each for given in variables for each in entries(given, kind)):
            if entry.get("state") != "absent":
                names["locks" if kind == "lock" or entry.get("unit") else "applications"].add(name)
    left_out = {key for key, _ in settings["cluster"]}
    lists = [[key, ", ".join(sorted(found))] for key, found in names.items()
             if 0 < len(found) <= LISTED_MAX and key not in left_out]
    return {**settings, "cluster": [*settings["cluster"], *lists]}


# ---- The plan beside what the hosts report ----

def package(own: Json, host: Json) -> Json:
    """Returns the kind and the path of the file for this host, or only `mistake`."""
    foreign = "|".join(names for processor, names in PROCESSORS.items() if processor != host["processor"])
    for kind in host["package_kinds"]:
        paths = [path for path in own["packages"] if re.fullmatch(PACKAGES[kind], os.path.basename(path))
                 and not re.search(foreign, os.path.basename(path))]
        if len(paths) > 1:
            return {"mistake": f"raftd_package matches {' and '.join(paths)}. Keep one of these files"}
        if paths:
            return {"kind": kind, "path": paths[0]}
    return {"mistake": f"raftd_package is {own['package']}, which has no {' or '.join(host['package_kinds'])} for "
                       f"{host['processor']}. Put that file there"}


def leftovers(own: Json, host: Json) -> list[Json]:
    """Returns the services that the role has set up on this host, and that its plan lacks."""
    return [{**each, "is_absent": each["name"] in own["absent"]} for each in host["services"]
            if each["name"] not in own[f"{each['kind']}s"]]


def freed_units(own: Json, host: Json) -> list[Json]:
    """Returns each lock of the plan that still holds back units which it no longer has, with those units."""
    kept = {name: {*units_of([settings])} for name, settings in own["locks"].items()}
    locks = ({"name": each["name"], "units": sorted({*each["gated"]} - kept[each["name"]])}
             for each in host["services"] if each["kind"] == "lock" and each["name"] in kept)
    return [lock for lock in locks if lock["units"]]


def checked_as(lock: str, own: Json, host: Json) -> str:
    """Returns the name under which raftctl checks the file of a lock. raftctl refuses a unit that another lock has, so
    a lock that takes over the units of an absent lock is checked under the absent lock's name."""
    units = {*units_of([own["locks"][lock]])}
    return next((old["name"] for old in leftovers(own, host) if old["is_absent"] and units & {*old["gated"]}), lock)


def drop_ins(own: Json) -> list[Json]:
    """Returns a file for each override, because one may have to be added early while another one is removed late."""
    return [{"path": f"/etc/systemd/system/{unit}.d/raftd-role-{variable}.conf",
             "setting": for_systemd(f"{variable}={value}")}
            for unit, variables in own["overrides"].items() for variable, value in variables.items()]


def assignments(own: Json, unit: str) -> list[str]:
    return [f"{variable}={value}" for variable, value in own["overrides"][unit].items()]


def lock_check(lock: str, own: Json, host: Json, away: Sequence[str]) -> str:
    """Returns the command line that checks the file %s of a lock."""
    return shlex.join(["env", *assignments(own, lock_unit(lock)), "raftctl", "lock",
                       lock if away else checked_as(lock, own, host), "--config", "%s", "--dry-run"])


def application_checks(own: Json) -> list[Json]:
    """Returns a check for the module `validate` for each application. What raftctl accepts depends on its user."""
    checks = []
    for name, each in own["applications"].items():
        user = dict(each["service"]).get("User")
        variables = [word for key, value in each["service"] if key == "Environment"
                     for word in re.findall(r"\bRAFTCTL_UNSUPERVISED=\w+", value)]
        checks.append({"name": f"the application {name}", "is_privileged": user in ("root", "0"),
                       "command": shlex.join(["env", *variables, *assignments(own, f"{name}.service"), "raftctl",
                                              "exec", "--dry-run", "--name", name, *each["words"]])})
    return checks


def objections_of_units(own: Json, host: Json) -> Iterator[str]:
    """A lock cannot have a unit that this run deletes, or that another lock still holds back."""
    wanted = {*own["needs"]["units"]}
    for old in (each for each in leftovers(own, host) if each["kind"] == "application" and each["unit"] in wanted):
        yield (f"a lock has {old['unit']}, but that is the role's unit for the application {old['name']}. To run the "
               "program under a lock, install a unit with another name for it")
    for lock in freed_units(own, host):
        yield from (f"{unit} cannot leave the lock {lock['name']} and enter another one in the same run. Run the role "
                    "once with that unit in no lock" for unit in lock["units"] if unit in wanted)


def objections_of_host(own: Json, host: Json, away: Sequence[str]) -> Iterator[str]:
    """A new service may be an old one with another name, and raftd would let both be active. The role keeps the files
    of a stopped service while a host is away, so a later run still finds it."""
    present = {(each["kind"], each["name"]) for each in host["services"] if each["is_enabled"]}
    new = ", ".join(name for kind in VARIABLES for name in own[f"{kind}s"] if (kind, name) not in present)
    for old in leftovers(own, host) if new else []:
        if old["is_enabled"] and not old["is_absent"]:
            yield (f"{new} is new, and the {old['kind']} {old['name']} still runs, which the inventory lacks. If one "
                   f"replaces the other, both would be active. Set {VARIABLES[old['kind']]}.{old['name']} to "
                   "{state: absent}, or list it again")
        elif away:
            yield (f"{new} is new, and {old['name']} cannot be stopped on {', '.join(away)}, so both could be active. "
                   "Run this when all hosts of the group are reachable, without --limit")
    yield from objections_of_units(own, host)
    yield from (f"the host has no {what}. Install that first" for what in host["lacks"])
    yield from filter(None, [package(own, host).get("mistake")])


def names_of(given: Any) -> list[str]:
    """Accepts a list, or names with commas between them, which is what `-e NAME=VALUE` passes."""
    return [str(each) for each in given] if is_list(given) else re.findall(r"[^,\s]+", str(given or ""))


def unlisted(hosts: Mapping[str, Json], group: Json) -> list[Json]:
    """Returns the members that are no hosts of the group, and for each whether raftd_remove names it. A host that was
    renamed is known by its id."""
    statuses = [host["status"] for host in hosts.values() if host["status"]]
    newest: Json = max(statuses, key=lambda status: (bool(status["leader"]), status["term"]),
                       default={"members": []})
    ids = {status["node"]["id"] for status in statuses}
    return [{**each, "name": each["name"] or str(each["id"]),
             "is_named": bool({each["name"], str(each["id"])} & {*names_of(group["remove"])})}
            for each in newest["members"] if each["name"] not in group["names"] and each["id"] not in ids]


def member_changes(plans: Mapping[str, Json], hosts: Mapping[str, Json], group: Json) -> list[Json]:
    """Returns the commands of raftctl that change the membership as the inventory asks, in a safe order: the cluster
    gains voters before it loses any. It loses none while a host is away, because that host may be the replacement.
    With replace_voter_after, raftd owns the roles, so raftd_learner matters only when a host joins."""
    sets_roles = not any(dict(own["settings"]["cluster"]).get("replace_voter_after") for own in plans.values())
    changes = [{"command": "remove-server", "id": each["id"], "name": each["name"]}
               for each in unlisted(hosts, group) if each["is_named"]]
    for name, host in hosts.items():
        status = host["status"] or {"members": []}
        for own in (each for each in status["members"] if each["id"] == status["node"]["id"]):
            is_voting = own["role"] == "voter" or bool(own.get("auto_promote"))
            if sets_roles and plans[name]["is_learner"] is is_voting:
                changes.append({"command": "demote" if is_voting else "promote", "id": own["id"], "name": own["name"]})
    return [{**each, "is_deferred": command != "promote" and bool(group["away"])}
            for command in ("promote", "demote", "remove-server") for each in changes if each["command"] == command]


def failures_to_tolerate(status: Json, names: Sequence[str], in_maintenance: Sequence[str]) -> int:
    """Returns the number of failures that the cluster has to survive after a run: one, if the group has enough voters
    beside the hosts that are in maintenance."""
    voters = sum(each["role"] == "voter" and each["name"] in names for each in status["members"])
    return int((voters - 1) // 2 > len(in_maintenance))


def numbers(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)]


def old_release(host: Json, previous: str) -> str:
    """Returns an objection if the host or a member has a release that cannot be upgraded host by host. The members
    count too, because their hosts may be outside this run."""
    members = host["status"]["members"] if host["status"] else []
    versions = [host["installed"], host["running"], *(each.get("version") for each in members if each.get("answers"))]
    oldest = min(filter(None, versions), key=numbers, default=previous)
    if numbers(oldest) >= numbers(previous):
        return ""
    return (f"the cluster has raftd {oldest}, but the role can upgrade only {previous} or later. Stop and upgrade "
            "the cluster as a whole, as upgrading.md describes, and then run the role again")


def objections_of_group(plans: Mapping[str, Json], hosts: Mapping[str, Json], group: Json) -> Iterator[str]:
    for value in repeated(group["names"]):
        yield f"Two hosts have the name {value}. Set raftd_name for each host"
    for value in repeated(own["address"] for own in plans.values()):
        yield f"Two hosts have the address {value}. Set raftd_address for each host"
    clusters = {host["status"]["cluster"]["id"]: name for name, host in hosts.items()
                if host["status"] and host["status"]["role"]}
    if len(clusters) > 1:
        yield f"{' and '.join(clusters.values())} are members of different clusters. Give each cluster its own group"
    if len(plans) == len(group["names"]) and all(own["is_learner"] for own in plans.values()):
        yield "All hosts have raftd_learner, but a cluster needs a voter. Set it only for single hosts"
    kept = [each["name"] for each in unlisted(hosts, group) if each["answers"] and not each["is_named"]]
    if kept and not group["away"]:
        yield (f"The group lacks members that answer: {', '.join(kept)}. List them in the group. To remove them "
               f"from the cluster, set raftd_remove to [{', '.join(kept)}]")


def objections(plans: Mapping[str, Json], hosts: Mapping[str, Json], group: Json) -> list[str]:
    """Returns each reason against the run once, with the hosts that have it."""
    found: dict[str, list[str]] = {}
    mistakes = {name: own.get("mistake") or old_release(hosts[name], group["previous"]) for name, own in plans.items()}
    is_checkable = not any(mistakes.values())  # the other checks need all plans, and the status of a supported release
    for name, own in plans.items():
        for reason in objections_of_host(own, hosts[name], group["away"]) if is_checkable else [mistakes[name]]:
            found.setdefault(reason or "", []).append(name)
    return [*(f"On {', '.join(names)}: {reason}." for reason, names in found.items() if reason),
            *(f"{reason}." for reason in (objections_of_group(plans, hosts, group) if is_checkable else []))]


class FilterModule:
    def filters(self) -> dict[str, Callable[..., Any]]:
        functions: list[Callable[..., Any]] = [
            application_checks, drop_ins, failures_to_tolerate, freed_units, leftovers, lock_check, member_changes,
            member_names, misspelt, names_of, objections, package, plan, unlisted, with_lists]
        return {each.__name__: each for each in functions}
