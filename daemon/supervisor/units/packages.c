#include "supervisor/units/packages.h"

#include <ctype.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/crc.h"
#include "base/mem.h"
#include "supervisor/units/gate.h"

#define DPKG "var/lib/dpkg/"

/* Returns true if a process holds an fcntl(2) write lock on the file. */
static bool is_locked(const struct packages *p, const char *name)
{
    const int fd = open(gate_join_path(p->root, name).text, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct flock probe = {.l_type = F_RDLCK};

    if (fd < 0) {
        return false;
    }
    const bool is = fcntl(fd, F_GETLK, &probe) == 0 && probe.l_type != F_UNLCK;
    (void)close(fd);
    return is;
}

/* Returns the file's modification time, or all zeros if the file does not exist. */
static struct timespec file_modified_at(const struct packages *p, const char *name)
{
    struct stat file;

    if (stat(gate_join_path(p->root, name).text, &file) != 0) {
        return (struct timespec){0};
    }
    return file.st_mtim;
}

static bool is_recent(struct timespec at, time_t seconds)
{
    return llabs((long long)(mono_wall_ms() / 1000) - at.tv_sec) <= seconds;
}

/* ---- The packages that dpkg has not finished ---- */

struct package {
    char name[sizeof((struct package_state *)NULL)->package], architecture[32], state[24];
};

struct unfinished_packages {
    struct package *items;
    uint32_t count, capacity;
};

static void record_package(struct unfinished_packages *all, const struct package *new)
{
    for (uint32_t i = 0; i < all->count; i++) {
        if (strcmp(all->items[i].name, new->name) == 0 &&
            strcmp(all->items[i].architecture, new->architecture) == 0) {
            all->items[i] = all->items[--all->count];
            break;
        }
    }
    if (strstr(new->state, "half-") || strcmp(new->state, "unpacked") == 0) {
        all->items = mem_grow(all->items, all->count, &all->capacity, sizeof *new);
        all->items[all->count++] = *new;
    }
}

static void read_field(const char *line, const char *name, char *value, size_t size)
{
    if (strncmp(line, name, strlen(name)) == 0) {
        const char *last_word = strrchr(line, ' ') + 1;

        (void)snprintf(value, size, "%s", last_word);
    }
}

/* Parses dpkg's status records in `text`, which it modifies, and collects the unfinished packages.
 * A later paragraph replaces an earlier one of the same package. */
static void read_paragraphs(struct buf *text, struct unfinished_packages *all)
{
    struct package p = {0};

    buf_put_u8(text, 0);
    for (char *rest = (char *)text->data, *line; (line = strsep(&rest, "\n"));) {
        read_field(line, "Package: ", p.name, sizeof p.name);
        read_field(line, "Architecture: ", p.architecture, sizeof p.architecture);
        read_field(line, "Status: ", p.state, sizeof p.state);
        if (!line[0] && p.name[0]) {
            record_package(all, &p);
            p = (struct package){0};
        }
    }
}

/* Collects the packages that dpkg has not finished installing. dpkg writes each change to a file in
 * updates/, and from time to time moves them into `status`. Reading updates/ first ensures that no
 * change is missed. */
static void find_unfinished(const struct packages *p, struct unfinished_packages *all)
{
    struct buf journal = BUF_INIT, status = BUF_INIT;
    glob_t found = {0};

    /* NOLINTNEXTLINE(concurrency-mt-unsafe): one thread */
    (void)glob(gate_join_path(p->root, DPKG "updates/[0-9]*").text, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        (void)gate_read_file("", found.gl_pathv[i], &journal);
        buf_put_u8(&journal, '\n');
    }
    globfree(&found);
    (void)gate_read_file(p->root, DPKG "status", &status);
    read_paragraphs(&status, all);
    read_paragraphs(&journal, all);
    buf_done(&status);
    buf_done(&journal);
}

/* ---- Whether a package belongs to the units ---- */

static bool is_name_character(char c)
{
    return isalnum((unsigned char)c) || c == '-' || c == '_' || c == '/';
}

/* Returns true if a package's maintainer script starts or stops the unit, as in: deb-systemd-invoke
 * stop 'named.service', or invoke-rc.d named stop. */
static bool script_controls_unit(const char *script, const char *unit)
{
    char stem[UNIT_NAME_SIZE];
    const char *at_sign = strchr(unit, '@');
    const int size = (int)((at_sign ? at_sign : strrchr(unit, '.')) - unit);

    (void)snprintf(stem, sizeof stem, "%.*s", size, unit);
    for (const char *at = script; script && size && (at = strstr(at, stem)); at += size) {
        const char *line = memrchr(script, '\n', (size_t)(at - script));

        line = line ? line : script;
        const size_t before = (size_t)(at - line);
        if (before && !is_name_character(at[-1]) && !is_name_character(at[size]) &&
            (memmem(line, before, "systemctl ", strlen("systemctl ")) ||
             memmem(line, before, "invoke", strlen("invoke")))) {
            return true;
        }
    }
    return false;
}

/* Returns true if the names of the package and the unit begin with the same word. This finds
 * postgresql-15, which stops postgresql@15-main through the script of another package. */
static bool names_share_first_word(const char *package, const char *unit)
{
    const size_t size = strcspn(package, "-.");

    return size == strcspn(unit, "-.@") && strncmp(package, unit, size) == 0;
}

static void read_maintainer_scripts(const struct packages *p, const struct package *package,
                                    struct buf *out)
{
    static const char *const scripts[] = {"preinst", "prerm", "postinst"};
    char name[256];

    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        (void)snprintf(name, sizeof name, DPKG "info/%s.%s", package->name, scripts[i]);
        (void)gate_read_file(p->root, name, out);
        (void)snprintf(name, sizeof name, DPKG "info/%s:%s.%s", package->name,
                       package->architecture, scripts[i]);
        (void)gate_read_file(p->root, name, out);
    }
}

/* Returns true if the package provides or controls a guarded service. Of the companions, only
 * daemons count, so that systemd-fsck@ does not make systemd a package of the units. */
static bool is_package_of_units(const struct packages *p, const struct package *package,
                                const struct unit_group *t)
{
    struct buf scripts = BUF_INIT;
    bool is = false;

    read_maintainer_scripts(p, package, &scripts);
    UNIT_GROUP_EACH (t, s) {
        const struct unit *u = &s->unit;

        if (s->is_guarded &&
            (unit_group_is_configured(t, s) ? unit_has_suffix(u, ".service") : unit_is_daemon(u))) {
            is |= names_share_first_word(package->name, u->id) ||
                  script_controls_unit(buf_str(&scripts), u->id);
        }
    }
    buf_done(&scripts);
    return is;
}

/* ---- The package managers ---- */

/* Returns what an unfinished package means for the units. `runs` says that dpkg is running. A
 * package that a failed script has left half-configured is harmless, because it has all of its
 * files. */
static enum installation_kind classify_installation(const struct package *package, bool is_of_units,
                                                    bool runs)
{
    if (runs) {
        return is_of_units ? INSTALLATION_OF_UNITS : INSTALLATION_OF_OTHERS;
    }
    if (!is_of_units || strcmp(package->state, "half-configured") == 0) {
        return INSTALLATION_NONE;
    }
    return strcmp(package->state, "unpacked") == 0 ? INSTALLATION_UNPACKED : INSTALLATION_BROKEN;
}

static struct package_state read_dpkg(const struct packages *p, const struct unit_group *t,
                                      bool runs)
{
    struct package_state state = {.package_manager_name = "dpkg"};
    struct unfinished_packages all = {0};

    find_unfinished(p, &all);
    for (uint32_t i = 0; i < all.count && state.kind < INSTALLATION_OF_UNITS; i++) {
        const struct package *package = &all.items[i];
        const enum installation_kind kind =
            classify_installation(package, is_package_of_units(p, package, t), runs);

        if (kind > state.kind) {
            state.kind = kind;
            memcpy(state.package, package->name, sizeof state.package);
        }
    }
    mem_free(all.items);
    return state;
}

/* Updates the cached state of dpkg if its files or locks have changed. apt holds lock-frontend
 * between its runs of dpkg, but also at a prompt. Two changes in quick succession may have the same
 * timestamp, so a recent one is read again. */
static void poll_dpkg(struct packages *p, const struct unit_group *t)
{
    const bool runs = is_locked(p, DPKG "lock-frontend") || is_locked(p, DPKG "lock");
    const struct timespec times[] = {file_modified_at(p, DPKG "status"),
                                     file_modified_at(p, DPKG "updates")};
    const uint64_t stamp = hash64(2 * t->version + runs, times, sizeof times) | 1;

    if (stamp != p->dpkg_cache_key) {
        p->dpkg_cache_key = is_recent(times[0], 2) || is_recent(times[1], 2) ? 0 : stamp;
        p->cached_dpkg_state = read_dpkg(p, t, runs);
    }
}

/* Returns what dpkg, rpm or pacman is installing now. dnf and zypper hold rpm's lock only during a
 * transaction. pacman's lock is the existence of a file, which survives a crash, so only a recent
 * one counts. */
struct package_state packages_poll(struct packages *p, const struct unit_group *t)
{
    struct package_state other = {.kind = INSTALLATION_OF_UNKNOWN};

    poll_dpkg(p, t);
    if (is_locked(p, "var/lib/rpm/.rpm.lock") || is_locked(p, "usr/lib/sysimage/rpm/.rpm.lock")) {
        other.package_manager_name = "rpm";
    } else if (is_recent(file_modified_at(p, "var/lib/pacman/db.lck"),
                         INSTALLATION_TIMEOUT_MS / 1000)) {
        other.package_manager_name = "pacman";
    }
    return other.package_manager_name && other.kind > p->cached_dpkg_state.kind
               ? other
               : p->cached_dpkg_state;
}
