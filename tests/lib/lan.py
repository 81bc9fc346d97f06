"""Hosts on one Ethernet: network namespaces, and a bridge in the namespace of the caller. Use harness.new_network()."""
import ctypes
import pathlib
import select
import socket
import struct
import subprocess
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Self

from harness import wait_until
from shaped import hold_namespace

BRIDGE_ADDRESS = "10.0.0.254"
FLOATING_IPV6 = "fd00::100/120"  # the range for floating addresses
INDEXES = 1000  # the index of an interface ends with the number of its host
RTM_NEWADDR, RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR, IFA_ADDRESS = 20, 0x10, 0x100, 1
SOL_NETLINK, NETLINK_LISTEN_ALL_NSID = 270, 8
ETH_P_ALL, ETH_P_IPV6, SO_ATTACH_FILTER = 3, 0x86dd, 26
SOLICITATION, ADVERTISEMENT = 135, 136


def ip(commands: str, prefix: list[str] | None = None) -> str:
    return subprocess.check_output([*(prefix or []), "ip", "-batch", "-"], input=commands.replace("; ", "\n"),
                                   text=True)


def make_bridge() -> None:
    ip(f"link add name lan address 02:00:00:00:00:fe type bridge; address add {BRIDGE_ADDRESS}/24 dev lan; "
       "link set lan up")


class Host:
    """Host N has the interface ethN with the address 10.0.0.N. Its other end is portN of the bridge."""

    def __init__(self, number: int, network: str = "10.0.0") -> None:
        self.number = number
        self.address, self.interface, self.port = f"{network}.{number}", f"eth{number}", f"port{number}"
        self.port_options = ""  # the bridge forgets them in a cut
        self.holder = hold_namespace()
        self.inside = ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net"]  # the words before a command
        self.ports: dict[str, str] = {}  # the other end of each interface
        self.plug(self.interface, self.port, INDEXES + number)
        self.ip(f"address add {self.address}/24 dev {self.interface}")

    def ip(self, commands: str) -> str:
        return ip(commands, self.inside)

    def has(self, address: str) -> bool:
        return f" {address}/" in self.ip("address")

    def until_reported(self, address: str, is_reported: Callable[[], bool]) -> None:
        """The kernel reports a new IPv6 address from a work queue, so a witness can learn of it after raftctl's log."""
        if ":" in address:
            wait_until(lambda: not self.has(address) or is_reported(), 30, f"the kernel reports {address}")

    @property
    def mac(self) -> str:
        return self.ip(f"link show {self.interface}").partition("link/ether ")[2][:17]

    def plug(self, interface: str, port: str, index: int) -> None:
        ip(f"link add name {port} index {INDEXES ** 2 + index} up master lan type veth "
           f"peer name {interface} index {index} netns {self.holder.pid}")
        ip(f"link set {interface} up", self.inside)
        self.ports[interface] = port

    def add_second_interface(self) -> None:
        """It has no address, and its other end is not on the bridge."""
        self.plug("second", f"side{self.number}", 2 * INDEXES + self.number)
        ip(f"link set side{self.number} nomaster")

    def add_ipv6(self, network: str = "fd00:") -> None:
        self.ip(f"address add {network}:{self.number}/64 dev {self.interface} nodad")

    def cut(self) -> None:
        """The switch drops its packets. The host's link stays up, so it notices nothing."""
        ip(f"link set {self.port} nomaster")

    def join(self) -> None:
        ip(f"link set {self.port} master lan")
        if self.port_options:
            ip(f"link set {self.port} type bridge_slave {self.port_options}")

    def forget_addresses(self) -> None:
        """As a kernel does that loses power."""
        ip(f"address flush dev {self.interface} secondary; address flush dev {self.interface} to {FLOATING_IPV6}",
           self.inside)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.holder.kill()
        self.holder.communicate()


def with_checksum(data: bytes, offset: int, pseudo_header: bytes = b"") -> bytes:
    """The sum of all words in ones' complement is the remainder of the whole number."""
    checksum = 0xffff - int.from_bytes(pseudo_header + data) % 0xffff
    return data[:offset] + checksum.to_bytes(2) + data[offset + 2:]


def open_wire(code: list[tuple[int, int, int, int]]) -> socket.socket:
    """For all interfaces. It gets the frames that this classic BPF program passes, before the bridge takes them."""
    wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.htons(ETH_P_ALL))
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *line) for line in code))
    wire.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", len(code), ctypes.addressof(program)))
    return wire


class AnsweringSwitch(threading.Thread):
    """The bridge answers for an address from its table, as a switch with ARP suppression does. The kernel does that for
    ARP. It answers no solicitation without a source, so this thread does."""

    def __init__(self, hosts: Iterable[Host]) -> None:
        super().__init__()
        pathlib.Path("/proc/sys/net/ipv4/conf/lan/arp_accept").write_text("1")
        self.ports: set[str] = set()
        for host in hosts:
            host.port_options = "proxy_arp_wifi on"
            host.join()
            self.ports.add(host.port)
        self.table: dict[bytes, bytes] = {}  # for IPv6
        load_byte, jump_if_at_least, end = 0x30, 0x35, 0x06
        self.wire = open_wire([(load_byte, 0, 0, 54), (jump_if_at_least, 0, 2, SOLICITATION),
                               (jump_if_at_least, 1, 0, ADVERTISEMENT + 1), (end, 0, 0, 256), (end, 0, 0, 0)])
        self.ends = False

    def knows(self, address: str) -> str:
        if ":" in address:
            return self.table.get(socket.inet_pton(socket.AF_INET6, address), b"").hex(":")
        return subprocess.getoutput(f"ip neighbour show {address} dev lan").partition("lladdr ")[2][:17]

    def teach(self, address: str, host: Host, mac: str) -> None:
        subprocess.run(["bridge", "fdb", "replace", mac, "dev", host.port, "master", "dynamic"], check=True)
        if ":" in address:
            self.table[socket.inet_pton(socket.AF_INET6, address)] = bytes.fromhex(mac.replace(":", ""))
        else:
            ip(f"neighbour replace {address} dev lan lladdr {mac} nud stale")

    def run(self) -> None:
        while not self.ends:
            if select.select([self.wire], [], [], 0.1)[0]:
                frame, (port, protocol, direction, *_) = self.wire.recvfrom(256)
                if (port in self.ports and protocol == ETH_P_IPV6 and frame[20] == socket.IPPROTO_ICMPV6
                        and direction != socket.PACKET_OUTGOING):
                    self.take(frame, port, direction == socket.PACKET_MULTICAST)

    def take(self, frame: bytes, port: str, is_multicast: bool) -> None:
        target = frame[62:78]
        if frame[54] == ADVERTISEMENT and is_multicast:
            self.table[target] = frame[6:12]
        elif is_multicast and not any(frame[22:38]) and (mac := self.table.get(target)):
            ends = target + socket.inet_pton(socket.AF_INET6, "ff02::1")
            body = struct.pack("!B3xB3x16sBB6s", ADVERTISEMENT, 0x20, target, 2, 1, mac)
            head = struct.pack("!HIHBB", ETH_P_IPV6, 6 << 28, len(body), socket.IPPROTO_ICMPV6, 255) + ends
            body = with_checksum(body, 2, ends + struct.pack("!II", len(body), socket.IPPROTO_ICMPV6))
            self.wire.sendto(bytes.fromhex("333300000001") + mac + head + body, (port, 0))

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ends = True
        self.join()
        self.wire.close()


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
