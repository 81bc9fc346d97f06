#include "net/addresses.h"

#include <stdio.h>
#include <string.h>

socklen_t ip_address_size(const union ip_address *a)
{
    return a->any.sa_family == AF_INET6 ? sizeof a->in6 : sizeof a->in;
}

void ip_address_set_port(union ip_address *a, uint16_t port)
{
    if (a->any.sa_family == AF_INET6) {
        a->in6.sin6_port = htons(port);
    } else {
        a->in.sin_port = htons(port);
    }
}

bool ip_address_same(const union ip_address *a, const union ip_address *b)
{
    if (a->any.sa_family != b->any.sa_family) {
        return false;
    }
    if (a->any.sa_family == AF_INET6) {
        return IN6_ARE_ADDR_EQUAL(&a->in6.sin6_addr, &b->in6.sin6_addr) &&
               a->in6.sin6_port == b->in6.sin6_port && a->in6.sin6_scope_id == b->in6.sin6_scope_id;
    }
    return a->in.sin_addr.s_addr == b->in.sin_addr.s_addr && a->in.sin_port == b->in.sin_port;
}

bool address_list_has(const struct address_list *list, const union ip_address *a)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (ip_address_same(&list->items[i], a)) {
            return true;
        }
    }
    return false;
}

void address_list_add(struct address_list *list, const union ip_address *a)
{
    if (list->count < ADDRESS_LIST_MAX && !address_list_has(list, a)) {
        list->items[list->count++] = *a;
    }
}

int address_list_resolve(struct address_list *list, const char *host, uint16_t port, int flags)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = flags};
    struct addrinfo *found = NULL;
    char service[sizeof "65535"];

    (void)snprintf(service, sizeof service, "%u", port);
    const int code = getaddrinfo(host, service, &hints, &found);
    if (code) {
        return code;
    }
    for (const struct addrinfo *each = found; each; each = each->ai_next) {
        union ip_address a = {.in6 = {0}};

        if (each->ai_addrlen <= sizeof a) {
            memcpy(&a, each->ai_addr, each->ai_addrlen);
            address_list_add(list, &a);
        }
    }
    freeaddrinfo(found);
    return 0;
}
