/* check.c - checks that concern several options, and defaults that depend on others. */
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "config/load.h"

static size_t option_index(const char *section, const char *key)
{
    return (size_t)(option_find(section, key) - option_table);
}

static bool was_option_refused(const struct config_loader *l, const char *section, const char *key)
{
    return l->options[option_index(section, key)].was_value_refused;
}

static bool is_option_set(const struct config_loader *l, const char *section, const char *key)
{
    return l->options[option_index(section, key)].is_set_by_user;
}

static struct value_location where_option_was_set(const struct config_loader *l,
                                                  const char *section, const char *key)
{
    return l->options[option_index(section, key)].place;
}

static void flag_option_as_computed(struct config_loader *l, const char *section, const char *key)
{
    l->config.option_origins[option_index(section, key)].is_computed = true;
}

struct remedy_text {
    char text[96];
};

/* Returns advice on how to set an option, as a variable or as a line of the file, to match how the
 * value at `place` was set. */
static struct remedy_text how_to_set_option(struct value_location place, const char *section,
                                            const char *key, const char *value)
{
    const struct config_option_info info = option_info(option_find(section, key));
    struct remedy_text out;

    if (place.env_option) {
        (void)snprintf(out.text, sizeof out.text, "set %s=%s", info.env_variable, value);
    } else {
        (void)snprintf(out.text, sizeof out.text, "write \"%s = %s\" in [%s]", key, value, section);
    }
    return out;
}

static struct config_id_readers id_places;

void config_set_id_readers(struct config_id_readers places)
{
    id_places = places;
}

/* Prefers the certificate's id to that of an unused store, because such a store can take any id. */
uint32_t config_find_node_id(const char *data_dir, const char *cert)
{
    bool is_used = false;

    if (!id_places.read_from_data_dir) {
        return 0;
    }
    const uint32_t stored = id_places.read_from_data_dir(data_dir, &is_used);
    const uint32_t certified = is_used || !*cert ? 0 : id_places.read_from_cert(cert);
    return certified ? certified : stored;
}

static void refuse_missing_id(struct config_loader *l)
{
    const struct value_location place = {.line = l->node_section_line};
    const struct config *c = &l->config;

    if (l->has_no_file) {
        load_error(l, place,
                   "does not exist, and RAFTD_NODE_ID is not set; run `raftctl init` or `raftctl "
                   "join`, name another file with -c, or set the variables of raftd.conf(5)");
    } else if (id_places.read_from_data_dir && access(c->data_dir, X_OK) && errno == EACCES) {
        load_error(l, place,
                   "node.id is missing, and this user may not read it from %s; run the command as "
                   "root, or as the owner of that directory",
                   c->data_dir);
    } else if (c->tls_cert[0]) {
        load_error(l, place,
                   "node.id is missing, and cannot be read from %s or %s; run `raftctl init` or "
                   "`raftctl join`, or check these paths",
                   c->tls_cert, c->data_dir);
    } else {
        load_error(l, place,
                   "node.id is missing; write \"id = N\" in [node] or set RAFTD_NODE_ID, to a "
                   "number of 1..4294967295 that no other node of the cluster has");
    }
}

/* If node.id is not set, takes it from the running node, the data directory or the certificate, or
 * reports an error. Without a configuration file it is not searched for, because a member whose
 * file is gone must not start with the defaults. */
static void fill_default_node_id(struct config_loader *l)
{
    struct config *c = &l->config;

    if (c->node_id || was_option_refused(l, "node", "id")) {
        return;
    }
    if (!l->has_no_file) {
        flag_option_as_computed(l, "node", "id");
        c->node_id =
            l->running_node_id ? l->running_node_id : config_find_node_id(c->data_dir, c->tls_cert);
    }
    if (!c->node_id && (l->has_no_file || !id_places.is_id_optional)) {
        refuse_missing_id(l);
    }
}

static void fill_default_node_name(struct config_loader *l)
{
    struct config *c = &l->config;
    struct buf ignored = BUF_INIT;
    char host[256] = "";

    if (c->node_name[0] || was_option_refused(l, "node", "name")) {
        return;
    }
    flag_option_as_computed(l, "node", "name");
    (void)gethostname(host, sizeof host - 1);
    if (host[0] == 0 ||
        option_set(&option_table[option_index("node", "name")], host, c, &ignored)) {
        (void)snprintf(c->node_name, sizeof c->node_name, "node%" PRIu32, c->node_id);
    }
    buf_done(&ignored);
}

static void fill_show_locks(struct config_loader *l)
{
    if (!is_option_set(l, "http", "show_locks")) {
        flag_option_as_computed(l, "http", "show_locks");
        l->config.http_show_locks = !l->config.api_users_file[0] && !l->config.api_client_ca[0];
    }
}

/* Checks that the election timeout is at least three heartbeat intervals, so that a follower can
 * miss one or two heartbeats without an election. */
static void check_timing(struct config_loader *l)
{
    const struct config *c = &l->config;
    char heartbeat[32];
    char election[32];
    char least[32];

    if (was_option_refused(l, "raft", "heartbeat_interval") ||
        was_option_refused(l, "raft", "election_timeout") ||
        c->election_timeout_ms >= 3 * c->heartbeat_ms) {
        return;
    }
    units_duration_text(c->heartbeat_ms, heartbeat, sizeof heartbeat);
    units_duration_text(c->election_timeout_ms, election, sizeof election);
    units_duration_text(3 * c->heartbeat_ms, least, sizeof least);
    load_error(l,
               is_option_set(l, "raft", "election_timeout")
                   ? where_option_was_set(l, "raft", "election_timeout")
                   : where_option_was_set(l, "raft", "heartbeat_interval"),
               "raft.election_timeout is %s, less than 3 x raft.heartbeat_interval (%s); raise it "
               "to at least %s, or lower the heartbeat_interval",
               election, heartbeat, least);
}

static void fill_advertise(struct config_loader *l)
{
    struct config *c = &l->config;

    if (c->advertise[0] || was_option_refused(l, "node", "advertise") ||
        was_option_refused(l, "node", "listen")) {
        return;
    }
    if (!units_is_wildcard(&c->listen)) {
        flag_option_as_computed(l, "node", "advertise");
        config_address_text(&c->listen, c->advertise);
        return;
    }
    if (c->members_count) {
        const struct value_location place = is_option_set(l, "node", "listen")
                                                ? where_option_was_set(l, "node", "listen")
                                                : l->member_locations[0];
        char listen[UNITS_ADDRESS_SIZE];

        config_address_text(&c->listen, listen);
        load_error(l, place,
                   "node.listen is %s, which the other members cannot dial; %s, the address of "
                   "this node in the member list",
                   listen, how_to_set_option(place, "node", "advertise", "HOST:PORT").text);
    }
}

/* Appends where a value was set, such as "line 7" or the argument of -o. */
static void append_value_location(struct buf *out, struct value_location place)
{
    if (place.env_option) {
        buf_put_str(out, "in this variable");
    } else if (place.override_argument) {
        buf_printf(out, "-o %s", place.override_argument);
    } else {
        buf_printf(out, "line %d", place.line);
    }
}

static void check_members_distinct(struct config_loader *l, uint32_t first, uint32_t second)
{
    const struct config *c = &l->config;
    struct buf where = BUF_INIT;

    append_value_location(&where, l->member_locations[first]);
    if (c->members[first].id == c->members[second].id) {
        load_error(l, l->member_locations[second],
                   "cluster.member lists id %" PRIu32 " twice (first: %s); give each node its own "
                   "id, or delete one",
                   c->members[second].id, buf_str(&where));
    } else if (strcmp(c->members[first].address, c->members[second].address) == 0) {
        load_error(l, l->member_locations[second],
                   "cluster.member lists the address %s twice (first: %s, id %" PRIu32
                   "); give each node its own address, or delete one",
                   c->members[second].address, buf_str(&where), c->members[first].id);
    }
    buf_done(&where);
}

bool config_own_address_differs(const struct config *c, struct buf *why)
{
    for (uint32_t i = 0; i < c->members_count && c->advertise[0]; i++) {
        const char *address = c->members[i].address;
        if (c->members[i].id != c->node_id) {
            continue;
        }
        if (strcmp(address, c->advertise) == 0) {
            return false;
        }
        buf_printf(why,
                   "cluster.member lists this node as %s, but it advertises %s (node.advertise, or "
                   "node.listen when that is not set); make them the same",
                   address, c->advertise);
        return true;
    }
    return false;
}

/* Returns true if the data directory has log/. Only the store knows whether that log has entries,
 * and a running raftd has locked it. */
static bool data_dir_has_log(const struct config *c)
{
    char path[sizeof c->data_dir + sizeof "/log"];

    (void)snprintf(path, sizeof path, "%s/log", c->data_dir);
    return access(path, F_OK) == 0;
}

/* Returns true if the data directory is on tmpfs or ramfs. If it does not exist yet, its parent is
 * checked. */
static bool is_data_dir_in_memory(const struct config *c)
{
    char path[sizeof c->data_dir];
    struct statfs fs;

    memcpy(path, c->data_dir, sizeof path);
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): glibc's dirname() keeps no state */
    if (statfs(path, &fs) != 0 && (errno != ENOENT || statfs(dirname(path), &fs) != 0)) {
        return false;
    }
    return (uint32_t)fs.f_type == TMPFS_MAGIC || (uint32_t)fs.f_type == RAMFS_MAGIC;
}

/* Warns if the data directory is in memory. Paths below /tmp are exempt, because test clusters use
 * them, and nobody expects /tmp to last. */
static void warn_if_data_dir_in_memory(struct config_loader *l)
{
    struct buf why = BUF_INIT;

    if (l->warnings && !was_option_refused(l, "node", "data_dir") &&
        strncmp(l->config.data_dir, "/tmp/", strlen("/tmp/")) != 0 &&
        is_data_dir_in_memory(&l->config)) {
        buf_printf(&why,
                   "%s is on tmpfs or ramfs, so a reboot loses all data of this node; unless this "
                   "is a test, choose a directory on a local disk",
                   l->config.data_dir);
        load_warning(l, option_find("node", "data_dir"),
                     where_option_was_set(l, "node", "data_dir"), &why);
    }
    buf_done(&why);
}

static void check_own_member_address(struct config_loader *l, uint32_t position)
{
    struct buf why = BUF_INIT;

    if (!config_own_address_differs(&l->config, &why)) {
        return;
    }
    if (data_dir_has_log(&l->config)) {
        buf_put_str(&why, ", or raftd starts only if this node is in a cluster already");
        load_warning(l, option_find("node", "advertise"), l->member_locations[position], &why);
    } else {
        load_error(l, l->member_locations[position], "%s", buf_str(&why));
    }
    buf_done(&why);
}

/* Checks that this node is in the member list, with the address that it advertises. Its absence is
 * not reported if a member line was refused, because that may be this node's. */
static void check_node_is_in_members(struct config_loader *l)
{
    const struct config *c = &l->config;

    if (c->node_id == 0 || c->members_count == 0) {
        return;
    }
    for (uint32_t i = 0; i < c->members_count && i < CONFIG_FOUNDERS_MAX; i++) {
        if (c->members[i].id == c->node_id) {
            check_own_member_address(l, i);
            return;
        }
    }
    if (!was_option_refused(l, "cluster", "member")) {
        load_error(l, l->member_locations[0],
                   "cluster.member does not list this node, id %" PRIu32 "; add \"%s%" PRIu32
                   "@%s\" on every node, or correct node.id",
                   c->node_id, l->member_locations[0].env_option ? "" : "member = ", c->node_id,
                   c->advertise[0] ? c->advertise : "HOST:PORT");
    }
}

/* Compares two members by id for qsort(). The id is the first field of a member. */
static int compare_member_ids(const void *left, const void *right)
{
    const uint32_t *a = left, *b = right;

    return (*a > *b) - (*a < *b);
}

/* Checks the member list for duplicates and for this node, and sorts it by id. */
static void check_members(struct config_loader *l)
{
    for (uint32_t second = 1; second < l->config.members_count; second++) {
        for (uint32_t first = 0; first < second; first++) {
            check_members_distinct(l, first, second);
        }
    }
    check_node_is_in_members(l);
    qsort(l->config.members, l->config.members_count, sizeof *l->config.members,
          compare_member_ids);
}

/* Checks that tls.cert, tls.key and tls.ca are all set or all empty, and that TLS has a cluster
 * name. With only some of them, there would be no TLS although the user expects it. */
static void check_tls(struct config_loader *l)
{
    static const char *const keys[] = {"cert", "key", "ca"};
    const struct config *c = &l->config;
    const char *values[] = {c->tls_cert, c->tls_key, c->tls_ca};
    const char *set = NULL;
    const char *missing = NULL;

    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (was_option_refused(l, "tls", keys[i])) {
            return;
        }
        set = *values[i] && !set ? keys[i] : set;
        missing = !*values[i] && !missing ? keys[i] : missing;
    }
    if (set && missing) {
        load_error(l, where_option_was_set(l, "tls", set),
                   "tls.%s is set and tls.%s is not; set all of cert, key and ca, or none of them",
                   set, missing);
    } else if (set && c->cluster_name[0] == 0 && !was_option_refused(l, "cluster", "name")) {
        load_error(
            l, where_option_was_set(l, "tls", set),
            "tls.%s is set and cluster.name is not, but certificates include that name; %s, "
            "the same on every node",
            set,
            how_to_set_option(where_option_was_set(l, "tls", set), "cluster", "name", "NAME").text);
    }
}

static void check_tls_optional(struct config_loader *l)
{
    if (l->config.tls_optional && l->config.tls_cert[0] == 0 &&
        !was_option_refused(l, "tls", "cert")) {
        load_error(l, where_option_was_set(l, "tls", "optional"),
                   "tls.optional is yes and tls.cert is not set; set cert, key and ca, or write "
                   "\"optional = no\"");
    }
}

/* Checks that node.open comes with a cluster name, because without certificates only the name keeps
 * a node out of the wrong cluster. */
static void check_open_has_cluster_name(struct config_loader *l)
{
    if (l->config.allows_remote_plaintext && !l->config.cluster_name[0] &&
        !was_option_refused(l, "cluster", "name")) {
        const struct value_location place = where_option_was_set(l, "node", "open");

        load_error(l, place,
                   "node.open is yes and cluster.name is not set, so any cluster could add this "
                   "node; %s, the same on every node",
                   how_to_set_option(place, "cluster", "name", "NAME").text);
    }
}

static bool is_unix_address(const char *address)
{
    return strncmp(address, "unix:", strlen("unix:")) == 0;
}

/* Reports an error if `list` contains `address`, which the option `owner` already uses. Otherwise
 * the error at the start would blame another process. */
static void check_address_unused(struct config_loader *l, const char *section,
                                 const struct config_list *list, const char *address,
                                 const char *owner)
{
    for (uint32_t i = 0; i < list->count && !was_option_refused(l, section, "listen"); i++) {
        if (strcmp(list->items[i], address) == 0) {
            load_error(l, where_option_was_set(l, section, "listen"),
                       "%s.listen: %s is already used by %s; choose another %s", section, address,
                       owner, is_unix_address(address) ? "path" : "port");
        }
    }
}

static void check_listen_section(struct config_loader *l, const char *section,
                                 const struct config_list *list, bool https)
{
    const struct config *c = &l->config;
    char listen[UNITS_ADDRESS_SIZE];
    char admin[sizeof c->admin_socket + sizeof "unix:"];

    config_address_text(&c->listen, listen);
    (void)snprintf(admin, sizeof admin, "unix:%s", c->admin_socket);
    check_address_unused(l, section, list, listen, "[node] listen");
    check_address_unused(l, section, list, admin, "[admin] socket");
    if (https && c->tls_cert[0] == 0 && !was_option_refused(l, "tls", "cert") &&
        !was_option_refused(l, section, "https")) {
        load_error(l, where_option_was_set(l, section, "https"),
                   "%s.https is yes, but [tls] has no certificate; set cert, "
                   "key and ca there, or write \"https = no\"",
                   section);
    }
}

/* ---- [api] ---- */

bool config_api_may_be_remote(const struct config *c)
{
    return c->api_allows_anyone || c->api_users_file[0] || c->api_client_ca[0];
}

/* Returns the first of the most widely reachable addresses in the list (network, then loopback,
 * then Unix socket), or "" if it is empty. */
static const char *most_reachable_address(const struct config_list *list)
{
    const char *best = list->items[0];

    for (uint32_t i = 1; i < list->count; i++) {
        const char *next = list->items[i];

        if (!is_unix_address(next) &&
            (is_unix_address(best) || (units_is_loopback(best) && !units_is_loopback(next)))) {
            best = next;
        }
    }
    return list->count ? best : "";
}

void config_api_url(const struct config *c, const char *node_address, char *url, size_t size)
{
    const char *address = most_reachable_address(&c->api_listen);
    struct host_port port, node = {.host = "localhost"};
    char text[UNITS_ADDRESS_SIZE];

    if (c->api_advertise[0] || is_unix_address(address) || units_parse_host_port(address, &port)) {
        (void)snprintf(url, size, "%s",
                       *address && c->api_advertise[0] ? c->api_advertise : address);
        return;
    }
    if (node_address[0]) {
        (void)units_parse_host_port(node_address, &node);
    }
    node.port = port.port;
    config_address_text(units_is_wildcard(&port) ? &node : &port, text);
    (void)snprintf(url, size, "%s://%s", c->api_https ? "https" : "http", text);
}

static void check_api_url(struct config_loader *l)
{
    const char *url = l->config.api_advertise;
    size_t scheme = strncmp(url, "https://", 8) == 0 ? 8 : strncmp(url, "http://", 7) == 0 ? 7 : 0;
    size_t size = strlen(url);
    struct host_port address;

    if (size > scheme && url[size - 1] == '/') {
        l->config.api_advertise[size - 1] = 0;
    }
    if (size &&
        (!scheme || units_parse_host_port(url + scheme, &address) || units_is_wildcard(&address))) {
        load_error(l, where_option_was_set(l, "api", "advertise"),
                   "api.advertise: \"%s\" is not a URL that clients can connect to; write "
                   "http://HOST:PORT or https://HOST:PORT",
                   url);
    }
}

static void refuse_unrestricted_api(struct config_loader *l, const char *address)
{
    const struct value_location place = where_option_was_set(l, "api", "listen");

    if (units_is_loopback(address)) {
        load_error(l, place,
                   "api.listen: through %s, every local user could read and change all keys; %s "
                   "with the accounts of your applications, or %s to accept that",
                   address, how_to_set_option(place, "api", "allow", "USER").text,
                   how_to_set_option(place, "api", "open", "yes").text);
    } else {
        load_error(l, place,
                   "api.listen: through %s, other hosts could read and change all keys; listen on "
                   "127.0.0.1, or set %s",
                   address,
                   place.env_option ? "RAFTD_API_USERS, RAFTD_API_CLIENT_CA or RAFTD_API_OPEN=yes"
                                    : "users, client_ca or \"open = yes\" in [api]");
    }
}

/* Checks that the configuration says who may use a TCP address of the [api] port, and that those
 * settings are consistent. */
static void check_api_access(struct config_loader *l)
{
    static const char *const keys[] = {"allow", "open", "users", "client_ca", "https"};
    const struct config *c = &l->config;
    const char *address = most_reachable_address(&c->api_listen);
    const bool is_remote = !units_is_loopback(address);

    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (was_option_refused(l, "api", keys[i]) || !*address || is_unix_address(address)) {
            return;
        }
    }
    if (c->api_allowed_accounts.is_configured && is_remote) {
        load_error(l, where_option_was_set(l, "api", "allow"),
                   "api.allow is only for loopback, but api.listen has %s; listen on 127.0.0.1, "
                   "or replace allow by users or client_ca",
                   address);
    } else if (c->api_allowed_accounts.is_configured && c->api_allows_anyone) {
        load_error(l, where_option_was_set(l, "api", "open"),
                   "api.open is yes, but api.allow admits only some accounts; remove one of them");
    } else if (!c->api_allowed_accounts.is_configured && !config_api_may_be_remote(c)) {
        refuse_unrestricted_api(l, address);
    } else if (c->api_users_file[0] && !c->api_client_ca[0] && is_remote &&
               !is_option_set(l, "api", "https")) {
        const struct value_location place = where_option_was_set(l, "api", "users");

        load_error(l, place,
                   "api.users: through %s, the secrets would cross the network as plain text; %s, "
                   "or %s to accept that",
                   address, how_to_set_option(place, "api", "https", "yes").text,
                   how_to_set_option(place, "api", "https", "no").text);
    }
}

static void check_api(struct config_loader *l)
{
    const struct config *c = &l->config;

    check_listen_section(l, "api", &c->api_listen, c->api_https);
    for (uint32_t i = 0; i < c->http_listen.count; i++) {
        check_address_unused(l, "api", &c->api_listen, c->http_listen.items[i], "[http] listen");
    }
    if (c->api_client_ca[0] && !c->api_https && !was_option_refused(l, "api", "https")) {
        const struct value_location place = where_option_was_set(l, "api", "client_ca");

        load_error(l, place,
                   "api.client_ca is set, but clients show certificates only over HTTPS; %s",
                   how_to_set_option(place, "api", "https", "yes").text);
    }
    check_api_access(l);
    check_api_url(l);
}

void load_fill_defaults_and_check(struct config_loader *l)
{
    if (l->errors_count > l->refused_values_count) {
        return;
    }
    fill_default_node_id(l);
    fill_default_node_name(l);
    fill_show_locks(l);
    fill_advertise(l);
    warn_if_data_dir_in_memory(l);
    check_timing(l);
    check_members(l);
    check_tls(l);
    check_tls_optional(l);
    check_open_has_cluster_name(l);
    check_listen_section(l, "http", &l->config.http_listen, l->config.http_https);
    check_api(l);
}
