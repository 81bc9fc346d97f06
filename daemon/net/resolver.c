#include "net/resolver.h"

#include <event2/dns.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/queue.h>
#include <sys/stat.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/mono.h"

enum {
    RESOLVER_SERVERS_MAX = 8,
    /* For how long a name server may be silent before a later one decides. */
    RESOLVER_PATIENCE_MS = 500,
    RESOLVER_LONG_PATIENCE_MS = 2500, /* a link waits for 3 s */
};

struct resolver_servers { /* of one version of the files, in their order */
    /* One for each name server, because evdns would take turns among them. */
    struct evdns_base *dns[RESOLVER_SERVERS_MAX];
    int count;
    int references; /* the resolver, and its requests */
    bool is_slow;   /* an address that would have won came too late */
};

struct resolver_query { /* to one name server */
    struct resolver_request *request;
    struct evdns_getaddrinfo_request *dns; /* NULL unless libevent works on it */
    struct evutil_addrinfo *list;
    int code;
    bool has_ended;
};

struct resolver_request {
    LIST_ENTRY(resolver_request) entry;
    struct resolver_servers *servers;
    struct resolver_query queries[RESOLVER_SERVERS_MAX];
    struct event *patience;
    bool is_overdue;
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
    if (address && evdns_base_nameserver_ip_add(dns, address)) {
        evdns_base_free(dns, 0);
        return;
    }
    (void)evdns_base_resolv_conf_parse(dns, DNS_OPTION_SEARCH | DNS_OPTION_MISC, r->paths[0]);
    (void)evdns_base_set_option(dns, "timeout:", "1");
    (void)evdns_base_set_option(dns, "attempts:", "3");
    /* If only A or only AAAA is answered, that answer has to come before the link gives up. */
    (void)evdns_base_set_option(dns, "getaddrinfo-allow-skew:", "2.2");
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
    if (r->servers->count == 0) { /* no socket can be opened: the hosts file still answers */
        resolver_add_server(r, NULL);
    }
    (void)evdns_base_load_hosts(r->servers->dns[0], r->paths[1]);
}

static void resolver_servers_unref(struct resolver_servers *servers)
{
    if (servers && --servers->references == 0) {
        for (int i = 0; i < servers->count; i++) {
            evdns_base_free(servers->dns[i], 0);
        }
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
        if (request->queries[i].list) {
            evutil_freeaddrinfo(request->queries[i].list);
        }
    }
    if (request->entry.le_prev) {
        LIST_REMOVE(request, entry);
    }
    event_free(request->patience);
    mem_free(request);
}

/* The queries before `first` go on, and show whether their servers are slow or silent. */
static void resolver_end(struct resolver_request *request, int first)
{
    request->cb = NULL;
    (void)event_del(request->patience);
    for (int i = first; i < RESOLVER_SERVERS_MAX; i++) {
        struct evdns_getaddrinfo_request *dns = request->queries[i].dns;

        request->queries[i].dns = NULL;
        if (dns) {
            evdns_getaddrinfo_cancel(dns);
        }
    }
}

void resolver_cancel(struct resolver_request *request)
{
    resolver_end(request, 0);
}

/* The first server with an address wins. Without one, the first server says why. */
static void resolver_decide(struct resolver_request *request)
{
    const struct resolver_query *queries = request->queries;
    resolver_cb *cb = request->cb;
    bool is_open = false;
    int i = 0;

    for (; i < request->servers->count && !queries[i].list; i++) {
        is_open |= !queries[i].has_ended;
    }
    const struct evutil_addrinfo *list = i < request->servers->count ? queries[i].list : NULL;
    bool has_answer = list || queries[0].code == EVUTIL_EAI_NONAME;
    if (cb && (!is_open || (request->is_overdue && has_answer))) {
        resolver_end(request, i);
        cb(request->arg, list, list ? NULL : resolver_why(queries[0].code));
    }
}

static void resolver_answered(int code, struct evutil_addrinfo *list, void *arg)
{
    struct resolver_query *query = arg;
    struct resolver_request *request = query->request;

    request->servers->is_slow |= list && query->dns && !request->cb;
    *query =
        (struct resolver_query){.request = request, .list = list, .code = code, .has_ended = true};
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
    request->references++;
    resolver_decide(request);
    resolver_request_unref(request);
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
                                  .references = 1,
                                  .cb = cb,
                                  .arg = arg};
    rd_assert(request->patience && evtimer_add(request->patience, MONO_TIMEVAL(ms)) == 0);
    r->servers->references++;
    LIST_INSERT_HEAD(&r->requests, request, entry);
    return request;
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
    for (int i = 0; i < request->servers->count && request->cb; i++) {
        struct resolver_query *query = &request->queries[i];

        query->request = request;
        request->references++;
        query->dns = evdns_getaddrinfo(request->servers->dns[i], name->host, port, &hints,
                                       resolver_answered, query);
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
