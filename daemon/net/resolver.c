#include "net/resolver.h"

#include <event2/dns.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/stat.h>

#include "base/check.h"
#include "base/mem.h"

enum { RESOLVER_SERVERS_MAX = 8 };

struct resolver_query { /* to one name server */
    struct resolver_request *request;
    struct evdns_getaddrinfo_request *dns; /* NULL unless libevent works on it */
};

struct resolver_request {
    LIST_ENTRY(resolver_request) entry;
    struct resolver *resolver;
    struct resolver_query queries[RESOLVER_SERVERS_MAX];
    int unanswered;  /* name servers */
    int references;  /* the queries that libevent works on, and resolver_ask() */
    resolver_cb *cb; /* NULL: answered or cancelled */
    void *arg;
};

struct resolver_stamp { /* shows whether a file has changed */
    struct timespec changed;
    ino_t inode;
    off_t size;
};

struct resolver {
    struct event_base *base;
    /* One for each name server, because evdns would take turns among them. Created for the first
     * name. */
    struct evdns_base *servers[RESOLVER_SERVERS_MAX];
    int servers_count;
    const char *paths[2]; /* resolv.conf, hosts */
    struct resolver_stamp stamps[2];
    LIST_HEAD(resolver_requests, resolver_request) requests;
    bool orphaned; /* resolver_free() was called */
};

struct resolver *resolver_new(struct event_base *base, const char *resolv_conf, const char *hosts)
{
    struct resolver *r = mem_zalloc(sizeof *r);

    r->base = base;
    r->paths[0] = resolv_conf;
    r->paths[1] = hosts;
    LIST_INIT(&r->requests);
    return r;
}

static void resolver_close_servers(struct resolver *r)
{
    while (r->servers_count > 0) {
        evdns_base_free(r->servers[--r->servers_count], 0);
    }
}

static void resolver_destroy(struct resolver *r)
{
    resolver_close_servers(r);
    mem_free(r);
}

static void resolver_destroy_later(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    resolver_destroy(arg);
}

void resolver_free(struct resolver *r)
{
    struct resolver_request *request;
    struct resolver_request *next;

    if (LIST_EMPTY(&r->requests)) {
        resolver_destroy(r);
        return;
    }
    r->orphaned = true;
    for (request = LIST_FIRST(&r->requests); request; request = next) {
        next = LIST_NEXT(request, entry);
        if (request->cb) {
            resolver_cancel(request);
        }
    }
}

void resolver_cancel(struct resolver_request *request)
{
    request->cb = NULL;
    for (int i = 0; i < RESOLVER_SERVERS_MAX; i++) {
        if (request->queries[i].dns) {
            evdns_getaddrinfo_cancel(request->queries[i].dns);
        }
    }
}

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

static void resolver_request_unref(struct resolver_request *request)
{
    const struct timeval at_once = {0};
    struct resolver *r = request->resolver;

    if (--request->references > 0) {
        return;
    }
    LIST_REMOVE(request, entry);
    mem_free(request);
    /* Not freed here, because evdns may be calling us. */
    if (r->orphaned && LIST_EMPTY(&r->requests)) {
        (void)event_base_once(r->base, -1, EV_TIMEOUT, resolver_destroy_later, r, &at_once);
    }
}

/* Each name server may give the address. As in libc, the first one decides that there is none. */
static void resolver_answered(int code, struct evutil_addrinfo *list, void *arg)
{
    struct resolver_query *query = arg;
    struct resolver_request *request = query->request;
    resolver_cb *cb = request->cb;
    const bool is_unknown = code == EVUTIL_EAI_NONAME && query == request->queries;

    query->dns = NULL;
    request->unanswered--;
    if (cb && (code == 0 || is_unknown || request->unanswered == 0)) {
        resolver_cancel(request);
        cb(request->arg, code ? NULL : list, code ? resolver_why(code) : NULL);
    }
    if (list) {
        evutil_freeaddrinfo(list);
    }
    resolver_request_unref(request);
}

static bool resolver_files_changed(struct resolver *r)
{
    bool changed = false;

    for (int i = 0; i < 2; i++) {
        struct stat st;
        struct resolver_stamp now = {0};
        const struct resolver_stamp *was = &r->stamps[i];
        if (stat(r->paths[i], &st) == 0) {
            now = (struct resolver_stamp){st.st_mtim, st.st_ino, st.st_size};
        }
        changed |= now.inode != was->inode || now.size != was->size ||
                   now.changed.tv_sec != was->changed.tv_sec ||
                   now.changed.tv_nsec != was->changed.tv_nsec;
        r->stamps[i] = now;
    }
    return changed;
}

static struct evdns_base *resolver_read_conf(const struct resolver *r, int what)
{
    struct evdns_base *dns = evdns_base_new(r->base, EVDNS_BASE_DISABLE_WHEN_INACTIVE);

    rd_assert(dns);
    (void)evdns_base_resolv_conf_parse(dns, what, r->paths[0]);
    (void)evdns_base_set_option(dns, "timeout:", "1");
    (void)evdns_base_set_option(dns, "attempts:", "3");
    /* The name server of podman 4.3 does not find a name in mixed case. */
    (void)evdns_base_set_option(dns, "randomize-case:", "0");
    return dns;
}

static void resolver_open_servers(struct resolver *r)
{
    /* Without a readable resolv.conf, evdns asks a local name server, as resolv.conf(5) says. */
    struct evdns_base *all = resolver_read_conf(r, DNS_OPTION_NAMESERVERS);
    const int count = evdns_base_count_nameservers(all);

    do { /* /etc/hosts needs one even if there is no name server */
        struct evdns_base *dns = resolver_read_conf(r, DNS_OPTION_SEARCH | DNS_OPTION_MISC);
        struct sockaddr_storage address;
        int size = evdns_base_get_nameserver_addr(all, r->servers_count,
                                                  (struct sockaddr *)&address, sizeof address);

        if (size > 0) {
            (void)evdns_base_nameserver_sockaddr_add(dns, (struct sockaddr *)&address,
                                                     (ev_socklen_t)size, 0);
        }
        r->servers[r->servers_count++] = dns;
    } while (r->servers_count < count && r->servers_count < RESOLVER_SERVERS_MAX);
    evdns_base_free(all, 0);
    (void)evdns_base_load_hosts(r->servers[0], r->paths[1]);
}

/* Reads the files for the first name, and again when they have changed. */
static void resolver_refresh(struct resolver *r)
{
    if (LIST_EMPTY(&r->requests) && (resolver_files_changed(r) || r->servers_count == 0)) {
        resolver_close_servers(r);
        resolver_open_servers(r);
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
    resolver_refresh(r);
    struct resolver_request *request = mem_zalloc(sizeof *request);
    *request = (struct resolver_request){
        .resolver = r, .unanswered = r->servers_count, .references = 1, .cb = cb, .arg = arg};
    LIST_INSERT_HEAD(&r->requests, request, entry);
    hints.ai_flags = 0;
    for (int i = 0; i < r->servers_count && request->cb; i++) {
        struct resolver_query *query = &request->queries[i];

        query->request = request;
        request->references++;
        query->dns =
            evdns_getaddrinfo(r->servers[i], name->host, port, &hints, resolver_answered, query);
    }
    struct resolver_request *open = request->cb ? request : NULL;
    resolver_request_unref(request);
    return open;
}
