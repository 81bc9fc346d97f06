/* Reads the node id of a data directory in a child process. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/fd.h"
#include "store/files.h"

/* If run as root, switches to the user that owns the data, so that the pages are parsed with the
 * privileges of the user who can write them. Returns false if that fails. */
static bool switch_to_data_owner(int dir_fd)
{
    struct stat st;

    if (geteuid() != 0 ||
        (fstatat(dir_fd, STORE_ENV_LOG, &st, 0) && fstatat(dir_fd, STORE_ENV_STATE, &st, 0))) {
        return geteuid() != 0;
    }
    return st.st_uid == 0 || !(setgroups(0, NULL) || setgid(st.st_gid) || setuid(st.st_uid));
}

/* Runs in the child process: reads the environment `name`, writes the result to the pipe `to`, and
 * exits. Log lines and core files are suppressed, because they would only repeat what the next
 * start reports. */
[[noreturn]] static void run_reader_child(int dir_fd, const char *name, int to)
{
    char here[] = ".";

    (void)dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDERR_FILENO);
    (void)prctl(PR_SET_DUMPABLE, 0);
    if (fchdir(dir_fd) || !switch_to_data_owner(dir_fd)) {
        _exit(1);
    }
    const struct store_node_info found =
        store_files_read_node_info(&(struct store_dir){here, dir_fd, -1}, name);
    _exit(write(to, &found, sizeof found) < 0);
}

static struct store_node_info read_node_info_in_child(int dir_fd, const char *name)
{
    struct store_node_info found = {0};
    int ends[2];

    if (pipe2(ends, O_CLOEXEC)) {
        return found;
    }
    const pid_t pid = fork();
    if (pid == 0) {
        run_reader_child(dir_fd, name, ends[1]);
    }
    (void)close(ends[1]);
    if (pid > 0) {
        (void)!TEMP_FAILURE_RETRY(read(ends[0], &found, sizeof found));
        (void)TEMP_FAILURE_RETRY(waitpid(pid, NULL, 0));
    }
    (void)close(ends[0]);
    return found;
}

static struct store_node_info read_node_info(const char *data_dir)
{
    /* A running raftd may reuse a page while it is read, so log/ gets a second try. */
    static const char *const names[] = {STORE_ENV_LOG, STORE_ENV_LOG, STORE_ENV_STATE};
    const struct store_dir dir = {NULL, open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), -1};
    struct store_node_info found = {0};

    for (size_t i = 0; dir.fd >= 0 && !found.id && i < sizeof names / sizeof *names; i++) {
        found =
            store_dir_has_data(&dir, names[i]) ? read_node_info_in_child(dir.fd, names[i]) : found;
    }
    fd_close(dir.fd);
    return found;
}

raft_id store_node_id(const char *data_dir, bool *is_used)
{
    const struct store_node_info found = read_node_info(data_dir);

    *is_used = found.has_raft_data;
    return found.id;
}

bool store_has_run_as_member(const char *data_dir, raft_id id)
{
    const struct store_node_info found = read_node_info(data_dir);

    return found.id == id && found.has_run_as_member;
}
