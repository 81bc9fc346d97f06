/* units.h - times, sizes, addresses and yes or no, as people write them. Threads: any. */
#ifndef RAFTD_BASE_UNITS_H
#define RAFTD_BASE_UNITS_H

#include <stddef.h>
#include <stdint.h>

/* Parses a duration such as "500ms", "0.5 s", "1h30m" or "2 minutes". A unit is required, except
 * for 0. Returns 0, or -RD_EINVALID (also on overflow). */
int units_parse_duration(const char *text, uint64_t *ms);

/* Parses a size such as "4096", "64K", "1.5 GiB" or "16gb", in powers of 1024. Returns 0, or
 * -RD_EINVALID (also on overflow). */
int units_parse_size(const char *text, uint64_t *bytes);

/* Parses yes, true, on, 1, y, t or their opposites, in upper or lower case. Returns 0 or
 * -RD_EINVALID. */
int units_parse_yes_no(const char *text, bool *yes);

/* Parses a decimal number from `low` to `high`, without anything around it. Returns 0 or
 * -RD_EINVALID. */
int units_parse_number(const char *text, uint64_t low, uint64_t high, uint64_t *value);

/* Parses a hexadecimal number from 1 to 2^63-1, with or without 0x. Returns 0 or -RD_EINVALID. */
int units_parse_hex_id(const char *text, uint64_t *id);

#define UNITS_HOST_SIZE 256
struct host_port {
    char host[UNITS_HOST_SIZE]; /* without brackets */
    uint16_t port;              /* 1..65535 */
};

#define UNITS_ADDRESS_SIZE 270 /* longest "[host]:port" and its NUL */

/* Parses an address such as "10.0.0.1:7400", "host.example:7400" or "[::1]:7400". Returns 0 or
 * -RD_EINVALID. */
int units_parse_host_port(const char *text, struct host_port *out);

/* Returns true if both texts are the same HOST:PORT, however they are spelled. Names are not
 * resolved. */
bool units_same_address(const char *a, const char *b);
/* Returns true if `word` names the HOST:PORT in `address`, or only its host. */
bool units_names_address_or_host(const char *word, const char *address);
/* Returns true if the text of HOST:PORT shows a loopback address. Names are not resolved. */
bool units_is_loopback(const char *address);
/* Returns true if the host is 0.0.0.0 or [::], which can be listened on but not dialled. */
bool units_is_wildcard(const struct host_port *address);

/* These write the canonical text of a duration ("500ms", "2s") and of a size ("64M"). */
void units_duration_text(uint64_t ms, char *text, size_t text_size);
void units_size_text(uint64_t bytes, char *text, size_t text_size);

#endif
