"""Hosts on one Ethernet: network namespaces, and a bridge in the namespace of the caller. Use harness.new_network()."""
import socket
import struct
import subprocess
from collections.abc import Iterator
from typing import Self

from shaped import hold_namespace

BRIDGE_ADDRESS = "10.0.0.254"
FLOATING_IPV6 = "fd00::100/120"  # the range for floating addresses
INDEXES = 1000  # the index of an interface ends with the number of its host
RTM_NEWADDR, RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR, IFA_ADDRESS = 20, 0x10, 0x100, 1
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
        self.ports: dict[str, str] = {}  # the other end of each interface
        self.plug(self.interface, self.port, INDEXES + number)
        ip(f"address add {self.address}/24 dev {self.interface}", self.inside)

    def plug(self, interface: str, port: str, index: int) -> None:
        ip(f"link add name {port} index {INDEXES ** 2 + index} up master lan type veth "
           f"peer name {interface} index {index} netns {self.holder.pid}")
        ip(f"link set {interface} up", self.inside)
        self.ports[interface] = port

    def add_second_interface(self) -> None:
        """It has no address, and its other end is not on the bridge."""
        self.plug("second", f"side{self.number}", 2 * INDEXES + self.number)
        ip(f"link set side{self.number} nomaster")

    def add_ipv6(self) -> None:
        ip(f"address add fd00::{self.number}/64 dev {self.interface} nodad", self.inside)

    def cut(self) -> None:
        """The switch drops its packets. The host's link stays up, so it notices nothing."""
        ip(f"link set {self.port} nomaster")

    def join(self) -> None:
        ip(f"link set {self.port} master lan")

    def forget_addresses(self) -> None:
        """As a kernel does that loses power."""
        ip(f"address flush dev {self.interface} secondary; address flush dev {self.interface} to {FLOATING_IPV6}",
           self.inside)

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
        self.bind((0, RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR))

    def read(self) -> tuple[str, int, bool]:
        """The address, the number of its host, and whether that has the address now."""
        message = self.recv(4096)
        kind, family, index = struct.unpack_from("4xH10xB3xI", message)
        address = socket.inet_ntop(family, dict(attributes(message[24:]))[IFA_ADDRESS])
        return address, index % INDEXES, kind == RTM_NEWADDR
