"""The commands of README.md and of the guides, for tests that run them as they are written."""
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]


def blocks(page: str) -> list[str]:
    return re.findall(r"^```sh\n(.*?)^```$", (ROOT / page).read_text(), re.M | re.S)


def only(texts: list[str], words: str, page: str) -> str:
    found = [text for text in texts if words in text]
    if len(found) != 1:
        raise KeyError(f"{page} has {len(found)} commands with {words!r}, instead of one")
    return found[0]


def block(words: str, page: str = "README.md") -> list[str]:
    """The lines of the block that has these words."""
    return only(blocks(page), words, page).splitlines()


def line(words: str, page: str = "README.md") -> str:
    """The command that has these words, in a block or in a sentence."""
    sentences = re.sub(r"^```.*?^```$", "", (ROOT / page).read_text(), flags=re.M | re.S)
    return only("".join(blocks(page)).splitlines() + re.findall(r"`([^`\n]+)`", sentences), words, page)
