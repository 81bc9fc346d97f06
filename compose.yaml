# Three nodes on one host, without TLS, for development. See docs/containers.md.
#   docker compose up -d
#   docker compose exec raftd1 raftctl status

x-node: &node
  image: raftd
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 2m
  cap_drop: [ALL]
  # As in the image. podman leaves the check out of an image in its default format.
  healthcheck:
    test: [CMD, raftd-health]
    interval: 5s
    timeout: 10s
    start_period: 60s

# Members know each other by the names of the services, because a new container gets a new address.
x-environment: &environment
  # Each container of this network can act as a member.
  RAFTD_NODE_OPEN: "yes"
  RAFTD_CLUSTER_NAME: dev
  RAFTD_CLUSTER_MEMBER: 1@raftd1:7400,2@raftd2:7400,3@raftd3:7400
  RAFTD_HTTP_LISTEN: 0.0.0.0:7480
  RAFTD_API_LISTEN: 0.0.0.0:2379
  # Each container of this network and each user of the host can read and change all keys.
  RAFTD_API_OPEN: "yes"

services:
  raftd1:
    <<: *node
    build:
      context: .
      dockerfile: Containerfile
    environment:
      <<: *environment
      RAFTD_NODE_ID: "1"
      RAFTD_NODE_NAME: raftd1
      RAFTD_NODE_ADVERTISE: raftd1:7400
    volumes: ["raftd1:/var/lib/raftd", "socket1:/run/raftd"]
    ports: ["127.0.0.1:7481:7480", "127.0.0.1:23791:2379"]

  raftd2:
    <<: *node
    environment:
      <<: *environment
      RAFTD_NODE_ID: "2"
      RAFTD_NODE_NAME: raftd2
      RAFTD_NODE_ADVERTISE: raftd2:7400
    volumes: ["raftd2:/var/lib/raftd", "socket2:/run/raftd"]
    ports: ["127.0.0.1:7482:7480", "127.0.0.1:23792:2379"]

  raftd3:
    <<: *node
    environment:
      <<: *environment
      RAFTD_NODE_ID: "3"
      RAFTD_NODE_NAME: raftd3
      RAFTD_NODE_ADVERTISE: raftd3:7400
    volumes: ["raftd3:/var/lib/raftd", "socket3:/run/raftd"]
    ports: ["127.0.0.1:7483:7480", "127.0.0.1:23793:2379"]

volumes:
  raftd1:
  raftd2:
  raftd3:
  # For containers that run under a lock
  socket1:
  socket2:
  socket3:
