"""A real terminal with a shell in it: a tmux server with its own socket."""
import os
import pathlib
import re
import subprocess

from harness import SLOWDOWN, WITH_PARENT, timeout_for, wait_until


class Terminal:
    def __init__(self, directory: pathlib.Path, columns: int, rows: int) -> None:
        socket, conf = directory / "tmux.sock", directory / "tmux.conf"
        conf.write_text("set -g status off\nset -g default-terminal screen\n")
        self.words = ["tmux", "-u", "-S", str(socket), "-f", str(conf)]
        self.env = {name: value for name, value in os.environ.items() if name not in ("TMUX", "NO_COLOR")}
        self.env.update(LC_ALL="C.UTF-8", HISTFILE="")
        self.server = subprocess.Popen([*WITH_PARENT, *self.words, "-D"], env=self.env, stdin=subprocess.DEVNULL)
        wait_until(lambda: self.run("show-options", "-s").returncode == 0, 20, "tmux listens")
        self.tmux("new-session", "-d", "-x", columns, "-y", rows, "env", "PS1=ready> ", "bash", "--norc")
        self.shows("ready>")

    def close(self) -> None:
        self.server.terminate()
        self.server.wait(timeout_for(20))

    def run(self, *words: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*self.words, "-N", *map(str, words)], env=self.env, capture_output=True,
                              encoding="utf-8", timeout=60 * SLOWDOWN, check=False)

    def tmux(self, *words: object) -> str:
        done = self.run(*words)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def value(self, name: str) -> str:
        return self.tmux("display-message", "-p", f"#{{{name}}}").strip()

    def press(self, *keys: str) -> None:
        self.tmux("send-keys", *keys)

    def enter(self, line: str) -> None:
        self.press(line, "Enter")

    def resize(self, columns: int, rows: int) -> None:
        self.tmux("resize-window", "-x", columns, "-y", rows)

    def text(self, styles: bool = False) -> str:
        return self.tmux("capture-pane", "-pe" if styles else "-p")

    def shows(self, *patterns: str, without: str = "\0") -> str:
        """Wait for a screen that matches all patterns, and return it."""
        def found() -> str | None:
            text = self.text()
            return text if without not in text and all(re.search(p, text, re.MULTILINE) for p in patterns) else None
        try:
            return wait_until(found, 30, f"the screen shows {patterns}", poll_s=0.05)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.text()}") from None

    def job(self) -> int:
        """The process that the shell has started."""
        shell = self.value("pane_pid")
        return int(pathlib.Path(f"/proc/{shell}/task/{shell}/children").read_text())
