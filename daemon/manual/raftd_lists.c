/* raftd-lists: the options of raftd.conf, the paths of HTTP, the metrics and the problems. */
#include <string.h>

#include "config/config.h"
#include "manual/manual.h"
#include "ports/api/api.h"
#include "raftd/show/metrics.h"

struct option_printer {
    struct buf *out;
    const char *previous_section; /* of the last option */
};

static void put_config_option(void *arg, const struct config_option_info *info)
{
    struct option_printer *o = arg;

    if (strcmp(o->previous_section, info->section) != 0) {
        buf_printf(o->out, "%s.Ss Section [%s]\\&\n.Bl -tag -width Ds\n",
                   o->previous_section[0] ? ".El\n" : "", info->section);
        o->previous_section = info->section;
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
    buf_printf(o->out, "Variable:\n.Ev %s .\n", info->env_variable);
}

static int put_config_options(const char *word, struct buf *out)
{
    struct option_printer o = {.out = out, .previous_section = ""};

    config_each_option(put_config_option, &o);
    buf_put_str(out, ".El\n");
    return *word ? -1 : 0;
}

static void put_metric_entry(void *arg, const char *name, const char *type, const char *help)
{
    buf_printf(arg, ".It Ic %s Pq %s\n", name, type);
    roff_put_text(arg, help);
}

static int put_metrics(const char *word, struct buf *out)
{
    buf_put_str(out, ".Bl -tag -width Ds -compact\n");
    metrics_each(put_metric_entry, out);
    buf_put_str(out, ".El\n");
    return *word ? -1 : 0;
}

static void put_api_path_entry(void *arg, const char *path, const char *help)
{
    buf_printf(arg, ".It Pa %s\n", path);
    roff_put_text(arg, help);
}

static int put_etcd_methods(const char *word, struct buf *out)
{
    buf_put_str(out, ".Bl -tag -width Ds\n");
    api_each_method(put_api_path_entry, out);
    buf_put_str(out, ".El\n");
    return *word ? -1 : 0;
}

int main(int argc, char **argv)
{
    static const struct template_list_generator lists[] = {{"options", put_config_options},
                                                           {"metrics", put_metrics},
                                                           {"methods", put_etcd_methods},
                                                           {"problems", problems_put_roff},
                                                           {"problem-table", problems_put_markdown},
                                                           {"paths", operations_put_paths},
                                                           {"answers", operations_put_schemas},
                                                           {"errors", operations_put_errors},
                                                           {0}};

    return template_main(argc, argv, lists);
}
