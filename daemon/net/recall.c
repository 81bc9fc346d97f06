/* The address at which a link last reached its peer. The link dials it while the peer's name does
 * not resolve, so that a cluster survives the loss of its name servers.
 *
 * It is never dialed if the name resolves to something else. The data directory may be a copy on a
 * test host, and the remembered address would lead the copy into the original cluster. */
#include "base/err.h"
#include "base/log.h"
#include "net/internal.h"

bool recall_has_last_address(const struct link *l)
{
    return l->id && l->dial.last_good_ip.any.sa_family != AF_UNSPEC;
}

const char *recall_dns_error_text(const struct link *l)
{
    return l->dns_answer.why ? l->dns_answer.why : "no name server answers";
}

bool recall_is_peer_renamed(const struct link *l, const struct peer_hello *hello)
{
    return l->state == LINK_HELLO && l->dial.uses_cached_address && l->dns_answer.is_no_such_host &&
           hello->address[0] && !units_same_address(hello->address, l->address);
}

static void warn_of_cached_address(struct link *l)
{
    uint32_t suppressed;

    if (l->dial.uses_cached_address &&
        log_limit_allows(&l->net->log_limit, log_limit_key(0, l->address, -RD_ENOT_FOUND),
                         mono_now_ms(), &suppressed)) {
        log_warning("net", "the name of a member does not resolve, so its last address is used",
                    LOG_U64("peer", l->id), LOG_STR("name", l->name.host),
                    LOG_STR("why", recall_dns_error_text(l)),
                    LOG_STR("used", l->conn->peer_address),
                    LOG_STR("do", "repair the name server, or /etc/hosts"));
    }
}

void recall_save_good_address(struct link *l)
{
    address_book_put(l->net->config.address_book, &l->name,
                     &(struct address_list){{l->dial.last_good_ip}, 1});
    warn_of_cached_address(l);
}

static void forget_last_address(struct link *l)
{
    l->dial.last_good_ip = (union ip_address){.in6 = {0}};
    address_book_put(l->net->config.address_book, &l->name, &(struct address_list){0});
}

/* Forgets the remembered address if a successful lookup no longer has it, because otherwise the
 * next failed lookup would bring it back. */
void recall_update_after_lookup(struct link *l)
{
    if (address_list_has(&l->dns_answer.list, &l->dial.last_good_ip)) {
        l->dial.uses_cached_address = false;
    } else if (recall_has_last_address(l)) {
        forget_last_address(l);
    }
}

/* Forgets the remembered address if the name has left DNS and another node answers there, as
 * happens with containers. Further dials would keep that node from founding its own cluster. */
void recall_handle_failed_dial(struct link *l)
{
    l->dial.failure_signs.is_unresolved =
        l->dial.uses_cached_address && !l->dns_answer.is_no_such_host;
    if (l->dial.reached_other_node && l->dns_answer.is_no_such_host) {
        forget_last_address(l);
    }
}
