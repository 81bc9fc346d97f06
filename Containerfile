# An image with raftd and raftctl. docs/containers.md says how to use it.
#   podman build --format docker -t raftd .
#   docker build -f Containerfile -t raftd .

# The same release of Debian, 12 or 13: without and with GCC 16
ARG BASE=debian:13-slim
ARG BUILDER=gcc:16-trixie

FROM $BUILDER AS build
WORKDIR /src
COPY scripts/packages scripts/
RUN apt-get update && \
    bash -c '. scripts/packages && apt-get install -y --no-install-recommends "${packages_build[@]}"'
COPY . .
RUN meson setup /build && \
    ninja -C /build daemon/raftd/raftd daemon/raftctl/raftctl && \
    install -Ds -t /out/usr/local/sbin /build/daemon/raftd/raftd && \
    install -Ds -t /out/usr/local/bin /build/daemon/raftctl/raftctl && \
    install conf/container-health /out/usr/local/bin/raftd-health && \
    install -Dm644 -t /out/usr/local/share/doc/raftd LICENSE
# The packages of the libraries have other names in each release of Debian.
RUN objdump -p /out/usr/local/sbin/raftd /out/usr/local/bin/raftctl | awk '$1 == "NEEDED" { print "*/" $2 }' | \
    xargs dpkg-query --search | grep -v ^diversion | cut -d: -f1 | sort -u >/libraries

FROM $BASE
LABEL org.opencontainers.image.title=raftd \
      org.opencontainers.image.description="Raft coordination daemon" \
      org.opencontainers.image.licenses=MIT
COPY --from=build /libraries /tmp/
# Each user may write to /run/raftd, for --user. With --read-only, podman keeps only the rights of its owner.
RUN apt-get update && \
    xargs apt-get install -y --no-install-recommends </tmp/libraries && \
    apt-get clean && rm -rf /var/lib/apt/lists/* /tmp/libraries && \
    groupadd --gid 7400 raftd && \
    useradd --uid 7400 --gid raftd --home-dir /var/lib/raftd --shell /usr/sbin/nologin raftd && \
    install -d -o raftd -g raftd -m 700 /var/lib/raftd && \
    install -d -o raftd -g raftd -m 1777 /run/raftd && \
    install -d /etc/raftd
COPY --from=build /out/usr/local /usr/local

USER 7400:7400
VOLUME /var/lib/raftd
# members, [http], [api]
EXPOSE 7400 7480 2379
HEALTHCHECK --interval=5s --timeout=10s --start-period=60s CMD ["raftd-health"]
CMD ["raftd"]
