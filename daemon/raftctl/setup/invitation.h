/* invitation.h - the line that `invite` prints and `join` reads.
 *
 * Threads: one. Ownership: an invitation owns its bufs until invitation_done(). Secrets: the line
 * contains the node's key, so free it by secret_done(). */
#ifndef RAFTD_RAFTCTL_SETUP_INVITATION_H
#define RAFTD_RAFTCTL_SETUP_INVITATION_H

#include <stdint.h>

#include "base/buf.h"
#include "base/units.h"
#include "client/error.h"

enum { INVITATION_MEMBERS_MAX = 16, INVITATION_NAME_SIZE = 65 };

struct invitation_member {
    uint32_t id;
    char address[UNITS_ADDRESS_SIZE]; /* HOST:PORT */
};

enum invitation_kind { /* a line has the number. All but the first are for a member */
                       INVITATION_NEW_HOST,
                       INVITATION_RENEWAL, /* it is to use the certificate */
                       INVITATION_TRUST, /* it is to trust the authority that has signed the certificate, too */
                       INVITATION_TRUST_ONLY, /* and no other one */
                       INVITATION_KINDS,
};

struct invitation {
    enum invitation_kind kind;
    char cluster[INVITATION_NAME_SIZE];
    uint32_t id;
    char name[INVITATION_NAME_SIZE];  /* "" only for a member */
    char address[UNITS_ADDRESS_SIZE]; /* HOST:PORT */
    struct buf cert, key, ca;         /* PEM: the contents of the three files */
    uint32_t members_count;           /* 0 only for a member */
    struct invitation_member members[INVITATION_MEMBERS_MAX]; /* the leader first */
    /* Settings that have to be the same on all nodes. 0: the default. */
    uint64_t election_timeout_ms, heartbeat_ms, state_max_bytes;
};

/* Can this name of a node or a cluster be written into raftd.conf without quotes, and be read back
 * unchanged? */
bool invitation_is_plain(const char *name);
int invitation_check_cluster(const char *name, struct ctl_error *e); /* the same, for --name */

/* A random id is not that of a withdrawn line. It has six digits, which are still easy to type. */
uint32_t invitation_draw_id(void);

/* Appends the line, without a line end. 0; or -RD_EINVALID, if invitation_decode() would refuse
 * it. */
int invitation_encode(const struct invitation *in, struct buf *line, struct ctl_error *e);

/* Reads a line, or the answer of `invite --json`. Blanks, line breaks and quotes are skipped.
 *
 * Afterwards the names are plain, the addresses are valid, and the certificate names this node, has
 * this key and is signed by an authority in `ca`. 0; or -RD_EINVALID, and the error says whether
 * the text is empty, no invitation, cut, altered or of a later version, and what to do. Call
 * invitation_done() in both cases. */
int invitation_decode(const char *text, size_t size, struct invitation *out, struct ctl_error *e);

/* Is it the beginning of a line, and is more to come? For a line that is pasted in several
 * parts. */
bool invitation_is_partial(const char *text, size_t size);

void invitation_done(struct invitation *in);

#endif
