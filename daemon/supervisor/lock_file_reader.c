/* lock_file_reader.c - a message from the subprocess is a struct reader_result, followed for each
 * value by its option_id, its text and a zero byte. */
#include "supervisor/lock_file_reader.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/crc.h"
#include "base/mem.h"
#include "supervisor/units/gate.h"

enum { POLL_MS = 1000, FILE_BYTES_MAX = 1024 * 1024 };

uint64_t reader_hash_file(const char *path)
{
    struct buf text = BUF_INIT;
    struct stat st = {0};
    int code = stat(path, &st) ? -errno : 0;

    if (code == 0 && S_ISREG(st.st_mode) && st.st_size <= FILE_BYTES_MAX) {
        code = gate_read_file(*path == '/' ? "" : ".", path, &text);
    }
    const uint64_t stamp = hash64((uint64_t)-code, buf_str(&text), text.size);
    buf_done(&text);
    return hash64_mix(stamp, st.st_mode & (S_IWGRP | S_IWOTH));
}

/* Copies the error's message to `why`, without the example for a missing file, which has several
 * lines. */
void reader_copy_error(const struct ctl_error *e, char *why)
{
    (void)snprintf(why, READER_WHY_SIZE, "%.*s",
                   (int)(strlen(e->message) - e->trailing_example_size), e->message);
}

/* ---- In the subprocess ---- */

static void send_result(const struct reader_result *r, const struct invocation *inv)
{
    struct buf message = BUF_INIT;

    buf_put(&message, r, sizeof *r);
    for (enum option_id id = 0; inv && id < OPT_COUNT; id++) {
        const char *text;

        for (uint32_t i = 0; ctl_options[id].reload_mode && (text = options_value_at(inv, id, i));
             i++) {
            buf_put_u8(&message, (uint8_t)id);
            buf_put(&message, text, strlen(text) + 1);
        }
    }
    (void)send(SUBPROCESS_SOCKET, message.data, message.size, MSG_NOSIGNAL);
    buf_done(&message);
}

static void validate_file_in_child(const struct reader_task *t, struct reader_result *r)
{
    static struct ctl_error e; /* too large for the stack */
    const pid_t pid = fork();
    int status = 1;

    if (pid == 0) {
        const struct invocation *inv = t->validate_file(t->arg, r->request_id != 0, &e);

        r->has_options = inv != NULL;
        if (e.code) {
            reader_copy_error(&e, r->error_text);
        }
        for (uint32_t i = 0; inv && i < inv->warnings_count; i++) {
            const size_t used = strlen(r->warnings);

            (void)snprintf(r->warnings + used, sizeof r->warnings - used, ". Warning: %s",
                           inv->warnings[i]);
        }
        send_result(r, inv);
        _exit(0);
    }
    if (pid < 0 || waitpid(pid, &status, 0) < 0 || status) {
        (void)snprintf(r->error_text, sizeof r->error_text, "the process that reads %s has failed",
                       t->path);
        send_result(r, NULL);
    }
}

void reader_run(void *task)
{
    const struct reader_task *t = task;
    struct reader_result r = {0};

    spawn_set_title(t->spawn_settings, "exec-file");
    for (uint64_t last = 0;; last = r.file_hash) {
        struct pollfd asked = {.fd = SUBPROCESS_SOCKET, .events = POLLIN};

        r = (struct reader_result){0};
        if (poll(&asked, 1, POLL_MS) > 0 &&
            recv(SUBPROCESS_SOCKET, &r.request_id, sizeof r.request_id, 0) <= 0) {
            return;
        }
        r.file_hash = reader_hash_file(t->path);
        if (r.request_id || t->validates_every_second) {
            validate_file_in_child(t, &r);
        } else if (r.file_hash != last) {
            send_result(&r, NULL);
        }
    }
}

/* ---- In raftctl ---- */

void reader_request(const struct subprocess *a, uint64_t number)
{
    subprocess_send(a, &number, sizeof number);
    (void)kill(a->pid, SIGCONT);
}

int reader_receive_result(const struct subprocess *a, struct reader_result *out,
                          struct invocation *inv, struct buf *memory)
{
    static struct ctl_error ignored; /* the values were checked */
    const ssize_t size = recv(a->socket, NULL, 0, MSG_DONTWAIT | MSG_PEEK | MSG_TRUNC);

    if (size < (ssize_t)sizeof *out) {
        return size < 0 && errno == EAGAIN ? 0 : -EPIPE;
    }
    char *message = mem_zalloc((size_t)size);
    (void)subprocess_receive(a, message, (size_t)size);
    memcpy(out, message, sizeof *out);
    buf_done(memory);
    buf_put(memory, message + sizeof *out, (size_t)size - sizeof *out);
    mem_free(message);
    *inv = (struct invocation){0};
    for (size_t at = 0; at < memory->size;) {
        const char *text = (const char *)memory->data + at + 1;

        (void)options_set_value(inv, (enum option_id)memory->data[at], text, 0, &ignored);
        at += strlen(text) + 2;
    }
    return 1;
}
