/* site.h - what `init` and `join` share: the files of one node on this host.
 *
 * A command opens the site, decides, plans, and only then writes. While it writes, tls/UNFINISHED
 * exists. That mark tells raftd and the next command that the files are not an identity yet.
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

enum site_file { SITE_CA_KEY, SITE_KEY, SITE_CERT, SITE_CA, SITE_MARK, SITE_FILES };

enum { SITE_PATH_SIZE = PATH_MAX + 32 };

struct site {
    char dir[PATH_MAX]; /* of the configuration. All paths are absolute, unless the operator's */
    char config[SITE_PATH_SIZE + NAME_MAX];
    char files[SITE_FILES][SITE_PATH_SIZE];
    char data_dir[SITE_PATH_SIZE], socket[SITE_PATH_SIZE];
    bool is_default; /* raftd reads this configuration by default */
    bool is_service; /* and systemd starts it */
    bool is_beside;  /* data and sockets are beside it, unless the operator has set them */
    bool is_unfinished;
    bool has_tls;     /* [tls] names a certificate */
    bool is_template; /* it has [tls] and no id, so a tool owns it */
    uint32_t id;      /* as raftd would find it; 0: none */
    struct owner owner;
    struct node_data data;
    struct standstill standstill;
    struct settings_plan plan;
    int lock;
};

/* The node that the site is to become. */
struct site_node {
    const char *cluster;
    uint32_t id;
    const char *name; /* NULL: as it is */
    const char *address;
    const char *source; /* of these values, for messages: "the invitation has" */
    bool replaces;      /* the settings of an earlier node give way */
};

/* Changes nothing. `ctl` gets the node's socket. Call site_close() also after an error. */
int site_open(struct ctl *ctl, const struct invocation *inv, struct site **out,
              struct ctl_error *e);
void site_close(struct site *s);

bool site_has(const struct site *s, enum site_file file);
/* Has a command completed the site, and does its data belong to a cluster? */
bool site_is_member(const struct site *s);
/* Is the mark that of `join`? */
bool site_was_joining(const struct site *s);
/* Is it the configuration, a file of tls/ other than ca.key, or in the data directory? */
bool site_uses(const struct site *s, const char *path);
/* Reads a file into an empty buf, for secret_done(). `st` may be NULL. */
int site_read(const char *path, struct buf *out, struct stat *st, struct ctl_error *e);
bool site_has_bytes(const char *path, const struct buf *bytes); /* false if it cannot be read */

/* Refuses a data directory that raftd uses, or that has data of a cluster. The service may run
 * if it is in no cluster. */
int site_check_data(const struct site *s, struct ctl_error *e);
#define SITE_STOPPED ". raftd is stopped now: systemctl start raftd starts it again"
/* Stops such a service, and keeps its socket from starting it until site_close(). Call it after all
 * checks, just before site_begin(). */
int site_stop_idle(struct ctl *ctl, struct site *s, struct ctl_error *e);

/* Completes s->plan, and checks that everything can be written. Changes nothing. */
int site_plan(struct site *s, const struct site_node *node, struct ctl_error *e);

/* Gives a member without TLS these files, and the settings with optional = yes. */
int site_add_tls(struct site *s, const struct invitation *in, struct ctl_error *e);

/* The first write, which sets the mark; and the last one. */
int site_begin(struct site *s, const char *command, struct ctl_error *e);
int site_end(const struct site *s, struct ctl_error *e);
/* In between: one file of tls/; then an empty data directory and the configuration. */
int site_write(const struct site *s, enum site_file file, const struct buf *bytes,
               struct ctl_error *e);
int site_write_settings(struct site *s, struct ctl_error *e);

/* Keeps other commands away from the directory of this file. Returns a descriptor. */
int site_lock(const char *file, struct ctl_error *e);

struct rights site_key_rights(const struct owner *o); /* of a node's key */

#endif
