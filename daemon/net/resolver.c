/* A lookup's thread shares no memory with the loop thread. It sends its result through a pipe, so
 * the loop thread abandons a lookup by closing its end. */
#include "net/resolver.h"

#include <fcntl.h>
#include <limits.h>
#include <resolv.h>
#include <string.h>
#include <strings.h>
#include <sys/queue.h>
#include <unistd.h>

#include "base/check.h"
#include "base/fd.h"
#include "base/mem.h"
#include "base/thread.h"

struct lookup_job { /* belongs to the thread */
    char host[UNITS_HOST_SIZE];
    int fd; /* the write end of the pipe */
};

struct lookup_result {
    struct address_list list; /* without ports */
    int code;                 /* of getaddrinfo() */
};
static_assert(sizeof(struct lookup_result) <= PIPE_BUF, "a result is written atomically");

struct resolver_request {
    LIST_ENTRY(resolver_request) entry;
    uint16_t port;
    resolver_cb *cb;
    void *arg;
};

struct name_lookup {
    LIST_ENTRY(name_lookup) entry;
    char host[UNITS_HOST_SIZE];
    struct event *readable; /* on the read end of the pipe */
    LIST_HEAD(, resolver_request) requests;
};

struct resolver {
    struct event_base *base;
    LIST_HEAD(, name_lookup) lookups;
};

/* Makes this thread ask the next name server after 1 s of silence, with the same total time.
 * glibc's default of 5 s is longer than an attempt waits for a lookup. */
static void shorten_dns_server_timeout(void)
{
    _res.retrans = _res.retry = 0; /* glibc may hand this thread the state of an earlier one */
    if (res_init() == 0 && _res.retrans > 1) {
        _res.retry *= _res.retrans;
        _res.retrans = 1;
    }
}

/* Resolves one name on its own thread, and writes the result to the pipe. That write fails if the
 * lookup was abandoned; SIGPIPE is blocked here. */
static void *lookup_run(void *arg)
{
    struct lookup_job *job = arg;
    struct lookup_result result = {0};

    shorten_dns_server_timeout();
    result.code = address_list_resolve(&result.list, job->host, 0, 0);
    (void)!write(job->fd, &result, sizeof result);
    fd_close(job->fd);
    mem_free(job);
    return NULL;
}

static struct resolver_answer answer_for_port(const struct lookup_result *result, uint16_t port)
{
    struct resolver_answer answer = {.list = result->list};

    for (uint32_t i = 0; i < answer.list.count; i++) {
        ip_address_set_port(&answer.list.items[i], port);
    }
    if (result->code == EAI_NONAME || result->code == EAI_NODATA) {
        answer.why = "no such name";
        answer.is_no_such_host = true;
    } else if (result->code == EAI_AGAIN) {
        answer.why = "no name server answers, or they report an error";
    } else if (result->code) {
        answer.why = gai_strerror(result->code);
    }
    return answer;
}

void resolver_cancel(struct resolver_request *request)
{
    LIST_REMOVE(request, entry);
    mem_free(request);
}

/* Frees a lookup that is in no list, with the requests that it still has. */
static void lookup_free(struct name_lookup *lookup)
{
    const int fd = event_get_fd(lookup->readable);

    for (struct resolver_request *r = LIST_FIRST(&lookup->requests), *next; r; r = next) {
        next = LIST_NEXT(r, entry);
        mem_free(r);
    }
    event_free(lookup->readable);
    fd_close(fd);
    mem_free(lookup);
}

/* Reads the result of a lookup and answers its requests. A callback may cancel other requests, or
 * start the next lookup. */
static void lookup_finished(evutil_socket_t fd, short what, void *arg)
{
    struct name_lookup *lookup = arg;
    struct lookup_result result;

    (void)what;
    rd_assert(read(fd, &result, sizeof result) == (ssize_t)sizeof result);
    LIST_REMOVE(lookup, entry);
    while (!LIST_EMPTY(&lookup->requests)) {
        const struct resolver_request request = *LIST_FIRST(&lookup->requests);
        const struct resolver_answer answer = answer_for_port(&result, request.port);

        resolver_cancel(LIST_FIRST(&lookup->requests));
        request.cb(request.arg, &answer);
    }
    lookup_free(lookup);
}

/* Starts a thread that resolves `name`. Returns NULL if the process has no descriptor or thread
 * left. */
static struct name_lookup *lookup_start(struct resolver *r, const struct host_port *name)
{
    pthread_t thread;
    int ends[2];

    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK)) {
        return NULL;
    }
    struct lookup_job *job = mem_alloc(sizeof *job);
    memcpy(job->host, name->host, sizeof job->host);
    job->fd = ends[1];
    if (thread_start(&thread, "raftd-name", lookup_run, job)) {
        fd_close(ends[0]);
        fd_close(ends[1]);
        mem_free(job);
        return NULL;
    }
    (void)pthread_detach(thread);
    struct name_lookup *lookup = mem_zalloc(sizeof *lookup);
    memcpy(lookup->host, name->host, sizeof lookup->host);
    lookup->readable = event_new(r->base, ends[0], EV_READ, lookup_finished, lookup);
    rd_assert(lookup->readable && event_add(lookup->readable, NULL) == 0);
    LIST_INSERT_HEAD(&r->lookups, lookup, entry);
    return lookup;
}

static struct name_lookup *lookup_find_or_start(struct resolver *r, const struct host_port *name)
{
    struct name_lookup *lookup;

    LIST_FOREACH (lookup, &r->lookups, entry) {
        if (strcasecmp(lookup->host, name->host) == 0) {
            return lookup;
        }
    }
    return lookup_start(r, name);
}

struct resolver_request *resolver_resolve(struct resolver *r, const struct host_port *name,
                                          resolver_cb *cb, void *arg)
{
    struct resolver_answer answer = {0};

    if (address_list_resolve(&answer.list, name->host, name->port, AI_NUMERICHOST) == 0) {
        cb(arg, &answer);
        return NULL;
    }
    struct name_lookup *lookup = lookup_find_or_start(r, name);
    if (!lookup) {
        answer.why = "this process has reached its limit of descriptors or threads";
        cb(arg, &answer);
        return NULL;
    }
    struct resolver_request *request = mem_alloc(sizeof *request);
    *request = (struct resolver_request){.port = name->port, .cb = cb, .arg = arg};
    LIST_INSERT_HEAD(&lookup->requests, request, entry);
    return request;
}

struct resolver *resolver_new(struct event_base *base)
{
    struct resolver *r = mem_zalloc(sizeof *r);

    r->base = base;
    return r;
}

void resolver_free(struct resolver *r)
{
    for (struct name_lookup *lookup = LIST_FIRST(&r->lookups), *next; lookup; lookup = next) {
        next = LIST_NEXT(lookup, entry);
        lookup_free(lookup);
    }
    mem_free(r);
}
