#include "port.h"

#include <event2/event.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

struct api *port;

static struct event_base *base;
static struct owners *owners;
static struct sockaddr_un address = {.sun_family = AF_UNIX};

static void take(void)
{
    assert_true(event_base_loop(base, EVLOOP_ONCE | EVLOOP_NONBLOCK) >= 0);
    api_take_requests(port);
}

static void turn(void)
{
    api_turn(port);
}

/* An abstract address, so that no file is left behind. */
static int bound_socket(void)
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    (void)snprintf(address.sun_path + 1, sizeof address.sun_path - 1, "raftd-test-%d", getpid());
    assert_int_equal(bind(fd, (const struct sockaddr *)(const void *)&address, sizeof address), 0);
    return fd;
}

static bool put_ready(void *server, bool verbose, struct buf *out)
{
    (void)server;
    buf_put_str(out, verbose ? "ok\n[+] all ok\n" : "ok\n");
    return true;
}

static void put_metrics(void *server, bool with_names, struct buf *out)
{
    (void)server;
    buf_printf(out, "with_names %d\n", with_names);
}

void port_open(void **state, uint32_t voters, raft_id id)
{
    (void)signal(SIGPIPE, SIG_IGN);
    desk_open_engine(state, voters, id);
    base = event_base_new();
    owners = owners_open(NULL);
    const struct api_config config = {.listen = {.fds_count = 1, .inherited_fds = {bound_socket()}},
                                      .lease_owners = owners,
                                      .health_callbacks = {NULL, put_ready, put_metrics},
                                      .streams_max = DESK_HELD_MAX,
                                      .open_files_limit = 65536};
    assert_int_equal(api_open(base, &desk.calls, &config, &port), 0);
    desk.take = take;
    desk.turn = turn;
    desk_run(1);
}

int port_teardown(void **state)
{
    calls_done(&desk.calls);
    api_close(port);
    owners_close(owners);
    event_base_free(base);
    return leasing_teardown(state);
}

int port_connect(void)
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    assert_int_equal(connect(fd, (const struct sockaddr *)(const void *)&address, sizeof address),
                     0);
    return fd;
}

struct api_stats port_stats(void)
{
    struct api_stats stats;

    api_stats_get(port, &stats);
    return stats;
}
