"""Plain connections to a node, and ways to damage what is sent over them."""
import socket
import struct


def flip(rng, data):
    at = rng.randrange(len(data))
    return data[:at] + bytes([data[at] ^ 1 << rng.randrange(8)]) + data[at + 1:]


def cut(rng, data):
    at = rng.randrange(len(data))
    return data[:at] + data[at + rng.randrange(1, 12):]


def insert(rng, data):
    at = rng.randrange(len(data) + 1)
    return data[:at] + rng.randbytes(rng.randrange(1, 40)) + data[at:]


def has_ended(s):
    s.setblocking(False)
    try:
        return not s.recv(1)
    except BlockingIOError:
        return False
    except ConnectionError:
        return True


def read_all(s):
    """All data up to the end of the connection."""
    said = b""
    try:
        while piece := s.recv(65536):
            said += piece
    except (ConnectionResetError, BrokenPipeError):
        pass
    return said


def status_of(said):
    return int(said.split()[1]) if said.startswith(b"HTTP/1.") else None


def reset(s):
    s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    s.close()
