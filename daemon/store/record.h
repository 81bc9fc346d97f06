/* record.h - the bytes of the store's records. Pure: structs to bytes and back.
 *
 * Named records (in the unnamed database), little-endian. The CRC covers the name and the rest:
 *   fmt   u32 crc, u32 format, u32 node id, u64 created (ms since 1970), 16 bytes store id
 *   hs    u32 crc, u32 vote, u64 term, 16 bytes cluster id, u32 loyal_ms
 *   boot  u32 crc, u32 zero, u64 incarnation
 *   used  u32 crc, u32 zero, the version of the raftd that started last
 *   base  u32 crc, u32 zero, a point: the log begins after it
 *   jrn   u32 crc, u32 pages, u64 number, u32 page, u32 zero, u64 held:
 *         struct store_journal_position
 *   applied (in state/)  u32 crc, u32 flags (1: came as a snapshot), u64 revision, u64 digest,
 *         a point
 *   summary (in state/)  bytes that came with the last checkpoint. They have a checksum of
 *         their own
 * A point: u64 index, u64 term, u64 chain, u64 membership index, the membership
 *
 * Log records (database `log`, key u64 index in the machine's byte order). The CRC covers the index
 * and the rest:
 *   u32 crc, u8 version, u8 type, u16 flags, u64 term, u64 chain, payload
 *
 * Threads:   any.
 * Errors:    a reader returns NULL, or the reason (static text) why the record cannot be used.
 *            `out` is unchanged then. */
#ifndef RAFTD_STORE_RECORD_H
#define RAFTD_STORE_RECORD_H

#include "base/buf.h"
#include "store/store.h"

#define STORE_NAME_FMT "fmt"
#define STORE_NAME_HARD "hs"
#define STORE_NAME_BOOT "boot"
#define STORE_NAME_USED "used"
#define STORE_NAME_BASE "base"
#define STORE_NAME_POSITION "jrn"
#define STORE_NAME_APPLIED "applied"
#define STORE_NAME_SUMMARY "summary"
#define STORE_NAME_LOG "log"   /* the database of entries, in log/ */
#define STORE_NAME_ROWS "rows" /* the database of the state's rows, in state/ */
/* The database of staging.h. Its name sorts first. */
#define STORE_NAME_STAGED "incoming"

enum {
    /* The formats that this raftd reads. A directory begins with the first. state/ gets format 2
     * with the first rows of level 2, and format 4 with those of level 3. A new named record needs
     * no new format. */
    STORE_FORMAT_MIN = 1,
    STORE_FORMAT_JOURNAL = 3, /* only log/, from a start to a clean stop: the journal is needed */
    STORE_FORMAT = 4,
    STORE_POSITION_SIZE = 32,
    STORE_IDENTITY_SIZE = 36,
    STORE_HARD_SIZE = 36,
    STORE_BOOT_SIZE = 16,
    STORE_ENTRY_VERSION = 1,
    STORE_ENTRY_HEADER_SIZE = 24,
};

struct store_identity { /* the same in log/ and state/, except for the format */
    uint32_t format;
    raft_id node_id;
    uint64_t created_ms; /* wall clock; only shown to people */
    struct uuid store_id;
};

struct store_hard_state {
    struct uuid cluster;
    raft_term term;
    raft_id vote;
    uint32_t loyal_ms;
};

struct store_journal_position { /* how much of the journal LMDB has */
    uint32_t journal_pages;     /* size of the journal; 0: there never was one */
    uint32_t next_page;         /* where the first batch begins that LMDB does not have */
    uint64_t next_batch;        /* the number of that batch */
    uint64_t
        last_batch_in_lmdb; /* the highest number that LMDB has from the journal in this run; 0: none */
};

/* Verifies only the checksum of a named record. Returns NULL, or what is wrong. Unknown names pass,
 * because a later raftd may add some. */
const char *store_record_check_named(struct cursor name, struct cursor record);

void store_record_put_position(const struct store_journal_position *position,
                               uint8_t out[STORE_POSITION_SIZE]);
const char *store_record_get_position(const void *data, size_t size,
                                      struct store_journal_position *out);

void store_record_put_identity(const struct store_identity *identity,
                               uint8_t out[STORE_IDENTITY_SIZE]);
const char *store_record_get_identity(const void *data, size_t size, struct store_identity *out);
/* Returns the format number in an identity record, even of an unknown format, or 0 if the record is
 * unreadable. */
uint32_t store_record_get_format(const void *data, size_t size);
bool store_record_is_known_format(uint32_t format); /* true if this raftd can read the format */
bool store_record_same_identity(const struct store_identity *a, const struct store_identity *b);

void store_record_put_hard_state(const struct store_hard_state *hard, uint8_t out[STORE_HARD_SIZE]);
const char *store_record_get_hard_state(const void *data, size_t size,
                                        struct store_hard_state *out);

void store_record_put_start_count(uint64_t incarnation, uint8_t out[STORE_BOOT_SIZE]);
const char *store_record_get_start_count(const void *data, size_t size, uint64_t *incarnation);

void store_record_put_version(const char *version, struct buf *out);
const char *store_record_get_version(const void *data, size_t size, char out[STORE_VERSION_SIZE]);

/* These encode and decode the log's base and the state's applied position. After decoding, the
 * caller owns a reference to the point. */
void store_record_put_base(const struct raft_log_point *base, struct buf *out);
const char *store_record_get_base(const void *data, size_t size, struct raft_log_point *out);

void store_record_put_applied(const struct store_applied *applied, struct buf *out);
const char *store_record_get_applied(const void *data, size_t size, struct store_applied *out);

struct store_entry_view { /* a log record, decoded in place */
    raft_term term;
    uint64_t chain_hash;
    enum raft_entry_type type;
    const uint8_t *payload; /* borrowed from the record */
    size_t payload_size;
};

size_t store_record_entry_size(const struct raft_entry *entry);
/* Encodes a log entry into `out`, which has store_record_entry_size() bytes of any alignment. */
void store_record_put_entry(const struct raft_entry *entry, uint8_t *out);
const char *store_record_get_entry(raft_index index, const void *data, size_t size,
                                   struct store_entry_view *out);
/* Builds a log entry from a decoded record. The payload is copied, and the caller owns the
 * reference to it. */
struct raft_entry store_record_view_to_entry(raft_index index, const struct store_entry_view *view);

#endif
