/* invitation.h - the invitation, a line of text that `invite` prints and `join` reads.
 *
 * Threads: one. Ownership: an invitation owns its bufs until invitation_done(). Secrets: the line
 * contains the node's key, so free it by secret_done(). */
#ifndef RAFTD_RAFTCTL_SETUP_INVITATION_H
#define RAFTD_RAFTCTL_SETUP_INVITATION_H

#include <stdint.h>

#include "base/buf.h"
#include "base/shared_settings.h"
#include "base/units.h"
#include "client/error.h"

enum { INVITATION_MEMBERS_MAX = 16, INVITATION_NAME_SIZE = 65 };

struct invitation_member {
    uint32_t id;
    char address[UNITS_ADDRESS_SIZE]; /* HOST:PORT */
};

/* the number is encoded. All kinds but the first are for an existing member */
enum invitation_kind {
    INVITATION_NEW_HOST,
    INVITATION_RENEWAL, /* the member is to use the new certificate */
    /* the member is also to trust the CA that has signed the certificate */
    INVITATION_TRUST,
    INVITATION_TRUST_ONLY, /* the member is to trust only that CA */
    INVITATION_KINDS,
};

struct invitation {
    enum invitation_kind kind;
    char cluster[INVITATION_NAME_SIZE];
    uint32_t id;
    char name[INVITATION_NAME_SIZE];  /* "" only for an existing member */
    char address[UNITS_ADDRESS_SIZE]; /* HOST:PORT */
    struct buf cert, key, ca;         /* PEM: the contents of the three files */
    uint32_t members_count;           /* 0 only for an existing member */
    struct invitation_member members[INVITATION_MEMBERS_MAX]; /* the leader first */
    /* The values without quotes; empty for the default. Of a file, only the path is sent. */
    struct buf settings[SHARED_SETTING_COUNT];
};

/* Returns true if this name of a node or a cluster can be written into raftd.conf without quotes,
 * and be read back unchanged. */
bool invitation_is_plain_name(const char *name);
/* Fails with a usage error if the cluster name of --name does not pass
 * invitation_is_plain_name(). */
int invitation_check_cluster_name(const char *name, struct ctl_error *e);

/* Returns a random node id of six digits. It is random so that the id of a withdrawn invitation is
 * not reused, and short enough to type. */
uint32_t invitation_random_node_id(void);

/* Appends the invitation as one line of text, without a line break. Returns 0, or -RD_EINVALID if
 * invitation_decode() would refuse it. */
int invitation_encode(const struct invitation *in, struct buf *line, struct ctl_error *e);

/* Parses an invitation from its line of text, or from the answer of `invite --json`. Blanks, line
 * breaks and quotes are skipped.
 *
 * On success, the names are plain, the addresses and settings are valid, and the certificate names this node,
 * matches this key and is signed by a CA in `ca`. Returns 0, or -RD_EINVALID with an error that
 * says whether the text is empty, no invitation, cut, altered or of a later version, and what to
 * do. Call invitation_done() in both cases. */
int invitation_decode(const char *text, size_t size, struct invitation *out, struct ctl_error *e);

/* Returns true if the text is only the beginning of an invitation, as when it is pasted in several
 * parts. */
bool invitation_is_partial(const char *text, size_t size);

void invitation_done(struct invitation *in);

#endif
