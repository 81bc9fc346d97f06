/* The address at which a link last reached its peer. The link dials it while the peer's name does
 * not resolve, so that a cluster survives the loss of its name servers.
 *
 * It is never dialed if the name resolves to something else. The data directory may be a copy on a
 * test host, and the remembered address would lead the copy into the original cluster. */
#include "base/err.h"
#include "base/log.h"
#include "net/internal.h"

bool recall_is_possible(const struct link *l)
{
    return l->id && l->dial.winner.any.sa_family != AF_UNSPEC;
}

const char *recall_name_trouble(const struct link *l)
{
    return l->answer.why ? l->answer.why : "no name server answers";
}

bool recall_is_renamed(const struct link *l, const struct peer_hello *hello)
{
    return l->state == LINK_HELLO && l->dial.is_recalled && l->answer.is_denied &&
           hello->address[0] && !units_same_address(hello->address, l->address);
}

static void log_use(struct link *l)
{
    uint32_t suppressed;

    if (l->dial.is_recalled &&
        log_limit_allows(&l->net->log_limit, log_limit_key(0, l->address, -RD_ENOT_FOUND),
                         mono_now_ms(), &suppressed)) {
        log_warning("net", "the name of a member does not resolve, so its last address is used",
                    LOG_U64("peer", l->id), LOG_STR("name", l->name.host),
                    LOG_STR("why", recall_name_trouble(l)), LOG_STR("used", l->conn->peer),
                    LOG_STR("do", "repair the name server, or /etc/hosts"));
    }
}

void recall_record_success(struct link *l)
{
    address_book_put(l->net->config.book, &l->name, &(struct address_list){{l->dial.winner}, 1});
    log_use(l);
}

static void forget(struct link *l)
{
    l->dial.winner = (union ip_address){.in6 = {0}};
    address_book_put(l->net->config.book, &l->name, &(struct address_list){0});
}

/* Forgets the remembered address if a successful lookup no longer has it, because otherwise the
 * next failed lookup would bring it back. */
void recall_record_addresses(struct link *l)
{
    if (address_list_has(&l->answer.list, &l->dial.winner)) {
        l->dial.is_recalled = false;
    } else if (recall_is_possible(l)) {
        forget(l);
    }
}

/* Forgets the remembered address if the name has left DNS and another node answers there, as
 * happens with containers. Further dials would keep that node from founding its own cluster. */
void recall_record_failure(struct link *l)
{
    l->dial.signs.is_unresolved = l->dial.is_recalled && !l->answer.is_denied;
    if (l->dial.has_met_stranger && l->answer.is_denied) {
        forget(l);
    }
}
