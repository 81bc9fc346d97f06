"""The users of the [api] port."""
import hashlib

from gateway import Client, b64


def line(name, prefix="", secret="secret"):
    return f"{name} sha256:{hashlib.sha256(secret.encode()).hexdigest()} {prefix}\n"


def log_in(node, name, secret="secret"):
    return Client(node.api, {"Authorization": "Basic " + b64(f"{name}:{secret}")})
