/* Finds out how much memory raftd may use, for the problem memory_low. The limits are read again
 * and again, because an operator can change them while raftd runs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysinfo.h>

#include "base/minmax.h"
#include "core/health/memory_need.h"
#include "raftd/server/server.h"

enum { CHECK_MS = 2000 };

/* Returns the limit in a control group's file, in bytes, or UINT64_MAX if the file is missing or
 * says "max". */
static uint64_t read_limit(const char *path)
{
    FILE *file = fopen(path, "re");
    char text[32] = "";

    if (!file) {
        return UINT64_MAX;
    }
    const uint64_t bytes = fgets(text, sizeof text, file) ? strtoull(text, NULL, 10) : 0;
    (void)fclose(file);
    return bytes ? bytes : UINT64_MAX;
}

/* Returns the lowest value of the file `name` in a group and in the groups above it. A container
 * may see its own group as the root of the mount, so a group that is missing does not end the
 * search. */
static uint64_t lowest_limit_of_ancestors(const char *mount, const char *group, const char *name)
{
    struct buf path = BUF_INIT;
    uint64_t lowest = UINT64_MAX;

    for (const char *end = strchrnul(group, '\n'); end;
         end = memrchr(group, '/', (size_t)(end - group))) {
        path.size = 0;
        buf_printf(&path, "%s%.*s/%s", mount, (int)(end - group), group, name);
        lowest = min_u64(lowest, read_limit(buf_str(&path)));
    }
    buf_done(&path);
    return lowest;
}

/* Returns the memory limit of the control group in a line of /proc/self/cgroup, or UINT64_MAX.
 * memory.high counts, too, because above it the kernel slows a process down so much that it cannot
 * work. */
static uint64_t limit_of_cgroup_line(const char *line)
{
    const char *group = strchr(line, '/');

    if (group && strncmp(line, "0::", strlen("0::")) == 0) {
        return min_u64(lowest_limit_of_ancestors("/sys/fs/cgroup", group, "memory.max"),
                       lowest_limit_of_ancestors("/sys/fs/cgroup", group, "memory.high"));
    }
    return group && strstr(line, ":memory:/")
               ? lowest_limit_of_ancestors("/sys/fs/cgroup/memory", group, "memory.limit_in_bytes")
               : UINT64_MAX;
}

static uint64_t cgroup_memory_limit(void)
{
    FILE *groups = fopen("/proc/self/cgroup", "re");
    uint64_t lowest = UINT64_MAX;
    char *line = NULL;
    size_t capacity = 0;

    if (!groups) {
        return 0;
    }
    while (getline(&line, &capacity, groups) >= 0) {
        lowest = min_u64(lowest, limit_of_cgroup_line(line));
    }
    mem_free(line);
    (void)fclose(groups);
    return lowest;
}

/* Returns the host's RAM in bytes, or 0 if unknown. It uses sysinfo(), because raftd.service hides
 * /proc/meminfo. */
static uint64_t host_memory(void)
{
    struct sysinfo info;

    return sysinfo(&info) == 0 ? (uint64_t)info.totalram * info.mem_unit : 0;
}

void server_memory_limit_turn(struct server *s)
{
    if (s->now < s->memory_check_at) {
        return;
    }
    struct buf detail = BUF_INIT;
    struct memory_facts facts = {
        .data_bytes = state_bytes(node_state(s->node)),
        .was_low = node_has_finding(s->node, node_id(s->node), PROBLEM_MEMORY_LOW)};

    s->memory_check_at = s->now + CHECK_MS;
    if (facts.data_bytes >= MEMORY_DATA_MIN) {
        facts.host_memory_bytes = host_memory();
        facts.cgroup_limit_bytes = cgroup_memory_limit();
    }
    const bool is_low = memory_is_low(&facts, &detail);
    node_set_finding(s->node, PROBLEM_MEMORY_LOW, is_low ? buf_str(&detail) : NULL);
    buf_done(&detail);
}
