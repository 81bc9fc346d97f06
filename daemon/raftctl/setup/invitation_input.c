#include "raftctl/setup/invitation_input.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "raftctl/setup/secret.h"

enum {
    /* How long to wait after a line break for more pasted text, which must not reach the shell. */
    QUIET_MS = 100,
    QUIET_PARTIAL_MS = 2000, /* the same if the invitation is not complete */
};

static const int termination_signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};
enum { ENDINGS = sizeof termination_signals / sizeof termination_signals[0] };

static struct termios saved; /* for the signal handler */

static bool is_blank(struct buf *text)
{
    return strspn(buf_str(text), " \t\r\n") == text->size;
}

/* Appends one byte of standard input to `text`. Returns 1, 0 at the end of the input, or -errno. */
static int read_byte(struct buf *text)
{
    uint8_t byte;
    ssize_t size;

    while ((size = read(STDIN_FILENO, &byte, 1)) < 0 && (errno == EINTR || errno == EAGAIN)) {
        (void)poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, -1);
    }
    if (size <= 0) {
        return size ? -errno : 0;
    }
    buf_put_u8(text, byte);
    return text->size < SECRET_MAX - 1 ? 1 : -EFBIG;
}

/* ---- A terminal ---- */

static void restore_terminal_and_exit(int number)
{
    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &saved);
    (void)!write(STDERR_FILENO, "\n", 1);
    (void)raise(number);
    _exit(128 + number); /* the first process of a container ignores the signal */
}

static bool wait_for_more_input(struct buf *text)
{
    const bool is_partial = invitation_is_partial(buf_str(text), text->size);

    return poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1,
                is_partial ? QUIET_PARTIAL_MS : QUIET_MS) > 0;
}

/* Reads a line from the terminal, and handles the erase, kill and EOF keys. The terminal's own line
 * editing is off, because it cuts a line after 4,095 bytes. */
static int read_typed_line(struct buf *text)
{
    int code;

    while ((code = read_byte(text)) > 0) {
        const uint8_t byte = text->data[text->size - 1];

        if (byte == saved.c_cc[VEOF]) {
            text->size--;
            return 0;
        }
        if (byte == saved.c_cc[VKILL]) {
            text->size = 0;
        } else if (byte == saved.c_cc[VERASE]) {
            text->size -= text->size > 1 ? 2 : 1;
        } else if ((byte == '\n' || byte == '\r') && !wait_for_more_input(text)) {
            return 0;
        }
    }
    return code;
}

static int read_terminal_without_echo(struct buf *text)
{
    const struct sigaction restore = {.sa_handler = restore_terminal_and_exit,
                                      .sa_flags = (int)(SA_RESETHAND | SA_NODEFER)};
    struct sigaction before[ENDINGS];
    struct termios silent = saved;

    silent.c_lflag &= ~(tcflag_t)(ECHO | ECHONL | ICANON);
    silent.c_cc[VMIN] = 1;
    silent.c_cc[VTIME] = 0;
    silent.c_cc[VSUSP] = _POSIX_VDISABLE;
    for (size_t i = 0; i < ENDINGS; i++) {
        (void)sigaction(termination_signals[i], &restore, &before[i]);
    }
    int code = tcsetattr(STDIN_FILENO, TCSANOW, &silent) ? -errno : 0;
    if (code == 0) {
        (void)fputs("Paste the invitation from raftctl invite, and press Enter (it is not shown): ",
                    stderr);
        code = read_typed_line(text);
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &saved);
        (void)fputc('\n', stderr);
    }
    for (size_t i = 0; i < ENDINGS; i++) {
        (void)sigaction(termination_signals[i], &before[i], NULL);
    }
    return code;
}

/* ---- A pipe or a file ---- */

static bool is_complete_invitation(struct buf *text)
{
    struct invitation in = {0};
    struct ctl_error ignored;
    const bool is_valid = invitation_decode(buf_str(text), text->size, &in, &ignored) == 0;

    invitation_done(&in);
    return is_valid;
}

/* Reads a pipe or a file until it ends or has delivered a whole invitation. The input may stay open
 * after that, as with ssh without a terminal. */
static int read_stream(struct buf *text)
{
    int code;

    while ((code = read_byte(text)) > 0) {
        if (text->data[text->size - 1] == '\n' &&
            poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, 0) == 0 &&
            is_complete_invitation(text)) {
            return 0;
        }
    }
    return code;
}

int invitation_input_read(struct invitation *out, struct ctl_error *e)
{
    const bool is_terminal = tcgetattr(STDIN_FILENO, &saved) == 0;
    struct buf text = BUF_INIT;

    secret_reserve(&text);
    int code = is_terminal ? read_terminal_without_echo(&text) : read_stream(&text);
    if (code) {
        code =
            ctl_fail(e, -RD_EINVALID,
                     "cannot read standard input: %s. Give it the invitation from raftctl invite",
                     err_text(code));
    } else if (is_blank(&text)) {
        code =
            ctl_fail(e, -RD_EINVALID, "%s",
                     is_terminal ? "no invitation was entered. Run raftctl invite on a member, and "
                                   "paste the invitation that it prints"
                                 : "standard input is empty. If raftctl invite has failed, "
                                   "follow its message, and repeat both commands");
    } else {
        code = invitation_decode(buf_str(&text), text.size, out, e);
    }
    secret_done(&text);
    return code;
}
