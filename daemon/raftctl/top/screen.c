#include "raftctl/top/screen.h"

#include <curses.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <termios.h>
#include <unistd.h>

#include "client/terminal.h"

enum { DEFAULT_COLOUR = -1, ESCAPE_MS = 100, ESCAPE = 0x1b, CTRL_L = 0x0c };

static SCREEN *screen;
static bool coloured;

/* ---- Signals ---- */

static const int signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP};
enum { SIGNALS = sizeof signals / sizeof signals[0] };
static struct sigaction usual_actions[SIGNALS];
static sigset_t usual_mask;
static volatile sig_atomic_t caught;

static void on_signal(int number)
{
    caught = number;
}

/* Installs the signal handlers and blocks the signals, so that they arrive only in ppoll(), one at
 * a time. ncurses handles SIGWINCH. */
static void catch_signals(void)
{
    struct sigaction action = {.sa_handler = on_signal};

    (void)tcdrain(STDOUT_FILENO); /* a background job stops here, where a signal still ends it */
    (void)sigemptyset(&action.sa_mask);
    (void)sigaddset(&action.sa_mask, SIGWINCH);
    for (size_t i = 0; i < SIGNALS; i++) {
        (void)sigaddset(&action.sa_mask, signals[i]);
    }
    (void)pthread_sigmask(SIG_BLOCK, &action.sa_mask, &usual_mask);
    for (size_t i = 0; i < SIGNALS; i++) {
        (void)sigaction(signals[i], NULL, &usual_actions[i]);
        if (usual_actions[i].sa_handler != SIG_IGN) {
            (void)sigaction(signals[i], &action, NULL);
        }
    }
}

static void restore_signal_handlers(void)
{
    for (size_t i = 0; i < SIGNALS; i++) {
        (void)sigaction(signals[i], &usual_actions[i], NULL);
    }
    (void)pthread_sigmask(SIG_SETMASK, &usual_mask, NULL);
}

/* Restores the terminal, and lets the caught signal have its usual effect. Returns when a stopped
 * process continues. */
static void restore_terminal_and_reraise(void)
{
    (void)endwin();
    restore_signal_handlers();
    (void)raise(caught);
    caught = 0;
    catch_signals();
    (void)refresh();
}

/* ---- Output ---- */

/* Yellow letters are unreadable on a light terminal, so warnings set both colours. */
static const struct {
    short foreground, background;
    attr_t colour_attributes, monochrome_attributes;
} style_attributes[STYLE_COUNT] = {
    [STYLE_PLAIN] = {DEFAULT_COLOUR, DEFAULT_COLOUR, A_NORMAL, A_NORMAL},
    [STYLE_BAR] = {DEFAULT_COLOUR, DEFAULT_COLOUR, A_REVERSE, A_REVERSE},
    [STYLE_HEAD] = {DEFAULT_COLOUR, DEFAULT_COLOUR, A_BOLD, A_BOLD},
    [STYLE_GOOD] = {COLOR_GREEN, DEFAULT_COLOUR, A_NORMAL, A_NORMAL},
    [STYLE_WARNING] = {COLOR_BLACK, COLOR_YELLOW, A_NORMAL, A_BOLD},
    [STYLE_ALARM] = {COLOR_WHITE, COLOR_RED, A_BOLD, A_BOLD | A_REVERSE},
    [STYLE_FAULTY] = {COLOR_RED, DEFAULT_COLOUR, A_BOLD, A_BOLD},
    [STYLE_DOUBTFUL] = {COLOR_YELLOW, DEFAULT_COLOUR, A_NORMAL, A_BOLD},
    [STYLE_CURSOR] = {DEFAULT_COLOUR, DEFAULT_COLOUR, A_REVERSE, A_REVERSE},
    [STYLE_OLD] = {DEFAULT_COLOUR, DEFAULT_COLOUR, A_DIM, A_DIM},
};

bool screen_open(void)
{
    const char *term = getenv("TERM"); /* NOLINT(concurrency-mt-unsafe): one thread */

    if (!term || !term[0]) {
        return false;
    }
    catch_signals();
    /* ncurses would prefer these to the size of the window. */
    (void)unsetenv("LINES");   /* NOLINT(concurrency-mt-unsafe): one thread */
    (void)unsetenv("COLUMNS"); /* NOLINT(concurrency-mt-unsafe): one thread */
    screen = newterm(NULL, stdout, stdin);
    /* A server often has no description of a new terminal. Those terminals emulate xterm. */
    screen = screen ? screen : newterm("xterm", stdout, stdin);
    if (!screen || !tigetstr("cup")) {
        screen_close();
        return false;
    }
    (void)cbreak();
    (void)noecho();
    (void)keypad(stdscr, TRUE);
    (void)nodelay(stdscr, TRUE);
    (void)leaveok(stdscr, TRUE);
    (void)set_escdelay(ESCAPE_MS);
    (void)curs_set(0);
    coloured =
        terminal_has_colour() && has_colors() && start_color() == OK && use_default_colors() == OK;
    for (int style = STYLE_PLAIN + 1; coloured && style < STYLE_COUNT; style++) {
        (void)init_pair((short)style, style_attributes[style].foreground,
                        style_attributes[style].background);
    }
    return true;
}

void screen_close(void)
{
    if (screen) {
        (void)endwin();
        delscreen(screen);
        screen = NULL;
    }
    restore_signal_handlers();
}

void screen_size(uint32_t *columns, uint32_t *rows)
{
    *columns = (uint32_t)COLS;
    *rows = (uint32_t)LINES;
}

static void draw_line(int row, const struct styled_line *line)
{
    enum line_style style = line->style;

    bkgdset(' ' |
            (coloured ? style_attributes[style].colour_attributes | (attr_t)COLOR_PAIR((int)style)
                      : style_attributes[style].monochrome_attributes));
    (void)move(row, 0);
    (void)clrtoeol();
    for (const char *text = line->text; *text;) {
        wchar_t c = terminal_next_char(&text);
        (void)addnwstr(&c, 1);
    }
    bkgdset(' ');
}

void screen_draw(const struct styled_lines *p)
{
    for (uint32_t i = 0; i < p->count; i++) {
        draw_line((int)i, &p->lines[i]);
    }
    (void)refresh();
}

/* ---- Input ---- */

static void handle_key_press(int key, struct view *view)
{
    static const int special[][2] = {
        {KEY_UP, VIEW_UP},           {KEY_DOWN, VIEW_DOWN},  {KEY_PPAGE, VIEW_PAGE_UP},
        {KEY_NPAGE, VIEW_PAGE_DOWN}, {KEY_HOME, VIEW_HOME},  {KEY_END, VIEW_END},
        {KEY_LEFT, VIEW_LEFT},       {KEY_BTAB, VIEW_LEFT},  {KEY_RIGHT, VIEW_RIGHT},
        {KEY_F(1), VIEW_HELP},       {KEY_ENTER, VIEW_ENTER}};

    for (size_t i = 0; i < sizeof special / sizeof special[0]; i++) {
        key = key == special[i][0] ? special[i][1] : key;
    }
    if (key == CTRL_L || key == KEY_RESIZE) {
        (void)clearok(curscr, TRUE);
    }
    view_handle_key(view, key);
}

/* Returns the next key, or ERR. An escape sequence that ncurses does not know is returned as the
 * single key 0. */
static int read_key(void)
{
    int key = getch();
    int next = key == ESCAPE ? getch() : ERR;

    if (next == '[' || next == 'O') {
        do {
            next = getch();
        } while (next >= ' ' && next < '@');
        return 0;
    }
    if (next != ERR) {
        (void)ungetch(next);
    }
    return key;
}

bool screen_wait_and_handle_keys(int fd, uint64_t ms, struct view *view)
{
    struct pollfd fds[] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = fd, .events = POLLIN}};
    const struct timespec limit = {(time_t)(ms / 1000), (long)(ms % 1000) * 1000000};
    bool interrupted = ppoll(fds, 2, &limit, &usual_mask) < 0;

    if (caught) {
        restore_terminal_and_reraise();
    }
    if (!interrupted && !fds[0].revents) {
        return false;
    }
    view->should_quit = fds[0].revents & ~POLLIN;
    while (!view->should_quit) {
        errno = 0;
        int key = read_key();
        if (key == ERR) {
            view->should_quit =
                errno == EIO; /* the shell has ended, and the terminal is not ours */
            break;
        }
        handle_key_press(key, view);
    }
    return true;
}
