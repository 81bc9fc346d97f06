"""The services of test_truth(): patient.py in each way to run a service, set up as the examples say."""
import pathlib
import shutil

import units
from applications import leader_app
from hosts import Host, Hosts
from planned.clients import Client, Writer, to_server
from planned.kinds import DOCUMENTS, Kind, write
from stories import ENABLED

CHECK_START_S = 40  # the default would only make the run longer
CHECK = "#!/bin/bash\nexec 3<>/dev/tcp/127.0.0.1/$1 && echo check >&3 && read -r <&3\n"


class Service(Kind):
    way: str
    has_check = False
    is_listed = False

    def __init__(self, hosts: Hosts, name: str, port: int) -> None:
        super().__init__(hosts)
        self.name, self.port, self.unit = name, port, f"{name}.service"
        self.program = f"/usr/bin/python3 /shared/patient.py {name} {port}"
        self.check = f"/usr/local/bin/check {port}"

    def install(self, host: Host) -> None:
        shutil.copy(pathlib.Path(__file__).with_name("patient.py"), host.shared)
        (host.shared / "troubles").mkdir(exist_ok=True)
        (host.shared / "troubles").chmod(0o777)
        write(host, {"/usr/local/bin/check": CHECK})
        (host.root / "usr/local/bin/check").chmod(0o755)
        host.conf().write_text(host.conf().read_text().replace("#show_locks = ", "show_locks = "))

    def clients(self) -> list[Client]:
        return [Writer(self.record, to_server(host.address, self.port)) for host in self.hosts]

    def afflict(self, host: Host, trouble: str) -> None:
        """With one of the troubles of patient.py, or with none."""
        file = host.shared / f"troubles/{self.name}-{host}"
        file.with_suffix(".new").write_text(trouble)
        file.with_suffix(".new").rename(file)

    def signal(self, host: Host, name: str) -> None:
        """To the last copy that has started on this host, if it still runs."""
        host.run("sh", "-c", f"kill -{name} $(cat /shared/troubles/{self.name}-{host}.pid)", check=False)


class Exec(Service):
    way, has_check = "exec --name --check", True
    follows_leader = is_listed = True

    def install(self, host: Host) -> None:
        super().install(host)
        options = f"--check '{self.check}' --check-start {CHECK_START_S}s"
        write(host, {self.unit: leader_app(host, self.program, options, "root", "root")})


class Sidecar(Service):
    way = "a named sidecar"
    follows_leader = is_listed = True

    def install(self, host: Host) -> None:
        super().install(host)
        text = (host.root / DOCUMENTS / "examples/sidecar.service").read_text()
        write(host, {self.unit: text.replace("=/usr/local/bin/sidecar.py", f"={self.program} sidecar")
                                    .replace("DynamicUser=yes", "User=nobody")})

    def has_standbys(self, hosts: Hosts) -> bool:
        """The unit is active before the program has announced itself."""
        return all(host.run("ss", "-Hltn", f"sport = {self.port}") for host in hosts)


class Lock(Service):
    way, has_check = "a lock with a unit", True

    def __init__(self, hosts: Hosts, name: str, port: int) -> None:
        super().__init__(hosts, name, port)
        self.unit, self.queue = f"raftd-lock@{name}", f"{name}/"

    def install(self, host: Host) -> None:
        super().install(host)
        units.write_file(host, self.name, f"unit = {self.name}.service\ncheck = {self.check}\n"
                                          f"check_start = {CHECK_START_S}s\n")
        write(host, {f"{self.name}.service": f"[Service]\nExecStart={self.program}\n"})


class EtcdLock(Service):
    way, is_listed = "a listed etcd lock", True

    def __init__(self, hosts: Hosts, name: str, port: int) -> None:
        super().__init__(hosts, name, port)
        self.queue = f"{name}/"

    def install(self, host: Host) -> None:
        super().install(host)
        host.edit(("#lease_cgroup = system.slice/lavinmq.service", f"lease_cgroup = system.slice/{self.unit}"))
        host.edit(("#locks = ", f"locks = {self.name}\n#"))
        write(host, {self.unit: "[Unit]\nAfter=raftd.service\nStartLimitIntervalSec=0\n[Service]\nRestart=always\n"
                                f"RestartSec=1\nExecStart={self.program} etcd\n{ENABLED}"})


BYSTANDERS = ("web", "cache")  # they have no trouble of their own


def all_services(hosts: Hosts) -> list[Kind]:
    return [Exec(hosts, "billing", 7011), Sidecar(hosts, "mail", 7012), Lock(hosts, "ledger", 7013),
            EtcdLock(hosts, "queue", 7014), Exec(hosts, "web", 7015), Lock(hosts, "cache", 7016)]
