"""The shell blocks of docs/recovery.md, for tests that run them as they are written."""
import pathlib
import re
from collections.abc import Callable

TEXT = (pathlib.Path(__file__).resolve().parents[2] / "docs/recovery.md").read_text()
ID = r"(?:(?<=--members )|(?<=-server )|(?<=\d,))\d\b"
HOST = r"(?:(?<=web)|(?<=10\.0\.\d\.))\d\b"
EXIT_UNFORCED = 6


def blocks(title: str, page: str = TEXT) -> list[str]:
    section = re.search(rf"^## {title}\n(.*?)(?=^## |\Z)", page, re.S | re.M)
    assert section, f"docs/recovery.md has no section {title}"
    return re.findall(r"^```sh\n(.*?)^```", section[1], re.S | re.M)


def steps(block: str) -> list[tuple[int, str]]:
    """Each command with the number of its host, in the order in which they are typed."""
    first, *commands = block.replace("|\n", "|").splitlines()
    assert first.startswith("# on web"), first
    return [(int(number), command) for number in re.findall(r"\d", first) for command in commands]


def exchanged(block: str, one: int, other: int) -> str:
    """The block for a cluster in which these two hosts have each other's parts."""
    numbers = {str(one): str(other), str(other): str(one)}
    return re.sub(f"{ID}|{HOST}", lambda found: numbers.get(found[0], found[0]), block)


def without(block: str, number: int) -> str:
    """The block for a cluster that has lost this host. It is not the first one of a list."""
    first, _, commands = block.partition("\n")
    commands = re.sub(rf",{number}(@[\d.:]+)?\b|(?<=web\d) web{number}\b", "", commands)
    return f"{first.replace(str(number), '')}\n{commands}"


def with_ids(command: str, id_of: Callable[[int], object]) -> str:
    """On the page, webN has the id N."""
    return re.sub(ID, lambda found: str(id_of(int(found[0]))), command)


def status_of(command: str) -> int:
    """The exit status that the page promises."""
    return EXIT_UNFORCED if " recover " in command and "--force" not in command else 0


STOP = blocks("Stopping everything")
RESET, INVITE, ADD = blocks("Rebuilding a node")
