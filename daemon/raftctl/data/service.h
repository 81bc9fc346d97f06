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
    RAFTD_UNIT_CHANGING, /* it starts or stops */
    RAFTD_UNIT_UP,       /* or it has failed, and systemd will start it again */
    RAFTD_UNIT_WAITING,  /* for this process, which is its ExecStartPre=, say */
};

/* Does systemd run raftd with this configuration? */
bool service_has_config(const char *path);
enum raftd_unit_state service_state(void);

/* While the socket is active, each client of the [api] port starts raftd. */
bool service_has_socket(void);
bool service_set_socket(bool is_active); /* false: systemctl has failed */

#endif
