"""The steps of docs/upgrading.md, which also lead back."""
import pathlib
import shutil

from hosts import Host, on_each
from planned import steps
from planned.campaigns import Case, on_all
from planned.cluster import Cluster
from planned.rounds import Round


def to(package: pathlib.Path) -> Case:
    def install(host: Host) -> None:
        shutil.copy(package, host.root / "root/raftd.deb")
        host.install()

    def prepare(cluster: Cluster) -> Round:
        cluster.members[0].shell("raftctl health --tolerates 1; raftctl backup /var/backups/raftd.backup")
        on_each(cluster.members, install)
        on_each(cluster.members, lambda host: host.shell("raftd --check-config; raftctl health --tolerates 1"))
        return Round(on_all(steps.UPGRADE, cluster.members))
    return Case("upgrade", package.name, prepare)
