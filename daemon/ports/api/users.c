#include "ports/api/users.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/shell.h"
#include "base/text.h"

#define BASIC "Basic "
#define BEARER "Bearer "

static_assert((int)USER_PREFIX_MAX == (int)STATE_SHORT_KEY_MAX, "a prefix is a key");

struct users {
    struct user *items;
    uint32_t count, capacity;
};

/* Returns the next user with this name after `last`, or NULL. If `last` is NULL, the search starts
 * at the beginning. */
static const struct user *find_next_by_name(const struct users *users, const struct user *last,
                                            const char *name, size_t size)
{
    for (uint32_t i = last ? (uint32_t)(last - users->items) + 1 : 0; i < users->count; i++) {
        const struct user *user = &users->items[i];

        if (strlen(user->name) == size && memcmp(user->name, name, size) == 0) {
            return user;
        }
    }
    return NULL;
}

static const struct user *find_by_name(const struct users *users, const char *name, size_t size)
{
    return find_next_by_name(users, NULL, name, size);
}

static bool secret_matches(const struct user *user, const void *secret, size_t size)
{
    uint8_t hash[USER_HASH_SIZE];

    rd_assert(SHA256(secret, size, hash));
    return user && CRYPTO_memcmp(hash, user->secret_hash, sizeof hash) == 0;
}

static const struct user *find_by_secret(const struct users *users, const char *name,
                                         size_t name_size, const void *secret, size_t size)
{
    const struct user *user = find_by_name(users, name, name_size);

    while (!secret_matches(user, secret, size) && user) {
        user = find_next_by_name(users, user, name, name_size);
    }
    return user;
}

/* ---- The file ---- */

static FILE *open_if_private(const char *path, struct buf *errors)
{
    struct stat st;
    bool exists = stat(path, &st) == 0;

    if (exists && !S_ISREG(st.st_mode)) {
        buf_printf(errors, "%s:0: api.users is not a regular file\n", path);
        return NULL;
    }
    if (exists && st.st_mode & (S_IROTH | S_IWOTH)) {
        buf_printf(errors,
                   "%s:0: every local user can read or write api.users, and a hash is enough to "
                   "log in; run: chmod o-rwx %s\n",
                   path, shell_quote_path(path).text);
        return NULL;
    }
    FILE *file = fopen(path, "re");
    if (!file) {
        buf_printf(errors, "%s:0: api.users cannot be read: %s\n", path, err_text(-errno));
    }
    return file;
}

/* Parses one line of the file, and adds its user to the list. Returns NULL, or an error message. */
static const char *add_user_from_line(struct users *users, const struct text_line *line)
{
    struct buf copy = BUF_INIT;
    struct user user;

    buf_put(&copy, line->text, line->size);
    buf_put_u8(&copy, 0);
    const char *wrong = user_line_read((char *)copy.data, &user);
    buf_done(&copy);
    if (wrong || !user.name[0]) {
        return wrong;
    }
    const struct user *first = find_by_name(users, user.name, strlen(user.name));
    if (first && find_next_by_name(users, first, user.name, strlen(user.name))) {
        return "two earlier lines have the same name, and a user has at most two secrets; delete "
               "the oldest line";
    }
    if (first && strcmp(first->key_prefix, user.key_prefix) != 0) {
        return "an earlier line has the same name and another prefix; give both secrets of a user "
               "the same prefix, or delete one line";
    }
    if (secret_matches(&user, "", 0)) {
        return "this is the hash of an empty secret; raftctl new-user prints a line with a random "
               "one";
    }
    users->items = mem_grow(users->items, users->count, &users->capacity, sizeof user);
    users->items[users->count++] = user;
    return NULL;
}

/* Reads the users file into `content`, provided that other local users have no access to it.
 * Returns false after appending an error. */
static bool read_file_if_private(const char *path, struct buf *content, struct buf *errors)
{
    FILE *file = open_if_private(path, errors);
    char block[4096];

    if (!file) {
        return false;
    }
    while (!feof(file) && !ferror(file)) {
        buf_put(content, block, fread(block, 1, sizeof block, file));
    }
    const bool is_read = !ferror(file);
    if (!is_read) {
        buf_printf(errors, "%s:0: api.users cannot be read: %s\n", path, err_text(-errno));
    }
    (void)fclose(file);
    return is_read;
}

int users_load(const char *path, struct buf *errors, struct users **out)
{
    struct buf content = BUF_INIT;
    struct text_reader lines = text_reader_for_file(&content);
    struct text_line line;
    struct users *users = mem_zalloc(sizeof *users);
    bool is_valid = read_file_if_private(path, &content, errors);

    while (is_valid && text_next_line(&lines, &line)) {
        const char *wrong = line.error ? line.error : add_user_from_line(users, &line);

        if (wrong) {
            buf_printf(errors, "%s:%" PRIu64 ": %s\n", path, lines.line_number, wrong);
            is_valid = false;
        }
    }
    buf_done(&content);
    if (!is_valid) {
        users_free(users);
        return -RD_ECONFIG;
    }
    *out = users;
    return 0;
}

void users_free(struct users *users)
{
    if (users) {
        mem_free(users->items);
        mem_free(users);
    }
}

const struct user *users_all(const struct users *users, uint32_t *count)
{
    *count = users->count;
    return users->items;
}

const struct user *users_find_same(const struct users *users, const struct user *user)
{
    const struct user *found = find_by_name(users, user->name, strlen(user->name));

    while (found && memcmp(found, user, sizeof *user) != 0) {
        found = find_next_by_name(users, found, user->name, strlen(user->name));
    }
    return found;
}

bool users_equal(const struct users *a, const struct users *b)
{
    return a->count == b->count &&
           (a->count == 0 || memcmp(a->items, b->items, a->count * sizeof *a->items) == 0);
}

/* ---- Credentials ---- */

const struct user *users_log_in(const struct users *users, const char *name, const char *secret)
{
    return find_by_secret(users, name, strlen(name), secret, strlen(secret));
}

void users_put_token(const struct user *user, const struct uuid *cluster, struct buf *out)
{
    struct buf subject = BUF_INIT;
    uint8_t mac[USER_HASH_SIZE];

    buf_put(&subject, cluster, sizeof *cluster);
    buf_put_str(&subject, user->name);
    rd_assert(HMAC(EVP_sha256(), user->secret_hash, sizeof user->secret_hash, subject.data,
                   subject.size, mac, NULL));
    buf_printf(out, "%s:", user->name);
    buf_put_hex(out, mac, sizeof mac);
    buf_done(&subject);
}

static const struct user *find_by_basic_auth(const struct users *users, const char *encoded)
{
    struct buf pair = BUF_INIT;

    (void)base64_decode(encoded, strlen(encoded), &pair);
    const char *name = buf_str(&pair);
    size_t size = strcspn(name, ":");
    const struct user *user =
        name[size] == ':' ? find_by_secret(users, name, size, name + size + 1, pair.size - size - 1)
                          : NULL;

    buf_done(&pair);
    return user;
}

static bool token_matches(const struct user *user, const char *token, const struct uuid *cluster)
{
    struct buf right = BUF_INIT;

    users_put_token(user, cluster, &right);
    bool is_right =
        strlen(token) == right.size && CRYPTO_memcmp(token, right.data, right.size) == 0;
    buf_done(&right);
    return is_right;
}

static const struct user *find_by_token(const struct users *users, const char *token,
                                        const struct uuid *cluster)
{
    const size_t size = strcspn(token, ":");
    const struct user *user = find_by_name(users, token, size);

    while (user && !token_matches(user, token, cluster)) {
        user = find_next_by_name(users, user, token, size);
    }
    return user;
}

enum etcd_failure users_authenticate(const struct users *users, const char *credentials,
                                     const struct uuid *cluster, const struct user **out)
{
    if (!credentials || !*credentials) {
        return ETCD_NO_USER;
    }
    if (strncasecmp(credentials, BASIC, strlen(BASIC)) == 0) {
        *out = find_by_basic_auth(users, credentials + strlen(BASIC));
        return *out ? ETCD_OK : ETCD_WRONG_SECRET;
    }
    credentials += strncasecmp(credentials, BEARER, strlen(BEARER)) == 0 ? strlen(BEARER) : 0;
    *out = find_by_token(users, credentials, cluster);
    return *out ? ETCD_OK : ETCD_BAD_TOKEN;
}

const char *users_loggable_name(const struct users *users, const char *name)
{
    const struct user *user = find_by_name(users, name, strcspn(name, ":"));

    return user ? user->name : NULL;
}

const char *users_name_in_credentials(const struct users *users, const char *credentials)
{
    struct buf pair = BUF_INIT;
    const char *last_word = strrchr(credentials, ' ');

    last_word = last_word ? last_word + 1 : credentials;
    if (strncasecmp(credentials, BASIC, strlen(BASIC)) != 0) {
        return users_loggable_name(users, last_word);
    }
    (void)base64_decode(last_word, strlen(last_word), &pair);
    const char *name = users_loggable_name(users, buf_str(&pair));
    buf_done(&pair);
    return name;
}
