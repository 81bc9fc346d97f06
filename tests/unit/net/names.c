/* Replaces the lookups of names, through the linker's --wrap. They run on other threads. */
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "fixture.h"

enum { NAMES_MAX = 4 };

static struct name {
    const char *host; /* NULL: unused */
    const char *addresses;
    int code;
    bool hangs;
    uint32_t lookups;
} names[NAMES_MAX];
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;

int __real_address_list_resolve(struct address_list *list, const char *host, uint16_t port,
                                int flags);
int __wrap_address_list_resolve(struct address_list *list, const char *host, uint16_t port,
                                int flags);

/* Takes the mutex, and returns the row of the host or an unused row. */
static struct name *lock_name(const char *host)
{
    struct name *name = names;

    rd_assert(pthread_mutex_lock(&mutex) == 0);
    while (name->host && strcasecmp(name->host, host) != 0) {
        name++;
        rd_assert(name < names + NAMES_MAX);
    }
    return name;
}

static void unlock(void)
{
    rd_assert(pthread_mutex_unlock(&mutex) == 0);
}

static void change(const char *host, const char *addresses, int code, bool hangs)
{
    struct name *name = lock_name(host);

    *name = (struct name){host, addresses, code, hangs, name->lookups};
    rd_assert(pthread_cond_broadcast(&changed) == 0);
    unlock();
}

void names_set(const char *host, const char *addresses)
{
    change(host, addresses, 0, false);
}

void names_fail(const char *host, int code)
{
    change(host, "", code, false);
}

void names_hang(const char *host)
{
    change(host, "", 0, true);
}

uint32_t names_lookups(const char *host)
{
    const uint32_t lookups = lock_name(host)->lookups;

    unlock();
    return lookups;
}

void names_release(void)
{
    for (struct name *name = names; name < names + NAMES_MAX && name->host; name++) {
        names_fail(name->host, EAI_AGAIN);
    }
}

void names_reset_counts(void)
{
    for (struct name *name = names; name < names + NAMES_MAX; name++) {
        name->lookups = 0;
    }
}

int __wrap_address_list_resolve(struct address_list *list, const char *host, uint16_t port,
                                int flags)
{
    struct name *name = lock_name(host);
    char text[128];

    if (!name->host || flags & AI_NUMERICHOST) {
        unlock();
        return __real_address_list_resolve(list, host, port, flags);
    }
    name->lookups++;
    while (name->hangs) {
        rd_assert(pthread_cond_wait(&changed, &mutex) == 0);
    }
    const int code = name->code;
    (void)snprintf(text, sizeof text, "%s", name->addresses);
    unlock();
    for (char *rest = text; !code && rest;) {
        rd_assert(__real_address_list_resolve(list, strsep(&rest, " "), port, AI_NUMERICHOST) == 0);
    }
    return code;
}
