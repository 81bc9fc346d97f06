/* Tests of packages.h, on files like those of the package managers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "supervisor/units/gate.h"
#include "supervisor/units/packages.h"

#define DPKG "var/lib/dpkg/"
#define PACKAGE(name, state) "Package: " name "\nStatus: install ok " state "\nArchitecture: all\n"

static char root[64];
static struct packages packages;
static struct unit_group team;

static void put(const char *name, const char *text)
{
    struct gate_path path = gate_join_path(root, name);

    for (char *end = path.text + strlen(root); (end = strchr(end + 1, '/'));) {
        *end = 0;
        (void)mkdir(path.text, 0700);
        *end = '/';
    }
    FILE *file = fopen(path.text, "we");
    assert_true(file && fputs(text, file) >= 0 && fclose(file) == 0);
}

/* Unlike a lock of the process, this kind is visible to the process itself. */
static int lock(const char *name, short type)
{
    put(name, "");
    const int fd = open(gate_join_path(root, name).text, O_RDWR | O_CLOEXEC);
    assert_int_equal(fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = type}), 0);
    return fd;
}

static enum installation_kind kind_for(const char *unit)
{
    team.named_count = team.count = 1;
    team.slots[0].is_guarded = true;
    (void)snprintf(team.slots[0].unit.id, UNIT_NAME_SIZE, "%s", unit);
    return packages_poll(&packages, &team).kind;
}

static int setup(void **state)
{
    (void)state;
    (void)snprintf(root, sizeof root, "/tmp/raftd-packages-XXXXXX");
    packages = (struct packages){.root = mkdtemp(root)};
    return !packages.root;
}

static int remove_file(const char *path, const struct stat *file, int type, struct FTW *at)
{
    (void)file, (void)type, (void)at;
    return remove(path);
}

static int teardown(void **state)
{
    (void)state;
    return nftw(root, remove_file, 8, FTW_DEPTH | FTW_PHYS); /* NOLINT(concurrency-mt-unsafe) */
}

static void test_apt_counts_between_its_runs_but_not_at_a_prompt(void **state)
{
    (void)state;
    assert_int_equal(kind_for("pg@15-main.service"), INSTALLATION_NONE);
    const int fd = lock(DPKG "lock-frontend", F_WRLCK);
    put(DPKG "status", PACKAGE("pg-15", "installed") "\n" PACKAGE("z", "config-files") "\n");
    assert_int_equal(kind_for("pg@15-main.service"), INSTALLATION_NONE);
    put(DPKG "updates/0000", PACKAGE("pg-15", "half-configured"));
    assert_int_equal(kind_for("pg@15-main.service"), INSTALLATION_OF_UNITS);
    assert_int_equal(kind_for("pgbouncer.service"), INSTALLATION_OF_OTHERS);
    put(DPKG "status", PACKAGE("pg-15", "unpacked") "\n");
    put(DPKG "updates/0001", PACKAGE("pg-15", "triggers-pending"));
    assert_int_equal(kind_for("pg@15-main.service"), INSTALLATION_NONE);
    (void)close(fd);
}

static void test_an_installation_that_has_failed(void **state)
{
    (void)state;
    put(DPKG "status", PACKAGE("a", "half-configured") "\n" PACKAGE("b", "unpacked") "\n" PACKAGE(
                           "c", "half-installed") "\n");
    assert_int_equal(kind_for("a.service"), INSTALLATION_NONE);
    assert_int_equal(kind_for("b.service"), INSTALLATION_UNPACKED);
    assert_int_equal(kind_for("c.service"), INSTALLATION_BROKEN);
    assert_int_equal(kind_for("d.service"), INSTALLATION_NONE);
}

static void test_a_script_names_the_unit(void **state)
{
    (void)state;
    put(DPKG "status", PACKAGE("bind9", "half-installed") "\n");
    put(DPKG "info/bind9:all.prerm",
        "#!/bin/sh\n# the web\ndeb-systemd-invoke stop 'named.service'\n"
        "invoke-rc.d mail-relay stop\n");
    assert_int_equal(kind_for("named.service"), INSTALLATION_BROKEN);
    assert_int_equal(kind_for("mail-relay.service"), INSTALLATION_BROKEN);
    assert_int_equal(kind_for("mail.service"), INSTALLATION_NONE);
    assert_int_equal(kind_for("web.service"), INSTALLATION_NONE);
}

static void test_rpm_and_pacman(void **state)
{
    const struct timespec long_ago[2] = {{.tv_sec = 1000}, {.tv_sec = 1000}};

    (void)state;
    int fd = lock("usr/lib/sysimage/rpm/.rpm.lock", F_WRLCK);
    assert_int_equal(kind_for("a.service"), INSTALLATION_OF_UNKNOWN);
    (void)close(fd);
    fd = lock("var/lib/rpm/.rpm.lock", F_RDLCK);
    assert_int_equal(kind_for("a.service"), INSTALLATION_NONE);
    (void)close(fd);
    put("var/lib/pacman/db.lck", "");
    assert_int_equal(kind_for("a.service"), INSTALLATION_OF_UNKNOWN);
    assert_int_equal(
        utimensat(AT_FDCWD, gate_join_path(root, "var/lib/pacman/db.lck").text, long_ago, 0), 0);
    assert_int_equal(kind_for("a.service"), INSTALLATION_NONE);
}

static void test_a_path_that_is_too_long_names_no_file(void **state)
{
    (void)state;
    struct gate_path dir = {0};

    memset(dir.text, 'd', sizeof dir.text - sizeof "/a");
    assert_int_equal(strlen(gate_join_path(dir.text, "a").text), sizeof dir.text - 1);
    assert_string_equal(gate_join_path(dir.text, "ab").text, "");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_apt_counts_between_its_runs_but_not_at_a_prompt),
        TEST(test_an_installation_that_has_failed), TEST(test_a_script_names_the_unit),
        TEST(test_rpm_and_pacman), TEST(test_a_path_that_is_too_long_names_no_file)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
