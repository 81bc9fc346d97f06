"""What differs from the commit where HEAD left origin/main, or main if there is no origin/main. Changes that are not
committed count, too."""
import pathlib
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]
NO_BASE = "git finds no branch main to compare with"


def git(*words: str) -> list[str]:
    return subprocess.run(["git", "-C", ROOT, *words], check=True, capture_output=True, text=True).stdout.splitlines()


def base_commit() -> str | None:
    for branch in ("origin/main", "main"):
        try:
            return git("merge-base", "HEAD", branch)[0]
        except (OSError, subprocess.CalledProcessError):
            continue
    return None


def changed_files(base: str) -> set[str]:
    """A file that has moved is there with both paths."""
    return {*git("diff", "--name-only", "--no-renames", "--relative", base),
            *git("ls-files", "--others", "--exclude-standard")}


def files_at(commit: str, directory: str) -> list[str]:
    return git("ls-tree", "-r", "--name-only", commit, directory)


def text_at(commit: str, path: str) -> str:
    return "\n".join(git("show", f"{commit}:./{path}"))
