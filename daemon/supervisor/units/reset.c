#include "supervisor/units/reset.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "supervisor/units/gate.h"

#define TRIGGER "proc/sysrq-trigger"

/* the host's pid namespace; fixed since Linux 3.8 */
static const ino_t host_namespace = 0xEFFFFFFC;

int reset_check_host(const char *root, struct ctl_error *e)
{
    struct stat own;

    if (stat(gate_join_path(root, "proc/self/ns/pid").text, &own) == 0 &&
        own.st_ino != host_namespace) {
        return ctl_fail(e, -RD_EINVALID,
                        "--reset-after cannot be used in a container, because it would reset the "
                        "outer host. Delete it");
    }
    const int code = access(gate_join_path(root, TRIGGER).text, W_OK) ? -errno : 0;
    /* a user other than root can only do a dry run */
    if (code && (code != -EACCES || geteuid() == 0)) {
        return ctl_fail(e, -RD_EINVALID,
                        "--reset-after cannot write /" TRIGGER ": %s. It needs a kernel with "
                        "CONFIG_MAGIC_SYSRQ, and a unit without ProtectKernelTunables=",
                        err_text(code));
    }
    return 0;
}

int reset_open(struct host_reset *r, const char *root, const char *dir, const char *lock)
{
    static struct reset_timer unshared;
    const int fd = open(gate_join_path(dir, RESET_FILE).text, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    int code = fd < 0 ? -errno : -posix_fallocate(fd, 0, sizeof unshared);
    void *shared =
        code ? MAP_FAILED
             : mmap(NULL, sizeof unshared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_LOCKED, fd, 0);

    code = !code && shared == MAP_FAILED ? -errno : code;
    (void)close(fd);
    r->timer = code ? &unshared : shared;
    (void)snprintf(r->kernel_log_path, sizeof r->kernel_log_path, "%s/dev/kmsg", root);
    (void)snprintf(r->sysrq_trigger_path, sizeof r->sysrq_trigger_path, "%s/" TRIGGER, root);
    (void)snprintf(r->message, sizeof r->message,
                   "<2>raftctl: the units of the lock %.300s do not stop, so this host resets "
                   "itself (reset-after)\n",
                   lock);
    return code;
}

static void write_to(const char *path, const char *text)
{
    const int fd = open(path, O_WRONLY | O_CLOEXEC);

    (void)!write(fd, text, strlen(text));
    (void)close(fd);
}

/* Records a SIGKILL of the units, and reboots the host through sysrq if that is due. It neither
 * syncs nor asks systemd, because both could wait for the disk that hangs (H2). */
void reset_reboot_host_if_due(const struct host_reset *r, mono_ms now)
{
    if (reset_timer_record_kill(r->timer, now)) {
        write_to(r->kernel_log_path, r->message);
        write_to(r->sysrq_trigger_path, "b");
    }
}
