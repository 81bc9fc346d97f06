"""Hosts on one Ethernet: network namespaces, and a bridge in the namespace of the caller. Use harness.new_network()."""
import socket
import struct
import subprocess
from collections.abc import Iterator
from typing import Self

from shaped import hold_namespace

BRIDGE_ADDRESS = "10.0.0.254"
RTM_NEWADDR, RTMGRP_IPV4_IFADDR, IFA_LOCAL, IFA_LABEL = 20, 0x10, 2, 3
SOL_NETLINK, NETLINK_LISTEN_ALL_NSID = 270, 8


def ip(commands: str, prefix: list[str] | None = None) -> None:
    subprocess.run([*(prefix or []), "ip", "-batch", "-"], input=commands.replace("; ", "\n"), text=True, check=True)


def make_bridge() -> None:
    ip(f"link add name lan address 02:00:00:00:00:fe type bridge; address add {BRIDGE_ADDRESS}/24 dev lan; "
       "link set lan up")


class Host:
    """Host N has the interface ethN with the address 10.0.0.N."""

    def __init__(self, number: int) -> None:
        self.number = number
        self.address, self.interface, self.port = f"10.0.0.{number}", f"eth{number}", f"port{number}"
        self.holder = hold_namespace()
        self.inside = ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net"]  # the words before a command
        ip(f"link add name {self.port} up master lan type veth peer name {self.interface} netns {self.holder.pid}")
        ip(f"address add {self.address}/24 dev {self.interface}; link set {self.interface} up", self.inside)

    def cut(self) -> None:
        """The switch drops its packets. The host's link stays up, so it notices nothing."""
        ip(f"link set {self.port} nomaster")

    def join(self) -> None:
        ip(f"link set {self.port} master lan")

    def forget_addresses(self) -> None:
        """As a kernel does that loses power."""
        ip(f"address flush dev {self.interface} secondary", self.inside)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.holder.kill()
        self.holder.communicate()


def attributes(data: bytes) -> Iterator[tuple[int, bytes]]:
    while data:
        length, kind = struct.unpack_from("HH", data)
        yield kind, data[4:length]
        data = data[(length + 3) & ~3:]


class AddressEvents(socket.socket):
    """The kernel reports each change of an address on any host to this one socket. So the changes of all hosts are in
    their true order, and none is missed: a full queue is an error."""

    def __init__(self) -> None:
        super().__init__(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
        self.setsockopt(SOL_NETLINK, NETLINK_LISTEN_ALL_NSID, 1)
        self.bind((0, RTMGRP_IPV4_IFADDR))

    def read(self) -> tuple[str, str, bool]:
        """The address, its interface, and whether that has the address now."""
        message = self.recv(4096)
        found = dict(attributes(message[24:]))
        return (socket.inet_ntoa(found[IFA_LOCAL]), found[IFA_LABEL].rstrip(b"\0").decode(),
                struct.unpack_from("IH", message)[1] == RTM_NEWADDR)
