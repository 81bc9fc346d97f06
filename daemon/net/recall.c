/* The address at which a link has last reached its peer. The link dials it if the peer's name does
 * not resolve to it, so a cluster outlasts its name servers. */
#include "base/err.h"
#include "base/log.h"
#include "net/internal.h"

bool recall_is_possible(const struct link *l)
{
    return l->id && l->dial.winner.any.sa_family != AF_UNSPEC;
}

const char *recall_name_trouble(const struct link *l)
{
    if (l->answer.list.count) {
        return "the name resolves to other addresses";
    }
    return l->answer.why ? l->answer.why : "no name server answers";
}

/* Have the name servers said where the peer is, or that it is nowhere? */
static bool name_is_answered(const struct link *l)
{
    return l->answer.is_denied || l->answer.list.count > 0;
}

bool recall_is_renamed(const struct link *l, const struct peer_hello *hello)
{
    return l->state == LINK_HELLO && l->dial.given->is_recalled && name_is_answered(l) &&
           hello->address[0] && !units_same_address(hello->address, l->address);
}

static void log_use(struct link *l)
{
    uint32_t suppressed;

    if (l->dial.given->is_recalled &&
        log_limit_allows(&l->net->log_limit, log_limit_key(0, l->address, -RD_ENOT_FOUND),
                         mono_now_ms(), &suppressed)) {
        log_warning(
            "net",
            "the name of a member does not resolve to that member, so its last address is used",
            LOG_U64("peer", l->id), LOG_STR("name", l->name.host),
            LOG_STR("why", recall_name_trouble(l)), LOG_STR("used", l->conn->peer),
            LOG_STR("do", "repair the name server, or /etc/hosts"));
    }
}

void recall_note_success(struct link *l)
{
    address_book_put(l->net->config.book, &l->name, &(struct address_list){{l->dial.winner}, 1});
    log_use(l);
}

/* An address may go to another node, as that of a container does. Further dials would keep that node
 * from founding its own cluster. */
void recall_note_failure(struct link *l)
{
    l->dial.signs.is_unresolved = l->dial.addresses[0].is_recalled && !l->answer.is_denied;
    if (l->dial.has_met_stranger && name_is_answered(l)) {
        l->dial.winner = (union ip_address){.in6 = {0}};
        address_book_put(l->net->config.book, &l->name, &(struct address_list){0});
    }
}
