/* raftd-lists: the options of raftd.conf, the paths of HTTP and the metrics, for the manual. */
#include <string.h>

#include "api/api.h"
#include "config/config.h"
#include "manual/roff.h"
#include "manual/template.h"
#include "monitor/monitor.h"
#include "raftd/show/metrics.h"

struct options {
    struct buf *out;
    char section[32];
};

static void option_cb(void *arg, const struct config_option_info *info)
{
    struct options *o = arg;

    if (strcmp(o->section, info->section) != 0) {
        buf_printf(o->out, "%s.Ss Section [%s]\\&\n.Bl -tag -width Ds\n",
                   o->section[0] ? ".El\n" : "", info->section);
        (void)snprintf(o->section, sizeof o->section, "%s", info->section);
    }
    buf_printf(o->out, ".It Ic ");
    roff_put_word(o->out, info->key);
    buf_put_str(o->out, " No =");
    if (info->default_text[0]) {
        buf_printf(o->out, " Li %s", info->default_text);
    }
    buf_put_u8(o->out, '\n');
    roff_put_text(o->out, info->help);
    if (info->repeatable) {
        roff_put_text(o->out, "May be given several times.");
    }
    if (info->reloadable) {
        roff_put_text(o->out, "Reloadable.");
    }
    buf_printf(o->out, "Variable:\n.Ev %s .\n", info->variable);
}

static int put_options(const char *word, struct buf *out)
{
    struct options o = {.out = out};

    config_each_option(option_cb, &o);
    buf_put_str(out, ".El\n");
    return *word ? -1 : 0;
}

static void metric_cb(void *arg, const char *name, const char *type, const char *help)
{
    buf_printf(arg, ".It Ic %s Pq %s\n", name, type);
    roff_put_text(arg, help);
}

static int put_metrics(const char *word, struct buf *out)
{
    buf_put_str(out, ".Bl -tag -width Ds -compact\n");
    metrics_each(metric_cb, out);
    buf_put_str(out, ".El\n");
    return *word ? -1 : 0;
}

static void path_cb(void *arg, const char *path, const char *help)
{
    buf_printf(arg, ".It Pa %s\n", path);
    roff_put_text(arg, help);
}

static int put_each(void (*each)(monitor_path_cb *cb, void *arg), const char *word, struct buf *out)
{
    buf_put_str(out, ".Bl -tag -width Ds\n");
    each(path_cb, out);
    buf_put_str(out, ".El\n");
    return *word ? -1 : 0;
}

static int put_paths(const char *word, struct buf *out)
{
    return put_each(monitor_each_path, word, out);
}

static int put_methods(const char *word, struct buf *out)
{
    return put_each(api_each_method, word, out);
}

static int put_routes(const char *word, struct buf *out)
{
    return put_each(api_each_route, word, out);
}

int main(int argc, char **argv)
{
    static const struct template_list lists[] = {{"options", put_options}, {"metrics", put_metrics},
                                                 {"routes", put_routes},   {"paths", put_paths},
                                                 {"methods", put_methods}, {0}};

    return template_main(argc, argv, lists);
}
