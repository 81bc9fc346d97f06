/* The format is that of LMDB 0.9 (mdb.c). A page has a header of 16 bytes, then the offsets of
 * its nodes, then free space, then the nodes without a gap between them. Numbers have the byte
 * order of the machine. */
#include "store/pages.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "store/fault.h"
#include "store/long_work.h"
#include "store/preload.h"
#include "store/record.h"

#define NO_PAGE UINT64_MAX
#define FLAG_BRANCH 0x01U
#define FLAG_LEAF 0x02U
#define FLAG_OVERFLOW 0x04U
#define FLAG_META 0x08U
#define NODE_BIG 0x01U      /* the value is on overflow pages */
#define NODE_DATABASE 0x02U /* the value is the record of a database */
#define DATABASE_INTEGER_KEYS 0x08U
#define META_MAGIC 0xbeefc0deU
#define META_VERSION 1U

enum {
    HEADER_SIZE = 16,
    NODE_HEADER_SIZE = 8,
    KEY_MAX = STORE_KEY_MAX,
    DIRECT_BLOCK = STORE_DIRECT_BLOCK,
    LEVELS_MAX = 32,
    DATABASES_MAX = 8,
    DATABASE_SIZE = 48,
    PAGE_SIZE_MIN = 512,
    PAGE_SIZE_MAX = 32768,
    META_SIZE = 152, /* header included */
    META_AT_MAGIC = 16,
    META_AT_VERSION = 20,
    META_AT_FREE = 40, /* record of the free list */
    META_AT_MAIN = 88,
    META_AT_LAST = 136,
    META_AT_TXN = 144,
    PAGES_AHEAD = 1 << 16, /* LMDB gives numbers to new pages before it writes them */
};

struct lmdb_database { /* as in its record */
    uint32_t pad;
    uint16_t flags;
    uint16_t depth;
    uint64_t branch_pages, leaf_pages, overflow_pages, entries;
    uint64_t root;
};

struct meta {
    uint64_t page_number;
    uint16_t flags;
    uint32_t magic, version;
    struct lmdb_database free_db, main_db;
    uint64_t last_page; /* the last page in use */
    uint64_t txn;
};

struct tree_level { /* a page of a tree while its nodes are checked */
    uint8_t *bytes;
    uint64_t page_number;
    unsigned node_count; /* of nodes */
    unsigned next;
};

struct lmdb_node {
    const uint8_t *key;
    size_t key_size;
    unsigned flags;
    uint64_t child;       /* of a branch */
    const uint8_t *value; /* of a leaf; with NODE_BIG the number of a page */
    size_t value_size;
};

struct page_walk {
    int fd;
    uint64_t file_size;
    uint32_t page_size;
    uint64_t last_page;
    uint8_t *seen_bitmap;                          /* one bit for each page up to the last */
    uint64_t current_page;                         /* the page being checked */
    int error;                                     /* errno if a page could not be read */
    int stop_code;                                 /* the code of store_long_work_report() */
    uint64_t pages_seen;                           /* count of used and free pages so far */
    struct lmdb_database named_dbs[DATABASES_MAX]; /* databases in the main one */
    unsigned named_db_count;
    struct store_partial_check *part; /* NULL: the whole file is checked */
    uint64_t bytes_read;              /* of the database being walked */

    /* The database being walked: */
    const struct lmdb_database *database;
    bool in_main_db, in_free_db;
    bool is_partial, part_ended; /* only a part of the database is walked; that part has ended */
    struct lmdb_database counted;
    struct tree_level levels[LEVELS_MAX];
    uint8_t last_key[KEY_MAX]; /* the last key seen */
    size_t key_size;
    bool has_last_key;
    bool key_was_separator; /* the last key was a separator, so the next may be equal */
};

static uint16_t u16_at(const uint8_t *p)
{
    uint16_t v;

    memcpy(&v, p, sizeof v);
    return v;
}

static uint32_t u32_at(const uint8_t *p)
{
    uint32_t v;

    memcpy(&v, p, sizeof v);
    return v;
}

static uint64_t u64_at(const uint8_t *p)
{
    uint64_t v;

    memcpy(&v, p, sizeof v);
    return v;
}

static struct lmdb_database decode_database(const uint8_t *p)
{
    return (struct lmdb_database){.pad = u32_at(p),
                                  .flags = u16_at(p + 4),
                                  .depth = u16_at(p + 6),
                                  .branch_pages = u64_at(p + 8),
                                  .leaf_pages = u64_at(p + 16),
                                  .overflow_pages = u64_at(p + 24),
                                  .entries = u64_at(p + 32),
                                  .root = u64_at(p + 40)};
}

/* ---- Reading ---- */

/* Reads up to `size` bytes at `offset`, and at least `needed`. Returns NULL, or the reason for the
 * failure. */
static const char *read_some(struct page_walk *w, uint64_t offset, uint8_t *out, size_t size,
                             size_t needed)
{
    size_t done = 0;

    w->bytes_read += size;
    while (done < needed) {
        ssize_t n = pread(w->fd, out + done, size - done, (off_t)(offset + done));
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0) {
            w->error = errno;
            return "it cannot be read";
        }
        if (n == 0) {
            return "the file ends before it";
        }
        done += (size_t)n;
    }
    return NULL;
}

/* Reads `size` bytes at `offset`. Returns NULL, or the reason for the failure. A partial check
 * reads whole aligned blocks, for O_DIRECT. */
static const char *read_at(struct page_walk *w, uint64_t offset, uint8_t *out, size_t size)
{
    if (!w->part) {
        return read_some(w, offset, out, size, size);
    }
    const size_t before = offset % DIRECT_BLOCK;
    const size_t whole = (before + size + DIRECT_BLOCK - 1) / DIRECT_BLOCK * DIRECT_BLOCK;
    uint8_t *memory = mem_alloc(whole + DIRECT_BLOCK);
    uint8_t *blocks = store_direct_align(memory);
    const char *why = read_some(w, offset - before, blocks, whole, before + size);

    if (!why) {
        memcpy(out, blocks + before, size);
    }
    mem_free(memory);
    return why;
}

/* Records `count` pages from `first` as seen. Returns NULL, or a reason if a page is out of range
 * or was seen before. */
static const char *set_pages_seen(struct page_walk *w, uint64_t first, uint64_t count)
{
    w->current_page = first;
    if (first < 2 || first > w->last_page || count > w->last_page - first + 1) {
        return "its number is above that of the last page in use";
    }
    for (uint64_t page = first; page < first + count; page++) {
        uint8_t bit = (uint8_t)(1U << (page % 8));
        w->current_page = page;
        if (w->seen_bitmap[page / 8] & bit) {
            return "it is used twice, or both used and free";
        }
        w->seen_bitmap[page / 8] |= bit;
    }
    w->pages_seen += count;
    w->current_page = first;
    return NULL;
}

static size_t node_size(const uint8_t *p, bool is_branch)
{
    size_t key_size = u16_at(p + 6);
    size_t value_size = (size_t)u16_at(p) | (size_t)u16_at(p + 2) << 16;

    if (is_branch) {
        value_size = 0;
    } else if (u16_at(p + 4) & NODE_BIG) {
        value_size = sizeof(uint64_t);
    }
    return (NODE_HEADER_SIZE + key_size + value_size + 1) & ~(size_t)1;
}

/* Checks that all nodes are inside the page and fill it without gaps from `upper` to its end.
 * Returns NULL, or what is wrong. */
static const char *check_layout(const struct page_walk *w, struct tree_level *l, bool is_branch)
{
    size_t lower = u16_at(l->bytes + 12);
    size_t upper = u16_at(l->bytes + 14);
    size_t used = 0;

    if (lower < HEADER_SIZE || lower % 2 != 0 || lower > upper || upper > w->page_size) {
        return "the bounds in its header are impossible";
    }
    l->node_count = (unsigned)((lower - HEADER_SIZE) / 2);
    for (unsigned i = 0; i < l->node_count; i++) {
        size_t at = u16_at(l->bytes + HEADER_SIZE + i * sizeof(uint16_t));
        if (at < upper || at % 2 != 0 || at + NODE_HEADER_SIZE > w->page_size) {
            return "a node begins outside of it";
        }
        size_t size = node_size(l->bytes + at, is_branch);
        if (size > w->page_size - at) {
            return "a node ends outside of it";
        }
        used += size;
    }
    return used == w->page_size - upper ? NULL : "there are gaps between its nodes";
}

static struct lmdb_node decode_node(const struct tree_level *l, unsigned i, bool is_branch)
{
    const uint8_t *p = l->bytes + u16_at(l->bytes + HEADER_SIZE + i * sizeof(uint16_t));
    struct lmdb_node n = {.key = p + NODE_HEADER_SIZE, .key_size = u16_at(p + 6)};

    if (is_branch) {
        n.child =
            (uint64_t)u16_at(p) | (uint64_t)u16_at(p + 2) << 16 | (uint64_t)u16_at(p + 4) << 32;
    } else {
        n.flags = u16_at(p + 4);
        n.value = n.key + n.key_size;
        n.value_size = (size_t)u16_at(p) | (size_t)u16_at(p + 2) << 16;
    }
    return n;
}

/* Compares a key with the key of a node, in the database's order. The result is as for memcmp(). */
static int compare_keys(const struct page_walk *w, const uint8_t *key, size_t size,
                        const struct lmdb_node *n)
{
    if (w->database->flags & DATABASE_INTEGER_KEYS && n->key_size == sizeof(uint64_t)) {
        uint64_t a = u64_at(key);
        uint64_t b = u64_at(n->key);
        return a < b ? -1 : a > b;
    }
    int order = memcmp(key, n->key, min_u64(size, n->key_size));
    return order ? order : (size > n->key_size) - (size < n->key_size);
}

/* Returns true if an earlier step of a partial check has already covered this node's key. */
static bool is_key_checked(const struct page_walk *w, const struct lmdb_node *n)
{
    return w->is_partial && w->part->key_size &&
           compare_keys(w, w->part->last_key, w->part->key_size, n) >= 0;
}

/* Checks a key's size and that keys increase from left to right. A separator is above the keys on
 * its left, and not above those on its right. Returns NULL, or what is wrong. */
static const char *check_key(struct page_walk *w, const struct lmdb_node *n, bool is_separator)
{
    if (n->key_size == 0 || n->key_size > KEY_MAX ||
        ((w->database->flags & DATABASE_INTEGER_KEYS) && n->key_size != sizeof(uint64_t))) {
        return "a key has an impossible size";
    }
    if (w->has_last_key) {
        int order = compare_keys(w, w->last_key, w->key_size, n);
        if (order > 0 || (order == 0 && !w->key_was_separator)) {
            return "its keys are out of order";
        }
    }
    memcpy(w->last_key, n->key, n->key_size);
    w->key_size = n->key_size;
    w->has_last_key = true;
    w->key_was_separator = is_separator;
    return NULL;
}

/* ---- Leaves ---- */

/* Checks the header of a large value that begins at page `first`, and records its pages as used.
 * Returns NULL, or what is wrong. */
static const char *check_overflow_pages(struct page_walk *w, uint64_t first, size_t value_size)
{
    uint8_t header[HEADER_SIZE];
    uint64_t needed = (HEADER_SIZE - 1 + value_size) / w->page_size + 1;

    w->current_page = first;
    if (first < 2 || first > w->last_page) {
        return "its number is above that of the last page in use";
    }
    const char *why = read_at(w, first * w->page_size, header, sizeof header);
    if (why) {
        return why;
    }
    uint64_t count = u32_at(header + 12);
    if (u64_at(header) != first || u16_at(header + 10) != FLAG_OVERFLOW) {
        return "its header is not that of a large value";
    }
    if (count < needed) {
        return "it is too short for its value";
    }
    w->counted.overflow_pages += count;
    return set_pages_seen(w, first, count);
}

/* Checks a record of the free list, which has a count and then page numbers in descending order,
 * and records those pages as seen. Returns NULL, or what is wrong. */
static const char *check_free_list_record(struct page_walk *w, const uint8_t *value, size_t size)
{
    uint64_t at = w->current_page;
    bool has_count = size >= sizeof(uint64_t) && size % sizeof(uint64_t) == 0;
    uint64_t count = has_count ? u64_at(value) : 0;

    if (!has_count || count > size / sizeof(uint64_t) - 1) {
        return "its list of free pages has a wrong length";
    }
    for (uint64_t i = 1; i <= count; i++) {
        uint64_t page = u64_at(value + i * sizeof(uint64_t));
        if (i > 1 && page >= u64_at(value + (i - 1) * sizeof(uint64_t))) {
            return "its list of free pages is out of order";
        }
        const char *why = set_pages_seen(w, page, 1);
        if (why) {
            return why;
        }
    }
    w->current_page = at;
    return NULL;
}

/* Passes a record to the callback of a partial check, and ends the part once enough bytes have been
 * read. Returns the callback's result. */
static const char *pass_record_to_callback(struct page_walk *w, const struct lmdb_node *n,
                                           const uint8_t *value)
{
    struct store_partial_check *part = w->part;
    const char *why = (w->in_main_db ? part->check_named : part->check_record)(
        part->arg, cursor_over(n->key, n->key_size), cursor_over(value, n->value_size));

    if (!why && w->is_partial) {
        memcpy(part->last_key, n->key, n->key_size);
        part->key_size = n->key_size;
        w->part_ended = w->bytes_read >= part->bytes_per_step;
    }
    return why;
}

static const char *check_value(struct page_walk *w, const struct lmdb_node *n, const uint8_t *value)
{
    return w->in_free_db ? check_free_list_record(w, value, n->value_size)
           : w->part     ? pass_record_to_callback(w, n, value)
                         : NULL;
}

static const char *check_big_value(struct page_walk *w, const struct lmdb_node *n, uint64_t first)
{
    const size_t size = n->value_size;
    uint64_t offset = first * w->page_size + HEADER_SIZE;

    if (offset > w->file_size || size > w->file_size - offset) {
        return "the file ends before it"; /* checked before memory is allocated */
    }
    uint8_t *value = mem_alloc(size);
    const char *why = read_at(w, offset, value, size);

    if (!why) {
        why = check_value(w, n, value);
    }
    mem_free(value);
    return why;
}

static const char *add_database(struct page_walk *w, const struct lmdb_node *n)
{
    if (!w->in_main_db || n->value_size != DATABASE_SIZE) {
        return "there is a database in the wrong place";
    }
    if (w->named_db_count == DATABASES_MAX) {
        return "there are more databases than raftd uses";
    }
    const bool is_staged = n->key_size == strlen(STORE_NAME_STAGED) &&
                           memcmp(n->key, STORE_NAME_STAGED, n->key_size) == 0;

    if (!w->part || !is_staged) { /* a part follows one database, and staged rows have no digest */
        w->named_dbs[w->named_db_count++] = decode_database(n->value);
    }
    return check_value(w, n, n->value);
}

static const char *check_leaf_node(struct page_walk *w, const struct lmdb_node *n)
{
    uint64_t at = w->current_page;
    const char *why = check_key(w, n, false);

    w->counted.entries++;
    if (why || is_key_checked(w, n)) {
        return why;
    }
    if (w->in_free_db && u64_at(n->key) == 0) { /* LMDB would give these pages out twice */
        return "its list of free pages belongs to no transaction";
    }
    switch (n->flags) {
    case 0:
        return check_value(w, n, n->value);
    case NODE_DATABASE:
        return add_database(w, n);
    case NODE_BIG: {
        uint64_t first = u64_at(n->value);
        why = check_overflow_pages(w, first, n->value_size);
        if (!why && (w->in_free_db || w->part)) {
            why = check_big_value(w, n, first);
        }
        if (!why) {
            w->current_page = at;
        }
        return why;
    }
    default:
        return "a node has unknown flags";
    }
}

/* ---- Trees ---- */

static const char *report_progress(struct page_walk *w)
{
    w->stop_code = store_long_work_report("verifying the pages of the data", "pages", w->pages_seen,
                                          w->last_page - 1);
    return w->stop_code ? "the check was stopped" : NULL;
}

static const char *enter_page(struct page_walk *w, unsigned depth, uint64_t number)
{
    struct tree_level *l = &w->levels[depth];
    bool is_branch = depth + 1U < w->database->depth;
    const char *why = set_pages_seen(w, number, 1);

    if (!why && !w->part) {
        why = report_progress(w);
    }
    if (!why) {
        why = read_at(w, number * w->page_size, l->bytes, w->page_size);
    }
    if (why) {
        return why;
    }
    if (u64_at(l->bytes) != number ||
        u16_at(l->bytes + 10) != (is_branch ? FLAG_BRANCH : FLAG_LEAF)) {
        return "its header belongs to another page";
    }
    l->page_number = number;
    l->next = 0;
    why = check_layout(w, l, is_branch);
    if (!why && l->node_count < (is_branch && !w->in_free_db ? 2U : 1U)) {
        why = "it has too few nodes";
    }
    w->counted.branch_pages += is_branch;
    w->counted.leaf_pages += !is_branch;
    return why;
}

/* Returns true if an earlier step of a partial check has covered the whole subtree below the
 * current node of this branch page. */
static bool is_subtree_checked(const struct page_walk *w, const struct tree_level *l)
{
    if (l->next + 1 == l->node_count) {
        return false;
    }
    const struct lmdb_node next = decode_node(l, l->next + 1, true);
    return is_key_checked(w, &next);
}

static const char *walk_pages(struct page_walk *w)
{
    unsigned depth = 0;
    const char *why = enter_page(w, 0, w->database->root);

    while (!why && !w->part_ended) {
        struct tree_level *l = &w->levels[depth];
        bool is_branch = depth + 1U < w->database->depth;
        w->current_page = l->page_number;
        if (l->next == l->node_count) {
            if (depth == 0) {
                break;
            }
            depth--;
            continue;
        }
        struct lmdb_node n = decode_node(l, l->next, is_branch);
        if (!is_branch) {
            why = check_leaf_node(w, &n);
        } else {
            why = l->next == 0 ? NULL : check_key(w, &n, true); /* the first has no key */
            if (!why && !is_subtree_checked(w, l)) {
                why = enter_page(w, ++depth, n.child);
            }
        }
        l->next++;
    }
    return why;
}

static const char *check_counts(const struct page_walk *w)
{
    const struct lmdb_database *said = w->database;
    const struct lmdb_database *counted = &w->counted;

    return said->branch_pages == counted->branch_pages && said->leaf_pages == counted->leaf_pages &&
                   said->overflow_pages == counted->overflow_pages &&
                   said->entries == counted->entries
               ? NULL
               : "the pages or entries of a database do not match the counts in its record";
}

static const char *walk_database(struct page_walk *w, const struct lmdb_database *database,
                                 bool is_main, bool is_free)
{
    const char *why = NULL;

    w->database = database;
    w->in_main_db = is_main;
    w->in_free_db = is_free;
    w->is_partial = w->part && !is_main && !is_free;
    w->part_ended = false;
    w->bytes_read = 0;
    const bool is_from_first = !w->is_partial || !w->part->key_size;
    w->counted = (struct lmdb_database){0};
    w->has_last_key = false;
    if (database->root == NO_PAGE ? database->depth != 0
                                  : database->depth < 1 || database->depth > LEVELS_MAX) {
        return "the depth of a database is impossible";
    }
    if (database->flags & ~DATABASE_INTEGER_KEYS ||
        (is_main && database->flags & DATABASE_INTEGER_KEYS)) {
        return "a database has flags that raftd does not use";
    }
    if (database->root != NO_PAGE) {
        for (unsigned i = 0; i < database->depth; i++) {
            if (!w->levels[i].bytes) {
                w->levels[i].bytes = mem_alloc(w->page_size);
            }
        }
        why = walk_pages(w);
    }
    if (w->is_partial) {
        w->part->is_last_part = !w->part_ended;
    }
    return why || w->part_ended || !is_from_first ? why : check_counts(w);
}

static const char *walk_all(struct page_walk *w, const struct meta *m)
{
    const char *why = walk_database(w, &m->main_db, true, false);

    for (unsigned i = 0; !why && i < w->named_db_count; i++) {
        why = walk_database(w, &w->named_dbs[i], false, false);
    }
    return why ? why : walk_database(w, &m->free_db, false, true);
}

/* Returns the last key of the free list, or 0 if there is none or it is unreadable. That key is a
 * transaction number, because each transaction lists the pages that it replaced under its own
 * number. */
static uint64_t last_free_list_txn(struct page_walk *w, const struct lmdb_database *database)
{
    struct tree_level *l = &w->levels[0];
    uint64_t number = database->root;

    if (!l->bytes) {
        l->bytes = mem_alloc(w->page_size);
    }
    for (unsigned depth = 0; depth < database->depth && depth < LEVELS_MAX; depth++) {
        bool is_branch = depth + 1U < database->depth;
        if (number > w->last_page || read_at(w, number * w->page_size, l->bytes, w->page_size) ||
            u16_at(l->bytes + 10) != (is_branch ? FLAG_BRANCH : FLAG_LEAF) ||
            check_layout(w, l, is_branch) || l->node_count == 0) {
            return 0;
        }
        struct lmdb_node n = decode_node(l, l->node_count - 1, is_branch);
        if (!is_branch) {
            return n.key_size == sizeof(uint64_t) ? u64_at(n.key) : 0;
        }
        number = n.child;
    }
    return 0;
}

/* ---- Meta pages ---- */

static const char *read_meta(struct page_walk *w, uint64_t number, struct meta *out)
{
    uint8_t bytes[META_SIZE];

    w->current_page = number;
    const char *why = read_at(w, number * w->page_size, bytes, sizeof bytes);
    if (why) {
        return why;
    }
    *out = (struct meta){.page_number = u64_at(bytes),
                         .flags = u16_at(bytes + 10),
                         .magic = u32_at(bytes + META_AT_MAGIC),
                         .version = u32_at(bytes + META_AT_VERSION),
                         .free_db = decode_database(bytes + META_AT_FREE),
                         .main_db = decode_database(bytes + META_AT_MAIN),
                         .last_page = u64_at(bytes + META_AT_LAST),
                         .txn = u64_at(bytes + META_AT_TXN)};
    if (out->page_number != number || out->flags != FLAG_META || out->magic != META_MAGIC ||
        out->version != META_VERSION) {
        return "it is not a meta page of LMDB";
    }
    uint32_t size = out->free_db.pad;
    if (size < PAGE_SIZE_MIN || size > PAGE_SIZE_MAX || (size & (size - 1)) != 0 ||
        (number == 1 && size != w->page_size)) {
        return "the page size in it is impossible";
    }
    if (!(out->free_db.flags & DATABASE_INTEGER_KEYS)) {
        return "a database has flags that raftd does not use";
    }
    w->page_size = size;
    return NULL;
}

/* Returns true if the two meta pages are from consecutive transactions, or the file is new.
 * Transaction n writes meta page n % 2. With a wrong number, LMDB would use the state before the
 * last commit, or take the older page for the newer. */
static bool are_consecutive(const struct meta *newer, const struct meta *older)
{
    return (newer->txn == 0 && older->txn == 0) ||
           (newer->txn - older->txn == 1 && newer->txn % 2 == newer->page_number);
}

/* Returns true if the free list of a meta page matches the page's transaction number. The older
 * page may be two ahead, because LMDB restores only the number if it cannot write the meta page of
 * a commit. */
static bool matches_txn_number(struct page_walk *w, const struct meta *m, bool is_older)
{
    uint64_t freed = last_free_list_txn(w, &m->free_db);

    return freed == 0 || freed == m->txn || (is_older && freed == m->txn + 2);
}

static const char *pick_newest_meta(struct page_walk *w, struct meta *out)
{
    struct meta metas[2];
    const char *why = read_meta(w, 0, &metas[0]);

    if (!why) {
        why = read_meta(w, 1, &metas[1]);
    }
    if (why) {
        return why;
    }
    unsigned newer = metas[1].txn > metas[0].txn;
    *out = metas[newer];
    w->current_page = newer;
    w->last_page = out->last_page;
    if (out->last_page < 1 || out->last_page > w->file_size / w->page_size + PAGES_AHEAD) {
        return "its last page is far after the end of the file";
    }
    if (!are_consecutive(out, &metas[!newer]) || !matches_txn_number(w, out, false) ||
        !matches_txn_number(w, &metas[!newer], true)) {
        return "the meta pages are not from the last two transactions";
    }
    return NULL;
}

uint64_t store_pages_last_commit(int fd)
{
    struct page_walk w = {.fd = fd};
    struct meta metas[2];

    if (read_meta(&w, 0, &metas[0]) || read_meta(&w, 1, &metas[1])) {
        return 0;
    }
    const unsigned newer = metas[1].txn > metas[0].txn;
    return are_consecutive(&metas[newer], &metas[!newer]) ? metas[newer].txn : 0;
}

static const char *check_all_pages(struct page_walk *w, uint64_t file_size)
{
    struct meta m;

    w->file_size = file_size;
    const char *why = pick_newest_meta(w, &m);
    if (!why && w->part && m.txn < w->part->txn_id) {
        why = "the disk lacks the last commit";
    }
    if (!why && !w->part) {
        w->stop_code = store_preload(w->fd, (m.last_page + 1) * w->page_size);
    }
    if (!why && !w->stop_code) {
        w->seen_bitmap = mem_zalloc(m.last_page / 8 + 1);
        why = walk_all(w, &m);
        mem_free(w->seen_bitmap);
    }
    for (unsigned i = 0; i < LEVELS_MAX; i++) {
        mem_free(w->levels[i].bytes);
    }
    return why;
}

/* ---- The file ---- */

const char *store_pages_check_part(int fd, struct store_partial_check *part)
{
    struct page_walk w = {.fd = fd, .part = part};
    struct stat st;

    w.error = fstat(fd, &st) == 0 ? 0 : errno;
    const char *why = w.error ? "it cannot be read" : check_all_pages(&w, (uint64_t)st.st_size);
    part->damaged_page = w.current_page;
    part->read_errno = w.error;
    return why;
}

static int check_file(int fd, const char *file)
{
    struct stat st;

    if (fstat(fd, &st) != 0) {
        return store_fault_report("a data file cannot be examined", file, errno);
    }
    if (st.st_size == 0) {
        return 0; /* a crash came before the first write */
    }
    struct page_walk *w = mem_zalloc(sizeof *w);
    w->fd = fd;
    const char *why = check_all_pages(w, (uint64_t)st.st_size);
    uint64_t page = w->current_page;
    int error = w->error;
    int ended = w->stop_code;
    mem_free(w);
    if (ended) {
        return ended;
    }
    if (error) {
        return store_fault_report("a page cannot be read", file, error);
    }
    if (why) {
        log_error("store", "the data is damaged: a page is corrupt", LOG_STR("path", file),
                  LOG_U64("page", page), LOG_STR("reason", why),
                  LOG_STR("do", STORE_FAULT_DAMAGED));
        return -RD_ECORRUPT;
    }
    return 0;
}

int store_pages_check(const char *path)
{
    size_t size = strlen(path) + sizeof "/data.mdb";
    char *file = mem_alloc(size);

    (void)snprintf(file, size, "%s/data.mdb", path);
    int fd = open(file, O_RDONLY | O_CLOEXEC);
    int code = 0;
    if (fd >= 0) {
        code = check_file(fd, file);
        (void)close(fd);
    } else if (errno != ENOENT) {
        code = store_fault_report("a data file cannot be opened", file, errno);
    }
    mem_free(file);
    return code;
}
