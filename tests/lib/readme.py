"""The commands of README.md, for tests that run them as they are written."""
import pathlib
import re

TEXT = (pathlib.Path(__file__).resolve().parents[2] / "README.md").read_text()
BLOCKS: list[str] = re.findall(r"^```sh\n(.*?)^```$", TEXT, re.M | re.S)
IN_SENTENCES: list[str] = re.findall(r"`([^`\n]+)`", re.sub(r"^```.*?^```$", "", TEXT, flags=re.M | re.S))


def only(texts: list[str], words: str) -> str:
    found = [text for text in texts if words in text]
    if len(found) != 1:
        raise KeyError(f"README.md has {len(found)} commands with {words!r}, instead of one")
    return found[0]


def block(words: str) -> list[str]:
    """The lines of the block that has these words."""
    return only(BLOCKS, words).splitlines()


def line(words: str) -> str:
    """The command that has these words, in a block or in a sentence."""
    return only("".join(BLOCKS).splitlines() + IN_SENTENCES, words)
