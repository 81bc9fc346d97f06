"""Nodes that come back at another address."""


def new_addresses(cluster, among=None):
    for node in among or cluster:
        node.address = f"{node.address.rsplit(':', 1)[0]}:{cluster.new_ports(1)[0]}"
        node.options["node.listen"] = node.address
    cluster.member_list[:] = [f"{n.id}@{n.address}" for n in cluster]
    return ",".join(cluster.member_list)


def move(node):
    """Stop the node, and start it at an address that no other member knows."""
    node.stop()
    new_addresses(node.cluster, [node])
    node.start()


def addresses(node):
    return {m["id"]: m["address"] for m in node.status()["members"]}
