/* ca.h - creates a certificate authority (CA), and signs the certificates of nodes with a
 * CA.
 *
 * Certificates and keys are PEM text in a buf. Nothing is written to a file here.
 *
 * Threads: one. Secrets: free a buf with a private key by secret_done(). Errors: 0, or a negative
 * code and the error. */
#ifndef RAFTD_RAFTCTL_SETUP_CA_H
#define RAFTD_RAFTCTL_SETUP_CA_H

#include "base/buf.h"
#include "client/error.h"
#include "raftctl/setup/certificate.h"

enum { CA_DAYS = 20 * 365 + 5, CA_NODE_DAYS = 10 * 365 + 2 };

struct ca;

/* Creates a new CA for the cluster, and appends its certificate and its key. */
int ca_create(const char *cluster, struct buf *cert, struct buf *key, struct ctl_error *e);

/* Warns if the clock of this host cannot be right. */
void ca_warn_of_clock(const char *command);

/* Returns the tls_ca_id() of the last certificate in `ca` if that is a root CA with this
 * key, and otherwise 0. */
uint64_t ca_last_id_if_key_matches(const struct buf *ca, const struct buf *key);
/* Returns true if the file `key` has the key of a valid CA from the files `ca` or `cert`, so that
 * `invite` could sign with it. */
bool ca_key_file_is_usable(const char *ca, const char *cert, const char *key);

struct ca_files {
    const char *ca;
    const char *key;  /* may be a pipe */
    const char *cert; /* this node's certificate, followed by intermediate CAs; or NULL */
};

/* Opens a CA for signing: reads its key, and finds the key's certificate in one of these files. */
int ca_open(const struct ca_files *files, struct ca **out, struct ctl_error *e);
/* Opens a CA for signing from PEM text in memory. The paths only appear in messages. */
int ca_from_pem(const struct buf *ca, const char *ca_path, const struct buf *key,
                const char *key_path, struct ca **out, struct ctl_error *e);
void ca_free(struct ca *a); /* Frees the CA, which may be NULL. */

/* Returns all certificates of the `ca` file, without any other text of that file. The CA owns the
 * result. */
const struct buf *ca_trusted_certificates(const struct ca *a);

struct certificate_request {
    const char *cluster;
    uint32_t id;
    const char *name;    /* of the node; left out if it is NULL or not a valid host name */
    const char *address; /* HOST:PORT */
    const char
        *extra_hosts;     /* of --host: names and IP addresses, with commas between them; or NULL */
    bool is_manual_setup; /* the node was set up without init or join: no TLS_PREPARED */
    uint32_t validity_days; /* 0: CA_NODE_DAYS. A certificate never outlives its CA */
};

/* Issues a node certificate, and appends it and its new key. Returns -RD_EUSAGE if `extra_hosts` is
 * not valid. */
int ca_issue_certificate(const struct ca *a, const struct certificate_request *request,
                         struct buf *cert, struct buf *key, struct ctl_error *e);

#endif
