/* service.h - raftd as a service of systemd. If systemctl fails, the service counts as down.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_DATA_SERVICE_H
#define RAFTD_RAFTCTL_DATA_SERVICE_H

#define SERVICE_CONFIG "/etc/raftd/raftd.conf" /* an installation elsewhere has no units */
#define SERVICE_SOCKET "raftd-api.socket"
#define SERVICE_STOP "systemctl stop " SERVICE_SOCKET " raftd"
#define SERVICE_START "systemctl enable --now raftd"

enum raftd_unit_state {
    RAFTD_UNIT_DOWN,
    RAFTD_UNIT_CHANGING, /* the unit starts or stops */
    RAFTD_UNIT_UP,       /* also if it has failed, and systemd will start it again */
    RAFTD_UNIT_WAITING,  /* the unit waits for this process, for example as its ExecStartPre= */
};

/* Returns true if this is the configuration with which systemd runs raftd. */
bool service_uses_config(const char *path);
enum raftd_unit_state service_state(void);

/* Returns true if raftd's socket unit is active, so that any client of the [api] port would start
 * raftd. */
bool service_socket_is_active(void);
/* Starts or stops raftd's socket unit. Returns false if systemctl fails. */
bool service_set_socket_active(bool is_active);

#endif
