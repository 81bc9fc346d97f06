"""The installed example units, as a user would edit them."""
from hosts import Host


def leader_app(host: Host, program: str, options: str = "", user: str = "nobody", group: str = "nogroup") -> str:
    """The installed example, as a user would edit it."""
    text = (host.root / "usr/share/doc/raftd/examples/leader-app.service").read_text()
    for old, new in (("--reuid=app --regid=app", f"--reuid={user} --regid={group}"),
                     ("-x /usr/bin/app", f"-x {program.split()[0]}"), ("%N -- ", f"%N {options} -- "),
                     ("/usr/bin/app", program)):
        text = text.replace(old, new)
    return text


def install_leader_app(host: Host, program: str, options: str = "") -> None:
    host.unit("leader-app.service", leader_app(host, program, options))


def install_lock_app(host: Host, program: str, argument: str = "") -> None:
    """The installed example. With this TTL, only a release lets the next copy start."""
    text = (host.root / "usr/share/doc/raftd/examples/lock-app.service").read_text()
    host.unit("lock-app.service", text.replace("--reuid=app --regid=app", "--reuid=nobody --regid=nogroup")
              .replace("-- setpriv $AS_APP /usr/bin/app", f"--ttl 1h -- setpriv $AS_APP {program} {argument}")
              .replace("/usr/bin/app", program))
