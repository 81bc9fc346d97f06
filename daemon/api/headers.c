#include "api/headers.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/units.h"

#define CONDITIONS                                                                                 \
    "PUT and DELETE of /v1/keys/KEY take If-Match: \"REVISION\" or If-None-Match: *, and no "      \
    "other header is a condition"
#define WHOLE "send the whole value"

static const struct {
    const char *name;     /* with a final '-': each name that begins so */
    const char *harmless; /* the one value that passes; may be NULL */
    const char *advice;
} refused[] = {
    {"If", NULL, CONDITIONS},
    {"If-", NULL, CONDITIONS},
    {"Range", NULL, WHOLE},
    {"Content-Range", NULL, WHOLE},
    {"X-Update-Range", NULL, WHOLE},
    {"Content-Encoding", "identity", "send the body without compression"},
    {"X-HTTP-Method", NULL, "use that method itself"},
    {"X-HTTP-Method-Override", NULL, "use that method itself"},
    {"X-Method-Override", NULL, "use that method itself"},
};

/* The ETag of a key is its mod_revision in quotes. 0: the text is something else. */
static uint64_t revision_of(const char *etag)
{
    size_t size = strlen(etag);
    char digits[24];
    uint64_t revision;

    if (size < 2 || size > sizeof digits || etag[0] != '"' || etag[size - 1] != '"') {
        return 0;
    }
    (void)snprintf(digits, sizeof digits, "%.*s", (int)size - 2, etag + 1);
    return units_parse_number(digits, 1, INT64_MAX, &revision) ? 0 : revision;
}

/* False: the header is no condition that raftd has. */
static bool is_condition(const struct http_field *h, uint64_t *revision)
{
    *revision = strcasecmp(h->name, "If-Match") == 0 ? revision_of(h->value) : 0;
    return *revision || (strcasecmp(h->name, "If-None-Match") == 0 && strcmp(h->value, "*") == 0);
}

/* NULL: the header does no harm. */
static const char *advice_against(const struct http_field *h)
{
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        if ((h->name[0] | ' ') != (refused[i].name[0] | ' ')) {
            continue;
        }
        size_t size = strlen(refused[i].name);
        if (strncasecmp(h->name, refused[i].name, size + (refused[i].name[size - 1] != '-')) == 0) {
            const char *harmless = refused[i].harmless;

            return harmless && (!h->value[0] || strcasecmp(h->value, harmless) == 0)
                       ? NULL
                       : refused[i].advice;
        }
    }
    return NULL;
}

/* Returns the advice if the header is refused. */
static const char *take(const struct http_field *h, struct admin_request *conditional)
{
    uint64_t revision;

    if (!conditional || !is_condition(h, &revision)) {
        return advice_against(h);
    }
    if (conditional->if_revision_set) {
        return "give only one of If-Match, If-None-Match and if_revision";
    }
    conditional->if_revision_set = true;
    conditional->if_revision = revision;
    return NULL;
}

int headers_read(struct http_request *r, struct admin_request *conditional, struct buf *why)
{
    struct http_field h = {0};

    if (http_method(r) == HTTP_GET || !http_wants_body(r)) {
        return 0;
    }
    while (http_header_next(r, &h)) {
        const char *advice = take(&h, conditional);

        if (advice) {
            buf_printf(why, "raftd cannot honour the header '%.30s: %.30s': %s", h.name, h.value,
                       advice);
            return -RD_EINVALID;
        }
    }
    return 0;
}
