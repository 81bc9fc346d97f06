#include "net/resolver.h"

#include <event2/dns.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/queue.h>
#include <sys/stat.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/mono.h"

enum {
    RESOLVER_SERVERS_MAX = 8,
    RESOLVER_FAMILIES = 2, /* IPv4, then IPv6 */
    RESOLVER_FAMILY_MS = 50,
    RESOLVER_FAMILY_MAX_MS = 2200,
    /* For how long a name server may be silent before a later one decides. */
    RESOLVER_PATIENCE_MS = 500,
    RESOLVER_LONG_PATIENCE_MS = 2500, /* a link waits for 3 s */
};

struct resolver_servers { /* of one version of the files, in their order */
    /* One for each name server, because evdns would take turns among them. */
    struct evdns_base *dns[RESOLVER_SERVERS_MAX];
    int count;
    struct evdns_base *hosts; /* has the hosts file, and no name server */
    int references;           /* the resolver, and its requests */
    uint64_t skew_ms;         /* by which the addresses of the second family have last come later */
    bool is_slow;             /* an address that would have won came too late */
};

struct resolver_query { /* to one name server, for one family */
    struct resolver_request *request;
    const struct resolver_query *sibling;  /* for the other family */
    struct evdns_getaddrinfo_request *dns; /* NULL unless libevent works on it */
    struct evutil_addrinfo *list;
    bool has_address; /* stays when the list is moved */
    int code;
    mono_ms ended; /* 0: not yet */
};

struct resolver_request {
    LIST_ENTRY(resolver_request) entry;
    struct resolver_servers *servers;
    /* evdns has one wait for the second family, also after an answer without an address. */
    struct resolver_query queries[RESOLVER_SERVERS_MAX][RESOLVER_FAMILIES];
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

static void resolver_add_server(struct resolver *r, const char *address)
{
    struct evdns_base *dns = evdns_base_new(r->base, EVDNS_BASE_DISABLE_WHEN_INACTIVE);

    rd_assert(dns);
    if (evdns_base_nameserver_ip_add(dns, address)) {
        evdns_base_free(dns, 0);
        return;
    }
    (void)evdns_base_resolv_conf_parse(dns, DNS_OPTION_SEARCH | DNS_OPTION_MISC, r->paths[0]);
    (void)evdns_base_set_option(dns, "timeout:", "1");
    (void)evdns_base_set_option(dns, "attempts:", "3");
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
    char line[1024], address[128];

    r->servers = mem_zalloc(sizeof *r->servers);
    r->servers->references = 1;
    while (conf && r->servers->count < RESOLVER_SERVERS_MAX && fgets(line, sizeof line, conf)) {
        if (sscanf(line, " nameserver %127s", address) == 1) {
            resolver_add_server(r, address);
        }
    }
    if (conf) {
        (void)fclose(conf);
    }
    if (r->servers->count == 0) {
        resolver_add_server(r, "127.0.0.1"); /* as resolv.conf(5) says */
    }
    r->servers->hosts = evdns_base_new(r->base, EVDNS_BASE_DISABLE_WHEN_INACTIVE);
    rd_assert(r->servers->hosts);
    (void)evdns_base_load_hosts(r->servers->hosts, r->paths[1]);
}

static void resolver_servers_unref(struct resolver_servers *servers)
{
    if (servers && --servers->references == 0) {
        for (int i = 0; i < servers->count; i++) {
            evdns_base_free(servers->dns[i], 0);
        }
        evdns_base_free(servers->hosts, 0);
        mem_free(servers);
    }
}

/* ---- Requests ---- */

static const char *resolver_why(int code)
{
    switch (code) {
    case EVUTIL_EAI_NONAME:
    case EVUTIL_EAI_NODATA:
        return "no such name";
    case EVUTIL_EAI_AGAIN:
        return "no name server answers";
    default:
        return evutil_gai_strerror(code);
    }
}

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
    for (int i = 0; i < RESOLVER_SERVERS_MAX; i++) {
        for (int k = 0; k < RESOLVER_FAMILIES; k++) {
            if (request->queries[i][k].list) {
                evutil_freeaddrinfo(request->queries[i][k].list);
            }
        }
    }
    if (request->entry.le_prev) {
        LIST_REMOVE(request, entry);
    }
    event_free(request->patience);
    event_free(request->family);
    mem_free(request);
}

static void resolver_cancel_query(struct resolver_query *query)
{
    struct evdns_getaddrinfo_request *dns = query->dns;

    query->dns = NULL;
    if (dns) {
        evdns_getaddrinfo_cancel(dns);
    }
}

/* The queries to the servers before `first` go on, and show whether these are slow or silent. */
static void resolver_end(struct resolver_request *request, int first)
{
    request->cb = NULL;
    (void)event_del(request->patience);
    (void)event_del(request->family);
    for (int i = first; i < RESOLVER_SERVERS_MAX; i++) {
        for (int k = 0; k < RESOLVER_FAMILIES; k++) {
            resolver_cancel_query(&request->queries[i][k]);
        }
    }
}

void resolver_cancel(struct resolver_request *request)
{
    resolver_end(request, 0);
}

static bool resolver_has_address(const struct resolver_query *pair)
{
    return pair[0].has_address || pair[1].has_address;
}

static bool resolver_is_open(const struct resolver_query *pair)
{
    return !pair[0].ended || !pair[1].ended;
}

/* Moves the addresses of IPv6 behind those of IPv4, and returns that list. */
static const struct evutil_addrinfo *resolver_join(struct resolver_query *pair)
{
    struct evutil_addrinfo **end = &pair[0].list;

    while (*end) {
        end = &(*end)->ai_next;
    }
    *end = pair[1].list;
    pair[1].list = NULL;
    return pair[0].list;
}

/* Does the server that has won still get time for its other family? The wait is longer if that
 * family was late before, because its addresses may be the only ones that work. */
static bool resolver_awaits_family(struct resolver_request *request,
                                   const struct resolver_query *pair)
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

/* The first server with an address wins. Without one, the first server says why. */
static void resolver_decide(struct resolver_request *request)
{
    const struct resolver_query *first = request->queries[0];
    const int code = first[1].code == EVUTIL_EAI_NONAME ? first[1].code : first[0].code;
    resolver_cb *cb = request->cb;
    bool is_open = false;
    int i = 0;

    for (; i < request->servers->count && !resolver_has_address(request->queries[i]); i++) {
        is_open |= resolver_is_open(request->queries[i]);
    }
    struct resolver_query *winner = i < request->servers->count ? request->queries[i] : NULL;
    const bool has_answer = winner || code == EVUTIL_EAI_NONAME;
    if (!cb || (winner && resolver_awaits_family(request, winner)) ||
        (is_open && !(request->is_overdue && has_answer))) {
        return;
    }
    resolver_end(request, i + 1);
    cb(request->arg, winner ? resolver_join(winner) : NULL, winner ? NULL : resolver_why(code));
}

/* Remembers how late an address has come, for the next request. */
static void resolver_note_delay(const struct resolver_query *query)
{
    struct resolver_servers *servers = query->request->servers;

    if (query->sibling->has_address) {
        servers->skew_ms = mono_now_ms() - query->sibling->ended;
    } else if (!query->request->cb) {
        servers->is_slow = true;
    }
}

static void resolver_answered(int code, struct evutil_addrinfo *list, void *arg)
{
    struct resolver_query *query = arg;
    struct resolver_request *request = query->request;

    if (list && query->dns) {
        resolver_note_delay(query);
    }
    query->dns = NULL;
    if (request->cb) {
        query->list = list;
    } else if (list) {
        evutil_freeaddrinfo(list);
    }
    query->has_address = list != NULL;
    query->code = code;
    query->ended = mono_now_ms();
    resolver_decide(request);
    resolver_request_unref(request);
}

static void resolver_found_in_hosts(int code, struct evutil_addrinfo *list, void *arg)
{
    struct resolver_request *request = arg;
    resolver_cb *cb = request->cb;

    (void)code;
    if (list) {
        resolver_end(request, 0);
        cb(request->arg, list, NULL);
        evutil_freeaddrinfo(list);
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
    request->is_overdue = true;
    request->servers->is_slow = false;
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

static struct resolver_request *resolver_request_new(struct resolver *r, resolver_cb *cb, void *arg)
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
                                  .references = 1,
                                  .cb = cb,
                                  .arg = arg};
    rd_assert(request->patience && request->family &&
              evtimer_add(request->patience, MONO_TIMEVAL(ms)) == 0);
    r->servers->references++;
    LIST_INSERT_HEAD(&r->requests, request, entry);
    return request;
}

/* Answers the request at once if the hosts file has the name. One query covers both families, so
 * that the order of the file stays. */
static void resolver_ask_hosts(struct resolver_request *request, const char *host, const char *port,
                               const struct evutil_addrinfo *hints)
{
    request->references++;
    struct evdns_getaddrinfo_request *dns = evdns_getaddrinfo(
        request->servers->hosts, host, port, hints, resolver_found_in_hosts, request);
    if (dns) {
        evdns_getaddrinfo_cancel(dns);
    }
}

static void resolver_ask_server(struct resolver_request *request, int server, const char *host,
                                const char *port, struct evutil_addrinfo hints)
{
    struct resolver_query *pair = request->queries[server];

    for (int k = 0; k < RESOLVER_FAMILIES; k++) {
        pair[k].request = request;
        pair[k].sibling = &pair[1 - k];
        hints.ai_family = k ? AF_INET6 : AF_INET;
        request->references++;
        pair[k].dns = evdns_getaddrinfo(request->servers->dns[server], host, port, &hints,
                                        resolver_answered, &pair[k]);
    }
}

struct resolver_request *resolver_ask(struct resolver *r, const struct host_port *name,
                                      resolver_cb *cb, void *arg)
{
    struct evutil_addrinfo hints = {.ai_family = AF_UNSPEC,
                                    .ai_socktype = SOCK_STREAM,
                                    .ai_protocol = IPPROTO_TCP,
                                    .ai_flags = EVUTIL_AI_NUMERICHOST};
    struct evutil_addrinfo *list = NULL;
    char port[8];

    (void)snprintf(port, sizeof port, "%u", name->port);
    if (evutil_getaddrinfo(name->host, port, &hints, &list) == 0) {
        cb(arg, list, NULL);
        evutil_freeaddrinfo(list);
        return NULL;
    }
    struct resolver_request *request = resolver_request_new(r, cb, arg);
    hints.ai_flags = 0;
    resolver_ask_hosts(request, name->host, port, &hints);
    for (int i = 0; i < request->servers->count && request->cb; i++) {
        resolver_ask_server(request, i, name->host, port, hints);
    }
    if (request->servers->count == 0) { /* no socket can be opened */
        request->queries[0][0].code = EVUTIL_EAI_AGAIN;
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
