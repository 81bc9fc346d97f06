/* site.h - the files of one node on this host, as `init` and `join` set them up.
 *
 * A command opens the files, decides, plans, and only then writes. While it writes, the flag file
 * tls/UNFINISHED exists, which shows raftd and the next command that the files are not a complete
 * identity yet.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_SETUP_SITE_H
#define RAFTD_RAFTCTL_SETUP_SITE_H

#include <limits.h>
#include <sys/stat.h>

#include "client/options.h"
#include "raftctl/data/owner.h"
#include "raftctl/data/place.h"
#include "raftctl/data/standstill.h"
#include "raftctl/setup/invitation.h"
#include "raftctl/setup/node_data.h"
#include "raftctl/setup/settings_plan.h"

enum site_file { SITE_CA_KEY, SITE_KEY, SITE_CERT, SITE_CA, HOST_UNFINISHED, SITE_FILES };

enum { SITE_PATH_SIZE = PATH_MAX + 32 };

struct site {
    /* of the configuration. All paths are absolute, unless the operator has set them */
    char dir[PATH_MAX];
    char config[SITE_PATH_SIZE + NAME_MAX];
    char files[SITE_FILES][SITE_PATH_SIZE];
    char data_dir[SITE_PATH_SIZE], socket[SITE_PATH_SIZE];
    bool is_default; /* raftd reads this configuration by default */
    bool is_service; /* systemd starts raftd with this configuration */
    bool is_beside;  /* data and sockets are beside the configuration, unless set */
    bool is_unfinished;
    bool has_tls;     /* [tls] names a certificate */
    bool is_template; /* the file has [tls] and no id, so a tool owns it */
    uint32_t id;      /* as raftd would find it; 0: none */
    struct owner owner;
    struct node_data data;
    struct standstill standstill;
    struct settings_plan plan;
    int lock;
};

/* The node that this host is to become. */
struct site_node {
    const char *cluster;
    uint32_t id;
    const char *name; /* NULL: keep the present name */
    const char *address;
    const char *source; /* of these values, for messages: "the invitation has" */
    bool replaces;      /* the settings of an earlier node are overwritten */
};

/* Finds and inspects the node's configuration, TLS files and data directory, without changing them.
 * Sets the socket of `ctl` to the node's. Call site_close() also after an error. */
int site_open(struct ctl *ctl, const struct invocation *inv, struct site **out,
              struct ctl_error *e);
void site_close(struct site *s);

bool site_has(const struct site *s, enum site_file file);
/* Returns true if the host's setup is complete, and its data belongs to a cluster. */
bool site_is_member(const struct site *s);
/* Returns true if tls/UNFINISHED was left by an interrupted `join`. */
bool site_was_joining(const struct site *s);
/* Returns true if raftd uses this path: it is the configuration, a file of tls/ other than ca.key,
 * or in the data directory. */
bool site_uses(const struct site *s, const char *path);
/* Reads a file into an empty buf, which is freed with secret_done(). `st` may be NULL. */
int site_read(const char *path, struct buf *out, struct stat *st, struct ctl_error *e);
/* Returns true if the file can be read and has exactly these contents. */
bool site_has_bytes(const char *path, const struct buf *bytes);

/* Fails if raftd uses the data directory, or if it has data of a cluster. The systemd service may
 * run if it is in no cluster. */
int site_check_data(const struct site *s, struct ctl_error *e);
#define SITE_STOPPED ". raftd is stopped now: systemctl start raftd starts it again"
/* Stops a raftd service that is in no cluster, and keeps its socket from starting it until
 * site_close(). Call this after all checks, just before site_begin(). */
int site_stop_idle(struct ctl *ctl, struct site *s, struct ctl_error *e);

/* Plans the settings of the new node in s->plan, and checks that all files can be written. Changes
 * nothing. */
int site_plan(struct site *s, const struct site_node *node, struct ctl_error *e);

/* Installs the invitation's TLS files on a member without TLS, and adds the settings with optional
 * = yes. */
int site_add_tls(struct site *s, const struct invitation *in, struct ctl_error *e);

/* These two are the first and the last write of a setup: they create and remove tls/UNFINISHED. */
int site_begin(struct site *s, const char *command, struct ctl_error *e);
int site_end(const struct site *s, struct ctl_error *e);
/* These two run between site_begin() and site_end(). The first writes one file of tls/, and the
 * second creates an empty data directory and writes the configuration. */
int site_write(const struct site *s, enum site_file file, const struct buf *bytes,
               struct ctl_error *e);
int site_write_settings(struct site *s, struct ctl_error *e);

/* Locks the directory of this file against other setup commands. Returns the descriptor that holds
 * the lock, or a negative code. */
int site_lock(const char *file, struct ctl_error *e);

/* Returns the owner and the mode for a node's private key file. */
struct file_permissions host_files_key_permissions(const struct owner *o);

#endif
