"""The layout of log/journal, and a way to keep entries in it that LMDB does not have."""
import contextlib
import pathlib
import signal
import struct
from collections.abc import Iterator

from harness import Node, wait_until
from inject import Attached
from lmdb_file import DataFile, Regions

JOURNAL, LOG, STATE = FILES = ("log/journal", "log/data.mdb", "state/data.mdb")
THREADS = {JOURNAL: "raftd-journal", LOG: "raftd-log", STATE: "raftd-state"}
FORMAT = 3  # of a log that needs its journal
PAGE, BLOCK = 4096, 512
HEAD = struct.Struct("<8xQ")  # of a block: the number of its batch
NEEDED = ("needed head", "needed content", "end")  # the regions that a replay depends on
NO_SPACE = "there is no space for the journal"


def position(log: DataFile) -> tuple[int, int]:
    """Number and offset of the first batch that LMDB does not have."""
    record = next(span for span in log.spans if span.what == "jrn")
    number, page = struct.unpack_from("<QI", log.data, record.end - 24)
    return number, page * PAGE


class JournalFile(Regions):
    """The regions of a journal whose last batch is whole."""

    def __init__(self, data: bytes, log: DataFile, is_needed: bool) -> None:
        super().__init__(data)
        first, start = position(log)
        for at in [*range(start, len(data), BLOCK), *range(0, start, BLOCK)]:
            number, = HEAD.unpack_from(data, at)
            what = f"batch {number}"
            if number >= first:
                self.add("needed head", at, at + HEAD.size, what)
                self.add("needed content", at + HEAD.size, at + BLOCK, what)
            else:
                self.add("end" if is_needed else "earlier batch" if number else "unused", at, at + BLOCK, what)
                is_needed = False


def lmdb_has_all(node: Node) -> bool:
    """Has the LMDB of this running node got every batch of the journal?"""
    log = (node.data / LOG).read_bytes()
    if log != (node.data / LOG).read_bytes():
        return False
    number, at = position(DataFile(log))
    with open(node.data / JOURNAL, "rb") as journal:
        journal.seek(at)
        return HEAD.unpack(journal.read(HEAD.size)) != (number,)


def wait_for_lmdb(node: Node) -> None:
    wait_until(lambda: not node.is_running() or lmdb_has_all(node), 30, f"LMDB of n{node.id} has every batch")


def at_syncs(node: Node, fault: str, file: str) -> Attached:
    """A context in which each sync of the file has this fault of strace."""
    thread = THREADS[file]
    return Attached(node, f"fdatasync:{fault}", node.dir / f"{thread}.strace", "fdatasync", [node.data / file], thread)


def hung(node: Node, file: str) -> Attached:
    """A context in which no sync of the file returns."""
    return at_syncs(node, "delay_enter=1000s", file)


@contextlib.contextmanager
def crash_after(node: Node, with_state: bool = False) -> Iterator[None]:
    """What the node stores in this context reaches only its journal, and its state if that is asked for.
    At the end the node is killed."""
    with hung(node, LOG), contextlib.nullcontext() if with_state else hung(node, STATE):
        yield
        node.signal(signal.SIGKILL)  # strace then ends with a complaint about "delayed wait data"
    node.kill()


def contents(directory: pathlib.Path) -> dict[str, int]:
    """A hash of each file that has data."""
    return {name: hash((directory / name).read_bytes()) for name in FILES}
