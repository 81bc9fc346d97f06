#include "net/resolver.h"

#include <event2/dns.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/mono.h"
#include "net/search_list.h"

/* libevent 2.2 has a cache with one entry for each name. It would answer a query for one family with
 * the other one, and hide the new address of a member. */
#ifndef EVDNS_BASE_NO_CACHE
#define EVDNS_BASE_NO_CACHE 0
#endif

enum {
    RESOLVER_SERVERS_MAX = 8,
    RESOLVER_FAMILIES = 2, /* IPv4, then IPv6 */
    RESOLVER_FAMILY_MS = 50,
    RESOLVER_FAMILY_MAX_MS = 2200,
    /* For how long a name server or a domain may be silent before a later one decides. */
    RESOLVER_PATIENCE_MS = 500,
    RESOLVER_LONG_PATIENCE_MS = 2500, /* a link waits for 3 s */
};

struct resolver_servers { /* of one version of the files, in their order */
    /* One for each name server, because evdns would take turns among them. */
    struct evdns_base *dns[RESOLVER_SERVERS_MAX];
    int count;
    struct evdns_base *hosts; /* has the hosts file, and no name server */
    struct search_list search;
    int references;   /* the resolver, and its requests */
    uint64_t skew_ms; /* by which the addresses of the second family have last come later */
    bool is_slow;     /* an address that would have won came too late */
};

struct resolver_query { /* for one family */
    struct resolver_pair *pair;
    struct evdns_request *dns; /* NULL unless libevent works on it */
    struct address_list list;
    int code;      /* DNS_ERR_... */
    mono_ms ended; /* 0: not yet */
};

struct resolver_pair { /* asks one name server for one name */
    struct resolver_request *request;
    struct resolver_query queries[RESOLVER_FAMILIES];
};

struct resolver_request {
    LIST_ENTRY(resolver_request) entry;
    struct resolver_servers *servers;
    struct buf names; /* from the search list */
    size_t next_name; /* the offset of the first one that was not asked yet */
    uint16_t port;
    struct resolver_pair *pairs; /* a row for each name, with a pair for each server */
    int asked;                   /* pairs */
    struct event *patience, *family;
    bool is_overdue, is_family_overdue;
    int references;  /* the queries that libevent works on, and the function that decides */
    resolver_cb *cb; /* NULL: answered or cancelled */
    void *arg;
};

struct resolver {
    struct event_base *base;
    struct resolver_servers *servers; /* NULL before the first name */
    const char *paths[2];             /* resolv.conf, hosts */
    struct stat stamps[2];            /* show whether these have changed */
    LIST_HEAD(resolver_requests, resolver_request) requests;
};

/* ---- The files ---- */

static bool resolver_files_changed(struct resolver *r)
{
    bool changed = false;

    for (int i = 0; i < 2; i++) {
        const struct stat was = r->stamps[i];
        struct stat *now = &r->stamps[i];
        if (stat(r->paths[i], now)) {
            *now = (struct stat){0};
        }
        changed |= now->st_ino != was.st_ino || now->st_size != was.st_size ||
                   now->st_mtim.tv_sec != was.st_mtim.tv_sec ||
                   now->st_mtim.tv_nsec != was.st_mtim.tv_nsec;
    }
    return changed;
}

static struct evdns_base *resolver_new_dns(const struct resolver *r)
{
    struct evdns_base *dns =
        evdns_base_new(r->base, EVDNS_BASE_DISABLE_WHEN_INACTIVE | EVDNS_BASE_NO_CACHE);

    rd_assert(dns);
    return dns;
}

static void resolver_add_server(struct resolver *r, const char *address)
{
    struct evdns_base *dns = resolver_new_dns(r);

    if (evdns_base_nameserver_ip_add(dns, address)) {
        evdns_base_free(dns, 0);
        return;
    }
    (void)evdns_base_resolv_conf_parse(dns, DNS_OPTION_MISC, r->paths[0]);
    /* An answer may take 5 s, as with glibc. */
    (void)evdns_base_set_option(dns, "timeout:", "1");
    (void)evdns_base_set_option(dns, "attempts:", "5");
    /* Queries for a family that is never answered must not hold up the others. */
    (void)evdns_base_set_option(dns, "max-inflight:", "1000");
    /* The name server of podman 4.3 does not find a name in mixed case. */
    (void)evdns_base_set_option(dns, "randomize-case:", "0");
    r->servers->dns[r->servers->count++] = dns;
}

/* evdns would not keep the order of the name servers. */
static void resolver_read_files(struct resolver *r)
{
    FILE *conf = fopen(r->paths[0], "re");
    char line[4096], address[128], own_name[UNITS_HOST_SIZE] = "";

    r->servers = mem_zalloc(sizeof *r->servers);
    r->servers->references = 1;
    search_list_init(&r->servers->search);
    while (conf && fgets(line, sizeof line, conf)) {
        if (r->servers->count < RESOLVER_SERVERS_MAX &&
            sscanf(line, " nameserver %127s", address) == 1) {
            resolver_add_server(r, address);
        }
        search_list_take_line(&r->servers->search, line);
    }
    if (conf) {
        (void)fclose(conf);
    }
    if (r->servers->count == 0) {
        resolver_add_server(r, "127.0.0.1"); /* as resolv.conf(5) says */
    }
    (void)gethostname(own_name, sizeof own_name - 1);
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread changes the environment */
    search_list_finish(&r->servers->search, getenv("LOCALDOMAIN"), getenv("RES_OPTIONS"), own_name);
    r->servers->hosts = resolver_new_dns(r);
    (void)evdns_base_load_hosts(r->servers->hosts, r->paths[1]);
}

static void resolver_servers_unref(struct resolver_servers *servers)
{
    if (servers && --servers->references == 0) {
        for (int i = 0; i < servers->count; i++) {
            evdns_base_free(servers->dns[i], 0);
        }
        evdns_base_free(servers->hosts, 0);
        search_list_done(&servers->search);
        mem_free(servers);
    }
}

/* ---- Requests ---- */

static void resolver_release(evutil_socket_t fd, short what, void *servers)
{
    (void)fd;
    (void)what;
    resolver_servers_unref(servers);
}

static void resolver_request_unref(struct resolver_request *request)
{
    if (--request->references > 0) {
        return;
    }
    if (request->servers->references > 1) {
        resolver_servers_unref(request->servers);
    } else { /* not freed here, because evdns may be calling us */
        (void)event_base_once(event_get_base(request->patience), -1, EV_TIMEOUT, resolver_release,
                              request->servers, NULL);
    }
    if (request->entry.le_prev) {
        LIST_REMOVE(request, entry);
    }
    event_free(request->patience);
    event_free(request->family);
    buf_done(&request->names);
    mem_free(request->pairs);
    mem_free(request);
}

/* The pairs before `first` go on, and show whether they are slow or silent. */
static void resolver_end(struct resolver_request *request, int first)
{
    request->cb = NULL;
    (void)event_del(request->patience);
    (void)event_del(request->family);
    for (int i = first; i < request->asked; i++) {
        for (int k = 0; k < RESOLVER_FAMILIES; k++) {
            struct resolver_query *query = &request->pairs[i].queries[k];

            if (query->dns) {
                evdns_cancel_request(request->servers->dns[i % request->servers->count],
                                     query->dns);
                query->dns = NULL;
            }
        }
    }
}

void resolver_cancel(struct resolver_request *request)
{
    resolver_end(request, 0);
}

static void resolver_finish(struct resolver_request *request, int first,
                            const struct resolver_answer *answer)
{
    resolver_cb *cb = request->cb;

    resolver_end(request, first);
    cb(request->arg, answer);
}

/* ---- What the answers say ---- */

static bool resolver_has_address(const struct resolver_pair *pair)
{
    return pair->queries[0].list.count || pair->queries[1].list.count;
}

static bool resolver_is_open(const struct resolver_pair *pair)
{
    return !pair->queries[0].ended || !pair->queries[1].ended;
}

/* Has the server said that the name does not exist, or has no address? */
static bool resolver_denies(const struct resolver_pair *pair)
{
    const int four = pair->queries[0].code, six = pair->queries[1].code;

    return !resolver_has_address(pair) && (four == DNS_ERR_NOTEXIST || six == DNS_ERR_NOTEXIST ||
                                           (four == DNS_ERR_NODATA && six == DNS_ERR_NODATA));
}

struct resolver_choice {
    int winner;   /* the first pair with an address; -1: there is none */
    bool is_open; /* an earlier pair may still get one */
};

/* Looks through the pairs in their order. glibc asks no further server for a name that one has
 * denied. But in a container, often only a later server knows the members. */
static struct resolver_choice resolver_choose(const struct resolver_request *request, bool as_glibc)
{
    struct resolver_choice choice = {.winner = -1};
    bool is_denied = false;

    for (int i = 0; i < request->asked && choice.winner < 0; i++) {
        const struct resolver_pair *pair = &request->pairs[i];

        is_denied = is_denied && i % request->servers->count > 0;
        if (!is_denied && resolver_has_address(pair)) {
            choice.winner = i;
        } else if (!is_denied) {
            choice.is_open |= resolver_is_open(pair);
            is_denied = as_glibc && resolver_denies(pair);
        }
    }
    return choice;
}

/* Has each name been denied by a server? */
static bool resolver_is_denied(const struct resolver_request *request)
{
    int denied_until = 0;

    for (int i = 0; i < denied_until + request->servers->count && i < request->asked; i++) {
        if (i >= denied_until && resolver_denies(&request->pairs[i])) {
            denied_until += request->servers->count;
        }
    }
    return request->asked > 0 && denied_until == request->asked;
}

/* evdns reports SERVFAIL as a timeout. */
static struct resolver_answer resolver_failure(const struct resolver_request *request)
{
    if (resolver_is_denied(request)) {
        return (struct resolver_answer){.why = "no such name", .is_denied = true};
    }
    return (struct resolver_answer){.why = "no name server answers, or they report an error"};
}

/* The addresses of IPv6 come behind those of IPv4. */
static struct resolver_answer resolver_success(const struct resolver_pair *pair)
{
    struct resolver_answer answer = {.list = pair->queries[0].list};

    for (uint32_t i = 0; i < pair->queries[1].list.count; i++) {
        address_list_add(&answer.list, &pair->queries[1].list.items[i]);
    }
    return answer;
}

static bool resolver_has_more_names(const struct resolver_request *request)
{
    return request->next_name < request->names.size && request->servers->count > 0;
}

/* Is it time for the next name? One server without an address is enough, because the other servers
 * and the other family may be silent. */
static bool resolver_may_go_on(const struct resolver_request *request)
{
    for (int i = request->asked - request->servers->count; i >= 0 && i < request->asked; i++) {
        const struct resolver_pair *pair = &request->pairs[i];

        if (resolver_denies(pair) || (pair->queries[0].ended && !resolver_has_address(pair))) {
            return true;
        }
    }
    return request->asked == 0;
}

/* ---- Asking and deciding ---- */

static void resolver_answered(int code, char type, int count, int ttl, void *addresses, void *arg);

static void resolver_ask_pair(struct resolver_pair *pair, struct evdns_base *dns, const char *name)
{
    for (int k = 0; k < RESOLVER_FAMILIES; k++) {
        struct resolver_query *query = &pair->queries[k];

        query->pair = pair;
        query->dns = (k ? evdns_base_resolve_ipv6 : evdns_base_resolve_ipv4)(
            dns, name, DNS_QUERY_NO_SEARCH, resolver_answered, query);
        if (query->dns) {
            pair->request->references++;
        } else { /* the name or one of its labels is too long */
            query->code = DNS_ERR_NOTEXIST;
            query->ended = mono_now_ms();
        }
    }
}

static void resolver_ask_next_name(struct resolver_request *request)
{
    const char *name = (const char *)request->names.data + request->next_name;

    request->next_name += strlen(name) + 1;
    for (int i = 0; i < request->servers->count; i++) {
        struct resolver_pair *pair = &request->pairs[request->asked++];

        pair->request = request;
        resolver_ask_pair(pair, request->servers->dns[i], name);
    }
}

/* Does the server that has won still get time for its other family? The wait is longer if that
 * family was late before, because its addresses may be the only ones that work. */
static bool resolver_awaits_family(struct resolver_request *request,
                                   const struct resolver_pair *pair)
{
    const uint64_t ms =
        min_u64(RESOLVER_FAMILY_MS + 2 * request->servers->skew_ms, RESOLVER_FAMILY_MAX_MS);

    if (!resolver_is_open(pair) || request->is_family_overdue) {
        return false;
    }
    if (!evtimer_pending(request->family, NULL)) {
        (void)evtimer_add(request->family, MONO_TIMEVAL(ms));
    }
    return true;
}

static void resolver_decide(struct resolver_request *request)
{
    struct resolver_choice choice = resolver_choose(request, true);

    while (choice.winner < 0 && resolver_has_more_names(request) && resolver_may_go_on(request)) {
        resolver_ask_next_name(request);
    }
    if (choice.winner < 0 && resolver_has_more_names(request)) {
        return;
    }
    if (choice.winner < 0) {
        const bool is_open = resolver_choose(request, true).is_open;

        choice = resolver_choose(request, false);
        choice.is_open |= is_open;
    }
    const struct resolver_pair *winner = choice.winner < 0 ? NULL : &request->pairs[choice.winner];
    if ((winner && resolver_awaits_family(request, winner)) ||
        (choice.is_open && !(request->is_overdue && (winner || resolver_is_denied(request))))) {
        return;
    }
    const struct resolver_answer answer =
        winner ? resolver_success(winner) : resolver_failure(request);
    resolver_finish(request, winner ? choice.winner + 1 : request->asked, &answer);
}

/* Remembers how late an address has come, for the next request. */
static void resolver_note_delay(const struct resolver_query *query)
{
    const struct resolver_pair *pair = query->pair;
    const struct resolver_query *sibling = &pair->queries[query == pair->queries];

    if (sibling->list.count) {
        pair->request->servers->skew_ms = mono_now_ms() - sibling->ended;
    } else if (!pair->request->cb) {
        pair->request->servers->is_slow = true;
    }
}

static union ip_address resolver_address(char type, const void *addresses, int i, uint16_t port)
{
    union ip_address a = {.in6 = {0}};

    if (type == DNS_IPv4_A) {
        a.in.sin_family = AF_INET;
        a.in.sin_addr = ((const struct in_addr *)addresses)[i];
    } else {
        a.in6.sin6_family = AF_INET6;
        a.in6.sin6_addr = ((const struct in6_addr *)addresses)[i];
    }
    ip_address_set_port(&a, port);
    return a;
}

static void resolver_answered(int code, char type, int count, int ttl, void *addresses, void *arg)
{
    struct resolver_query *query = arg;
    struct resolver_request *request = query->pair->request;

    (void)ttl;
    for (int i = 0; code == DNS_ERR_NONE && i < count; i++) {
        const union ip_address a = resolver_address(type, addresses, i, request->port);

        address_list_add(&query->list, &a);
    }
    if (query->list.count && query->dns) {
        resolver_note_delay(query);
    }
    query->dns = NULL;
    query->code = code;
    query->ended = mono_now_ms();
    if (request->cb) {
        resolver_decide(request);
    }
    resolver_request_unref(request);
}

static void resolver_found_in_hosts(int code, struct evutil_addrinfo *list, void *arg)
{
    struct resolver_request *request = arg;
    struct resolver_answer answer = {0};

    (void)code;
    if (list) {
        address_list_add_all(&answer.list, list);
        evutil_freeaddrinfo(list);
        resolver_finish(request, 0, &answer);
    }
    resolver_request_unref(request);
}

static void resolver_decide_late(struct resolver_request *request)
{
    request->references++;
    resolver_decide(request);
    resolver_request_unref(request);
}

static void resolver_overdue(evutil_socket_t fd, short what, void *arg)
{
    struct resolver_request *request = arg;

    (void)fd;
    (void)what;
    request->servers->is_slow = false;
    if (resolver_choose(request, true).winner < 0 && resolver_has_more_names(request)) {
        resolver_ask_next_name(request);
        (void)evtimer_add(request->patience, MONO_TIMEVAL(RESOLVER_PATIENCE_MS));
    } else {
        request->is_overdue = true;
    }
    resolver_decide_late(request);
}

static void resolver_family_overdue(evutil_socket_t fd, short what, void *arg)
{
    struct resolver_request *request = arg;

    (void)fd;
    (void)what;
    request->is_family_overdue = true;
    request->servers->skew_ms = 0;
    resolver_decide_late(request);
}

static struct resolver_request *
resolver_request_new(struct resolver *r, const struct host_port *name, resolver_cb *cb, void *arg)
{
    struct resolver_request *request = mem_alloc(sizeof *request);

    if (resolver_files_changed(r) || !r->servers) {
        resolver_servers_unref(r->servers);
        resolver_read_files(r);
    }
    int ms = r->servers->is_slow ? RESOLVER_LONG_PATIENCE_MS : RESOLVER_PATIENCE_MS;
    *request =
        (struct resolver_request){.servers = r->servers,
                                  .patience = evtimer_new(r->base, resolver_overdue, request),
                                  .family = evtimer_new(r->base, resolver_family_overdue, request),
                                  .names = BUF_INIT,
                                  .port = name->port,
                                  .references = 1,
                                  .cb = cb,
                                  .arg = arg};
    rd_assert(request->patience && request->family &&
              evtimer_add(request->patience, MONO_TIMEVAL(ms)) == 0);
    const size_t names = search_list_names(&r->servers->search, name->host, &request->names);
    request->pairs = mem_zalloc(names * (size_t)r->servers->count * sizeof *request->pairs);
    r->servers->references++;
    LIST_INSERT_HEAD(&r->requests, request, entry);
    return request;
}

/* Answers the request at once if the hosts file has the name. One query covers both families, so
 * that the order of the file stays. */
static void resolver_ask_hosts(struct resolver_request *request, const char *host)
{
    const struct evutil_addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_protocol = IPPROTO_TCP};
    char port[sizeof "65535"];

    (void)snprintf(port, sizeof port, "%u", request->port);
    request->references++;
    struct evdns_getaddrinfo_request *dns = evdns_getaddrinfo(
        request->servers->hosts, host, port, &hints, resolver_found_in_hosts, request);
    if (dns) {
        evdns_getaddrinfo_cancel(dns);
    }
}

struct resolver_request *resolver_ask(struct resolver *r, const struct host_port *name,
                                      resolver_cb *cb, void *arg)
{
    struct resolver_answer numeric = {0};

    if (address_list_look_up(&numeric.list, name->host, name->port, AI_NUMERICHOST) == 0) {
        cb(arg, &numeric);
        return NULL;
    }
    struct resolver_request *request = resolver_request_new(r, name, cb, arg);
    resolver_ask_hosts(request, name->host);
    if (request->cb) {
        resolver_decide(request);
    }
    struct resolver_request *open = request->cb ? request : NULL;
    resolver_request_unref(request);
    return open;
}

/* ---- Life ---- */

struct resolver *resolver_new(struct event_base *base, const char *resolv_conf, const char *hosts)
{
    struct resolver *r = mem_zalloc(sizeof *r);

    r->base = base;
    r->paths[0] = resolv_conf;
    r->paths[1] = hosts;
    LIST_INIT(&r->requests);
    return r;
}

void resolver_free(struct resolver *r)
{
    while (!LIST_EMPTY(&r->requests)) {
        struct resolver_request *request = LIST_FIRST(&r->requests);

        LIST_REMOVE(request, entry);
        request->entry.le_prev = NULL; /* it outlives the list */
        resolver_cancel(request);
    }
    resolver_servers_unref(r->servers);
    mem_free(r);
}
