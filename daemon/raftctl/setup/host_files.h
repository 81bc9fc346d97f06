/* host_files.h - the files of one node on this host, as `init` and `join` set them up.
 *
 * A command opens the files, decides, plans, and only then writes. While it writes, the flag file
 * tls/UNFINISHED exists, which shows raftd and the next command that the files are not a complete
 * identity yet.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_SETUP_HOST_FILES_H
#define RAFTD_RAFTCTL_SETUP_HOST_FILES_H

#include <limits.h>
#include <sys/stat.h>

#include "client/options.h"
#include "raftctl/data/owner.h"
#include "raftctl/data/safe_file.h"
#include "raftctl/data/standstill.h"
#include "raftctl/setup/invitation.h"
#include "raftctl/setup/node_data.h"
#include "raftctl/setup/settings_plan.h"

enum host_file { HOST_CA_KEY, HOST_KEY, HOST_CERT, HOST_CA, HOST_UNFINISHED, HOST_FILE_COUNT };

enum { HOST_PATH_SIZE = PATH_MAX + 32 };

struct host_files {
    /* of the configuration. All paths are absolute, unless the operator has set them */
    char config_dir[PATH_MAX];
    char config_path[HOST_PATH_SIZE + NAME_MAX];
    char tls_paths[HOST_FILE_COUNT][HOST_PATH_SIZE];
    char data_dir[HOST_PATH_SIZE], socket[HOST_PATH_SIZE];
    bool is_default_config;  /* raftd reads this configuration by default */
    bool is_systemd_service; /* systemd starts raftd with this configuration */
    bool data_beside_config; /* data and sockets are beside the configuration, unless set */
    bool was_interrupted;
    bool has_tls;            /* [tls] names a certificate */
    bool is_config_template; /* the file has [tls] and no id, so a tool owns it */
    uint32_t node_id;        /* as raftd would find it; 0: none */
    struct data_owner owner;
    struct node_data data_state;
    struct raftd_stop_guard stopped_raftd;
    struct settings_plan plan;
    int lock_fd;
};

/* The node that this host is to become. */
struct setup_node {
    const char *cluster;
    uint32_t id;
    const char *name; /* NULL: keep the present name */
    const char *address;
    const char *origin_text; /* of these values, for messages: "the invitation has" */
    bool overwrites_old;     /* the settings of an earlier node are overwritten */
};

/* Finds and inspects the node's configuration, TLS files and data directory, without changing them.
 * Locks the configuration's directory, which has to be writable, and sets the umask to 077.
 * Sets the socket of `ctl` to the node's. Call host_files_close() also after an error. */
int host_files_open(struct ctl *ctl, const struct invocation *inv, struct host_files **out,
                    struct ctl_error *e);
void host_files_close(struct host_files *s);

bool host_files_has_file(const struct host_files *s, enum host_file file);
/* Returns true if the host's setup is complete, and its data belongs to a cluster. */
bool host_files_is_member(const struct host_files *s);
/* Returns true if tls/UNFINISHED was left by an interrupted `join`. */
bool host_files_join_interrupted(const struct host_files *s);
/* Returns true if raftd uses this path: it is the configuration, a file of tls/ other than ca.key,
 * or in the data directory. */
bool host_files_raftd_uses_path(const struct host_files *s, const char *path);
/* Reads a file into an empty buf, which is freed with secret_done(). `st` may be NULL. */
int host_files_read(const char *path, struct buf *out, struct stat *st, struct ctl_error *e);
/* Returns true if the file can be read and has exactly these contents. */
bool host_files_content_equals(const char *path, const struct buf *bytes);

/* Fails if raftd uses the data directory, or if it has data of a cluster. The systemd service may
 * run if it is in no cluster. */
int host_files_check_data_unused(const struct host_files *s, struct ctl_error *e);
#define HOST_RAFTD_STOPPED ". raftd is stopped now: systemctl start raftd starts it again"
/* Stops a raftd service that is in no cluster, and keeps its socket from starting it until
 * host_files_close(). Call this after all checks, just before host_files_begin_setup(). */
int host_files_stop_idle_raftd(struct ctl *ctl, struct host_files *s, struct ctl_error *e);

/* Plans the settings of the new node in s->plan, and checks that all files can be written. Changes
 * nothing. */
int host_files_plan_setup(struct host_files *s, const struct setup_node *node, struct ctl_error *e);

/* Installs the invitation's TLS files on a member without TLS, and adds the settings with optional
 * = yes. */
int host_files_add_tls(struct host_files *s, const struct invitation *in, struct ctl_error *e);

/* These two are the first and the last write of a setup: they create and remove tls/UNFINISHED. */
int host_files_begin_setup(struct host_files *s, const char *command, struct ctl_error *e);
int host_files_finish_setup(const struct host_files *s, struct ctl_error *e);
/* These two run between host_files_begin_setup() and host_files_finish_setup(). The first writes
 * one file of tls/, and the second creates an empty data directory and writes the configuration. */
int host_files_write_tls(const struct host_files *s, enum host_file file, const struct buf *bytes,
                         struct ctl_error *e);
int host_files_write_settings(struct host_files *s, struct ctl_error *e);

/* Locks the directory of this file against other setup commands. Returns the descriptor that holds
 * the lock, or a negative code. */
int host_files_lock_dir(const char *file, struct ctl_error *e);

/* Returns the owner and the mode for a node's private key file. */
struct file_permissions host_files_key_permissions(const struct data_owner *o);

#endif
