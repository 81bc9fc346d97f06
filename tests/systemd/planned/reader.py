"""An operator who follows the page recovery.md of the installed package, and types its blocks as they are written.

A reader adds only what the page says in sentences, such as the choice of a node."""
import re
import shutil
from collections.abc import Callable

import members
from harness import SLOWDOWN
from hosts import Host, Hosts, allow_ssh
from planned.cluster import Cluster
from planned.kinds import DOCUMENTS
from planned.terminal import type_line
from recovery_page import INVITE, RESET, blocks, exchanged, status_of, steps, with_ids, without

LINE_S = 150 + 30 * SLOWDOWN  # systemd may have to kill an application
CA_KEY = "etc/raftd/tls/ca.key"
DATA = "/var/lib/raftd"
STOPPING = "Stopping everything"

Outputs = dict[Host, str]


def keep_key(founder: Host) -> None:
    """As docs/tls.md asks."""
    shutil.copy(founder.root / CA_KEY, founder.shared)


def form(hosts: Hosts) -> None:
    """By the README, with TLS."""
    allow_ssh(hosts)
    members.form(hosts[:3])
    keep_key(hosts[0])


def has_data(host: Host) -> bool:
    return any((host.root / DATA[1:]).glob("*/*"))


def newest(checks: Outputs) -> Host:
    def position(host: Host) -> list[int]:
        return [*map(int, re.findall(r"^newest +last_term (\d+), last_index (\d+)", checks[host], re.M)[0])]
    return max(checks, key=position)


class Reader:
    def __init__(self, cluster: Cluster, page: str) -> None:
        self.cluster, self.page = cluster, page

    def blocks(self, title: str) -> list[str]:
        return blocks(title, self.page)

    def steps(self, block: str) -> list[tuple[int, str]]:
        """The hosts that are off are left out, also from each list."""
        for host in self.cluster.off:
            block = without(block, host.number)
        return steps(block)

    def type(self, *texts: str) -> Outputs:
        """Returns what the blocks have printed on each host."""
        outputs: Outputs = {}
        for number, command in (step for block in texts for step in self.steps(block)):
            host = self.cluster.hosts[number - 1]
            line = with_ids(command, lambda n: self.cluster.hosts[n - 1].id())
            shell = ["env", f"APPLICATIONS={self.cluster.units(host)}", "SCOPE=test", "bash", "-o", "pipefail", "-c"]
            outcome = type_line(host, line, LINE_S, shell=shell)
            assert outcome.status == status_of(line), f"on {host}: {outcome}"
            outputs[host] = outputs.get(host, "") + outcome.output
        return outputs

    def type_on(self, hosts: Hosts, *texts: str) -> Outputs:
        names = " ".join(host.name for host in hosts)
        return self.type(*(re.sub("^# on .*", f"# on {names}", block) for block in texts))

    def stop_everything(self) -> None:
        self.type(*self.blocks(STOPPING))

    def boot(self, hosts: Hosts) -> None:
        for host in hosts:
            self.cluster.power_on([host])
            self.type_on([host], *self.blocks(STOPPING))

    def invite(self, host: Host, member: Host) -> None:
        """The page's web3 is `host`, and its web1 is `member`."""
        block = exchanged(INVITE, 3, host.number)
        block = exchanged(block, steps(block)[0][0], member.number)
        key = member.root / CA_KEY
        if not key.exists() or key.read_text() != (self.cluster.shared / "ca.key").read_text():
            block = block.replace(" | ", " --ca-key /shared/ca.key | ")
        self.type(block)

    def reset(self, host: Host) -> None:
        """If the data directory is empty, the operator only stops raftd."""
        self.type_on([host], RESET if has_data(host) else RESET.partition("raftctl reset")[0])

    def rebuild(self, host: Host, member: Host) -> None:
        self.reset(host)
        self.invite(host, member)

    def recover(self, title: str, after_check: Callable[[], None] = lambda: None,
                edit: Callable[[str], str] = lambda block: block) -> None:
        """The page's web1 has the newest data."""
        texts = [*map(edit, self.blocks(title))]
        at = next(i for i, block in enumerate(texts) if "raftctl check" in block)
        self.stop_everything()
        self.type(*texts[:at])
        first = newest(self.type(texts[at]))
        after_check()
        self.type(*(exchanged(block, 1, first.number) for block in texts[at + 1:]))

    def back_up_from_memory(self) -> None:
        """If no leader confirms web1's backup, each member makes one, and web1 gets that of the highest revision."""
        (_, line), = self.steps(*self.blocks("Lost or damaged files"))
        first, *others = self.cluster.survivors()
        outcomes = {first: type_line(first, line, LINE_S)}
        if outcomes[first].status != 0:
            outcomes |= {host: type_line(host, line, LINE_S) for host in others}
        for host, outcome in outcomes.items():
            assert outcome.status == 0 or "no leader has confirmed" in outcome.output, f"on {host}: {outcome}"
        best = max(outcomes, key=lambda host: int(re.findall(r"revision (\d+)", outcomes[host].output)[0]))
        if best != first:
            shutil.copy(*(host.root / line.split()[-1][1:] for host in (best, first)))

    def restore(self, replace_hosts: Callable[[], None] | None = None) -> None:
        """On new hosts, there is no old data to move away."""
        *stop, move, restore, _ = self.blocks("Restore from a backup")
        self.stop_everything()
        self.type(*stop)
        if replace_hosts:
            replace_hosts()
        else:
            self.type(move)
        self.type(restore)
        for host in self.cluster.survivors()[1:]:
            self.invite(host, self.cluster.members[0])
        self.start_applications()

    def resume(self, kept: Hosts) -> None:
        """The block of the section "Two clusters"."""
        self.stop_everything()
        self.type_on(kept, *self.blocks("Two clusters"))

    def keep_cluster(self, kept: Hosts) -> None:
        others = [host for host in self.cluster.members if host not in kept]
        self.resume(kept)
        if (kept[0].root / CA_KEY).exists():
            keep_key(kept[0])
        for host in others:
            self.reset(host)
        for host in others:
            self.invite(host, kept[0])
        self.create_missing_keys(kept[0])
        self.start_applications()

    def create_missing_keys(self, member: Host) -> None:
        """A script whose key is missing refuses, and prints a command that creates it. An application that has run on
        the new cluster may have created its key there."""
        keys = [each["key"] for each in member.ctl("list", "--keys-only")["kvs"]]
        steps_and_keys = zip(self.steps(self.blocks("Patroni and LavinMQ")[0]), ("/initialize", "/isr"), strict=True)
        for number, line in (step for step, end in steps_and_keys if not any(key.endswith(end) for key in keys)):
            outcome = type_line(self.cluster.hosts[number - 1], line, LINE_S)
            commands = re.findall(r"^  (raftctl put .*\S)", outcome.output, re.M)
            assert outcome.status == 1 and len(commands) == 1, f"the script does not ask for its key: {outcome}"
            self.type(f"# on web{number}\n{commands[0]}")

    def start_applications(self) -> None:
        """Each script names a host, and each line of the next block is for one of them."""
        choose, start_first, start = *self.blocks("Patroni and LavinMQ"), *self.blocks("Starting the applications")
        said = "".join(self.type(choose).values())
        named = re.findall(r"^web(\d) has to start first: ", said, re.M)
        leader = self.cluster.members[0].shell(self.cluster.kinds["patroni"].view)
        assert f"web{named[0]}" in leader, f"the key that Patroni reads names {leader}, and not the choice: {said}"
        for number, (_, line) in zip(named, steps(start_first), strict=True):
            self.type(f"# on web{number}\n{line}")
        self.type(start)


def reader_of(cluster: Cluster) -> Reader:
    return Reader(cluster, (cluster.members[0].root / DOCUMENTS / "recovery.md").read_text())
