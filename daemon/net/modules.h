/* modules.h - the modules that glibc and OpenSSL load as the host's configuration says. */
#ifndef RAFTD_NET_MODULES_H
#define RAFTD_NET_MODULES_H

#include "base/buf.h"

/* Keeps a static program from loading the host's modules, which are built for the host's glibc and
 * OpenSSL and crash with another version. The program then finds users and groups in /etc, finds
 * hosts there and in DNS, and does not read openssl.cnf. Call it before the first use of OpenSSL,
 * and before a name is looked up. It does nothing in a dynamic program. */
void modules_disable_if_static(void);

/* These return true if OpenSSL can compute hashes, or do TLS, which a broken openssl.cnf prevents.
 * Otherwise `why` gets a sentence with the remedy. Call them before the first use of the
 * algorithms. */
bool modules_can_hash(struct buf *why);
bool modules_can_tls(struct buf *why);

/* The groups for the exchange of keys. OpenSSL's default includes groups of 8192 bits: then a
 * stranger's ClientHello costs 133 ms. */
#define MODULES_TLS_GROUPS "X25519:P-256:P-384"

#endif
