"""Clients that watch keys: `raftctl watch-key`, and many watches over one connection."""
from admin_socket import AdminSocket, Reply
from harness import Conversation, wait_until


class KeyWatch(Conversation):
    """`raftctl watch-key`."""

    def __init__(self, node, *words):
        super().__init__(node, ["watch-key", *words], "60s")

    def take(self, count):
        """The next events, as (event, key)."""
        return [(e["event"], e["key"]) for e in self.events(count)]

    def events(self, count):
        for number in range(count):
            event = self.line(30)
            assert event and "event" in event, f"n{self.node.id}: event {number + 1} of {count} is {event}"
            yield event


class ManyWatches(AdminSocket):
    def open(self, keys: list[str]) -> list[Reply]:
        """Watch each key. Returns the first reply of each."""
        replies = []
        for at in range(0, len(keys), 200):
            self.send(*(("watch-key", {"key": key}) for key in keys[at:at + 200]))
            replies += [self.reply() for _ in keys[at:at + 200]]
        return replies


def has_watches(node, count):
    wait_until(lambda: node.status()["key_watches"] == count, 20, f"n{node.id} has {count} watches")
