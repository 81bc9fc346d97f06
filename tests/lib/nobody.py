"""Runs a command as an unprivileged user."""
import os
import shutil
import subprocess


def as_nobody():
    """The words before a command that run it as the user `nobody`. None if this user may not do
    that."""
    words = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
    if os.geteuid() == 0:
        return words
    sudo = ["sudo", "-n"]
    can = shutil.which("sudo") and subprocess.run([*sudo, "true"], check=False,
                                                  capture_output=True).returncode == 0
    return [*sudo, *words] if can else None
