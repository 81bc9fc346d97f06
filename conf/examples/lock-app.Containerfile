# An application's image whose program runs under the lock `app`. raftctl is static, so any image will do.
# Build it in the directory of an unpacked release archive, and see "A container under a lock" in containers.md.
#   docker build -f share/doc/raftd/examples/lock-app.Containerfile --build-arg APP=IMAGE -t locked-app .
ARG APP=app
FROM $APP
COPY bin/raftctl /usr/local/bin/raftctl
ENTRYPOINT ["/usr/local/bin/raftctl", "lock", "app", "--"]
# The command of the image has to be repeated, because a new entry point clears it.
CMD ["/usr/bin/app"]
