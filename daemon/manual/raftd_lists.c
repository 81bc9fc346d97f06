/* raftd-lists: the options of raftd.conf, the paths of HTTP, the metrics and the problems. */
#include <string.h>

#include "config/config.h"
#include "manual/manual.h"
#include "ports/api/api.h"
#include "raftd/show/metrics.h"

struct option_printer {
    struct buf *out;
    const char *section; /* of the last option */
};

static void option_cb(void *arg, const struct config_option_info *info)
{
    struct option_printer *o = arg;

    if (strcmp(o->section, info->section) != 0) {
        buf_printf(o->out, "%s.Ss Section [%s]\\&\n.Bl -tag -width Ds\n",
                   o->section[0] ? ".El\n" : "", info->section);
        o->section = info->section;
    }
    buf_printf(o->out, ".It Ic ");
    roff_put_word(o->out, info->key);
    buf_put_str(o->out, " No =");
    if (info->default_text[0]) {
        buf_printf(o->out, " Li %s", info->default_text);
    }
    buf_put_u8(o->out, '\n');
    roff_put_text(o->out, info->help);
    roff_put_text(o->out, info->repeatable ? "May be given several times." : "");
    roff_put_text(o->out, info->reloadable ? "Reloadable." : "");
    buf_printf(o->out, "Variable:\n.Ev %s .\n", info->variable);
}

static int put_options(const char *word, struct buf *out)
{
    struct option_printer o = {.out = out, .section = ""};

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

static int put_methods(const char *word, struct buf *out)
{
    buf_put_str(out, ".Bl -tag -width Ds\n");
    api_each_method(path_cb, out);
    buf_put_str(out, ".El\n");
    return *word ? -1 : 0;
}

int main(int argc, char **argv)
{
    static const struct template_list lists[] = {{"options", put_options},
                                                 {"metrics", put_metrics},
                                                 {"methods", put_methods},
                                                 {"problems", problems_put_roff},
                                                 {"problem-table", problems_put_markdown},
                                                 {"paths", operations_put_paths},
                                                 {"answers", operations_put_answers},
                                                 {"errors", operations_put_errors},
                                                 {0}};

    return template_main(argc, argv, lists);
}
