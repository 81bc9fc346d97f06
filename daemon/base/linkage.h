/* linkage.h - how this program was linked.
 *
 * A static program must load none of the host's modules: those of nsswitch.conf, of character sets, or of
 * openssl.cnf. They are built for the host's glibc and OpenSSL, and crash beside another version. */
#ifndef RAFTD_BASE_LINKAGE_H
#define RAFTD_BASE_LINKAGE_H

#include <stdbool.h>

bool linkage_is_static(void);

#endif
