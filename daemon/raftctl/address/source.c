#include "raftctl/address/source.h"

#include "raftctl/address/netlink.h"

/* If the survey fails, the form stays. */
const struct cidr *source_choose(struct source *s, const struct cidr *c, uint32_t index)
{
    struct survey found = {0};

    if (c->family == AF_INET && netlink_survey(c, index, &found) == 0) {
        bool has_company = found.subnet_prefix == c->prefix;

        s->had_company |= has_company;
        s->is_primary = found.is_primary;
        s->form = s->had_company && (!has_company || s->is_primary) ? cidr_alone(c) : *c;
    } else if (!s->form.family) {
        s->form = *c;
    }
    return &s->form;
}

/* The route lets the host answer clients while it has no address of its own. */
int source_settle(const struct source *s, const struct cidr *c, uint32_t index)
{
    const struct cidr alone = cidr_alone(c);

    if (s->form.prefix == c->prefix) {
        return s->had_company ? netlink_remove_form(&alone, index) : 0;
    }
    int code = s->is_primary ? netlink_keep_secondaries(index) : 0;
    if (code == 0 && s->is_primary) {
        code = netlink_remove_form(c, index);
    }
    return code ? code : netlink_put_route(c, index, 0);
}
