#include "client/command.h"

#include <string.h>
#include <strings.h>

#include "base/similar.h"

const struct command *command_find(const struct command *table, const char *name)
{
    for (const struct command *c = table; c->name; c++) {
        if (strcmp(c->name, name) == 0) {
            return c;
        }
    }
    return NULL;
}

struct command_arg_limits command_arg_limits(const struct command *command)
{
    struct command_arg_limits a = {0};

    for (const char *word = command->args_usage; *word && !a.program_usage;
         word += strspn(word, " ")) {
        a.min += *word != '[';
        a.max++;
        a.program_usage = word[*word == '['] == '-' ? word : NULL;
        word += strcspn(word, " ");
    }
    return a;
}

static bool is_option_listed(const enum option_id *list, enum option_id option)
{
    while (*list != OPT_END && *list != option) {
        list++;
    }
    return *list != OPT_END;
}

bool command_takes_option(const struct command *command, enum option_id option)
{
    return is_option_listed(command->options, option);
}

bool command_requires_option(const struct command *command, enum option_id option)
{
    return is_option_listed(command->required_options, option);
}

/* ---- Near misses ---- */

/* Names of the same commands in etcdctl, consul, redis-cli and shells. */
static const struct {
    const char *command;
    const char *foreign_spellings[6]; /* up to NULL */
} foreign_names[] = {
    {"members", {"member list", "operator raft", "member", "peers", "nodes"}},
    {"add-server", {"member add", "add", "join"}},
    {"remove-server", {"member remove", "remove", "leave", "force-leave"}},
    {"promote", {"member promote"}},
    {"set-address", {"member update"}},
    {"health", {"endpoint health", "ping"}},
    {"restore", {"snapshot restore"}},
    {"check", {"snapshot status"}},
    {"put", {"kv put", "set"}},
    {"get", {"kv get"}},
    {"del", {"kv delete", "delete", "rm", "unset"}},
    {"export", {"kv export", "dump"}},
    {"import", {"kv import"}},
    {"add-lease", {"lease grant"}},
    {"renew-lease", {"lease keep-alive"}},
    {"remove-lease", {"lease revoke"}},
    {"leases", {"lease", "ttl"}},
    {"list", {"ls", "keys", "scan", "kv"}},
    {"transfer", {"move-leader"}},
    {"batch", {"txn"}},
    {"watch", {"monitor", "subscribe"}},
    {"status", {"info", "endpoint"}},
    {"backup", {"snapshot", "save"}},
    {"lock", {"elect", "flock"}},
};

/* Returns raftctl's name for a command that another tool calls `name` or "`name` `next`", or NULL.
 * A match of both words takes precedence. */
static const char *find_by_other_tool_name(const char *name, const char *next)
{
    const size_t size = strlen(name);
    const char *found = NULL;
    for (size_t i = 0; i < sizeof foreign_names / sizeof foreign_names[0]; i++) {
        for (const char *const *other = foreign_names[i].foreign_spellings; *other; other++) {
            if (strcasecmp(*other, name) == 0) {
                found = foreign_names[i].command;
            } else if (next && strncasecmp(*other, name, size) == 0 && (*other)[size] == ' ' &&
                       strcasecmp(*other + size + 1, next) == 0) {
                return foreign_names[i].command;
            }
        }
    }
    return found;
}

/* Returns the command whose name begins with `name`, such as replace-server for "replace". Returns
 * NULL if none or several do. */
static const char *find_by_prefix(const struct command *table, const char *name)
{
    const char *found = NULL;

    for (const struct command *c = table; c->name; c++) {
        if (strncmp(c->name, name, strlen(name)) == 0) {
            if (found) {
                return NULL;
            }
            found = c->name;
        }
    }
    return found;
}

/* Returns the number of wrong letters up to which `c` is suggested for the unknown `name`. The
 * limit is lower for a command that changes something, because "remote" or "pub" may mean
 * anything. */
static uint32_t typos_max(const struct command *c, const char *name)
{
    enum { LONG = 6 };
    bool changes = c->advice_if_unanswered || command_takes_option(c, OPT_DATA_DIR);

    return !changes ? 2 : strlen(name) >= LONG && strncmp(c->name, name, 2) == 0 ? 1 : 0;
}

static const char *find_by_spelling(const struct command *table, const char *name)
{
    const char *nearest = NULL;
    uint32_t least = UINT32_MAX;

    for (const struct command *c = table; c->name; c++) {
        uint32_t d = similar_distance(name, c->name);
        if (d < least && d <= typos_max(c, name)) {
            least = d;
            nearest = c->name;
        }
    }
    return nearest;
}

const char *command_suggest_similar(const struct command *table, const char *name, const char *next)
{
    const char *nearest = find_by_other_tool_name(name, next);

    if (!nearest && strlen(name) >= 3) {
        nearest = find_by_prefix(table, name);
        nearest = nearest ? nearest : find_by_spelling(table, name);
    }
    return nearest;
}
