#include "raftctl/cluster/member_resolve.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/minmax.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/cluster_view.h"
#include "raftctl/cluster/endpoint.h"

struct member_search {
    struct ctl *ctl;
    const struct command *command;
    const struct admin_request *req;
    struct cluster_view cluster_view;
    const struct member_view *matches[CLUSTER_VIEW_MEMBERS_MAX];
    uint32_t match_count;
    const struct member_view
        *unverifiable_member; /* a member that may match, but cannot be checked */
};

/* ---- Comparing ---- */

typedef enum endpoint_match matcher(const char *word, const struct member_view *m);

static enum endpoint_match match_by_name(const char *word, const struct member_view *m)
{
    if (!m->name) {
        return endpoint_is_numeric(word) ? ENDPOINT_OTHER : ENDPOINT_UNKNOWN;
    }
    return strcmp(m->name, word) == 0 ? ENDPOINT_SAME : ENDPOINT_OTHER;
}

static enum endpoint_match match_by_address(const char *word, const struct member_view *m)
{
    return m->address && units_names_address_or_host(word, m->address) ? ENDPOINT_SAME
                                                                       : ENDPOINT_OTHER;
}

/* Compares `word` with the member's address by resolving both in DNS. A word without '.' or ':' is
 * not resolved: it is the name of a member, which may have been removed, and its DNS name may now
 * belong to the replacement. */
static enum endpoint_match match_by_dns(const char *word, const struct member_view *m)
{
    return m->address && strpbrk(word, ".:") ? endpoint_resolves_to(word, m->address)
                                             : ENDPOINT_OTHER;
}

/* Returns true if the two host names are equal, or differ only in that one has a domain. Case is
 * ignored. */
static bool is_same_host(const char *a, const char *b)
{
    const size_t size = min_u64(strlen(a), strlen(b));
    const char *rest = a[size] ? a + size : b + size;

    return size && strncasecmp(a, b, size) == 0 &&
           (!*rest || (*rest == '.' && !isdigit((unsigned char)rest[1])));
}

/* Returns true if `word` could be a mistyped reference to this member: with blanks, with an id
 * before it, or with another form of the host. A different port means a different member. */
static bool is_misspelling_of_member(const char *word, const struct member_view *m)
{
    static const char mapped[] = "::ffff:";
    char text[UNITS_ADDRESS_SIZE];
    struct host_port given, own = {0};

    (void)snprintf(text, sizeof text, "%s", strchr(word, '@') ? strchr(word, '@') + 1 : word);
    char *start = text + strspn(text, " \t");
    start[strcspn(start, " \t\r\n")] = 0;
    (void)units_parse_host_port(m->address ? m->address : "", &own);
    if (m->name && strcasecmp(start, m->name) == 0) {
        return true;
    }
    if (endpoint_parse(start, own.port, &given) || given.port != own.port) {
        return false;
    }
    const char *host =
        given.host + (strncmp(given.host, mapped, strlen(mapped)) ? 0 : strlen(mapped));
    return is_same_host(host, own.host) || is_same_host(host, m->name ? m->name : "");
}

/* Adds the members that `matches` accepts to `s->matches`, unless an earlier comparison has already
 * found some. */
static void collect_matches(struct member_search *s, matcher *matches)
{
    const uint32_t count = s->match_count ? 0 : s->cluster_view.member_count;

    for (const struct member_view *m = s->cluster_view.members; m < s->cluster_view.members + count;
         m++) {
        const enum endpoint_match match = matches(s->req->text_argument, m);

        if (match == ENDPOINT_SAME) {
            s->matches[s->match_count++] = m;
        } else if (match == ENDPOINT_UNKNOWN) {
            s->unverifiable_member = m;
        }
    }
}

/* If several members match, drops the one that has the request's new `address`. The new host of a
 * replacement often has the name of the old one. */
static void drop_new_member_match(struct member_search *s, const char *address)
{
    for (uint32_t i = 0; i < s->match_count && s->match_count > 1; i++) {
        if (match_by_address(address, s->matches[i]) == ENDPOINT_SAME) {
            s->matches[i] = s->matches[--s->match_count];
        }
    }
}

/* ---- Asking ---- */

static json_t *send_request(const struct member_search *s, struct admin_request req,
                            struct ctl_error *e)
{
    req.timeout_ms = s->req->timeout_ms;
    return command_request_json(s->ctl, s->command, &req, e);
}

/* Fetches the member list with `req`, and collects the members that match by name or address.
 * Callers try `members` before `status_json`, because `status_json` includes the leader's claim,
 * which would delay a handover. */
static int fetch_and_match(struct member_search *s, struct admin_request req, struct ctl_error *e)
{
    cluster_view_set_status(&s->cluster_view, send_request(s, req, e));
    s->unverifiable_member = NULL;
    collect_matches(s, match_by_name);
    collect_matches(s, match_by_address);
    return s->cluster_view.status_json ? 0 : e->code;
}

static bool argument_names_this_node(const struct member_search *s)
{
    const json_t *node = json_object_get(s->cluster_view.status_json, "node");

    return answer_text_equals(node, "name", s->req->text_argument) ||
           units_names_address_or_host(s->req->text_argument, answer_text_or_dash(node, "address"));
}

/* Repeats the search after a linearizable read, because this node may not know of a new member yet,
 * and also compares through DNS. A removed node can only confirm that it is itself no longer a
 * member. */
static int match_after_fresh_read(struct member_search *s, struct ctl_error *e)
{
    struct ctl_error unread = {0};

    json_decref(send_request(
        s, (struct admin_request){.command = "list", .limit = 1, .keys_only = true}, &unread));
    if (fetch_and_match(s, (struct admin_request){.command = "status"}, e)) {
        return e->code;
    }
    if (s->cluster_view.is_removed && argument_names_this_node(s)) {
        s->unverifiable_member = NULL;
        return 0;
    }
    collect_matches(s, match_by_dns);
    if (s->match_count || !unread.code) {
        return 0;
    }
    *e = unread;
    return ctl_fail(e, e->code, "cannot tell whether '%s' is a member: %s", s->req->text_argument,
                    e->message);
}

static int fail_unresolved(const struct member_search *s, struct ctl_error *e)
{
    const char *word = s->req->text_argument;

    if (s->match_count) {
        return ctl_fail(e, -RD_EINVALID,
                        "'%s' fits %" PRIu32 " members, %snodes %" PRIu32 " and %" PRIu32
                        ": give an id instead",
                        word, s->match_count, s->match_count > 2 ? "among them " : "",
                        s->matches[0]->id, s->matches[1]->id);
    }
    if (s->unverifiable_member) {
        return ctl_fail(
            e, -RD_EINVALID,
            "cannot tell whether '%s' is %s at %s, because %s. Give an id instead: see "
            "raftctl members",
            word, human_name_with_id(s->unverifiable_member->id, s->unverifiable_member->name).text,
            s->unverifiable_member->address ? s->unverifiable_member->address : "-",
            s->unverifiable_member->name ? "a host name cannot be resolved"
                                         : "the name of that node is not known here");
    }
    for (const struct member_view *m = s->cluster_view.members;
         !s->cluster_view.is_removed && m < s->cluster_view.members + s->cluster_view.member_count;
         m++) {
        if (is_misspelling_of_member(word, m)) {
            return ctl_fail(e, -RD_EINVALID,
                            "no member is written '%s'. If you mean %s at %s, give its id", word,
                            human_name_with_id(m->id, m->name).text, m->address ? m->address : "-");
        }
    }
    return ctl_fail(e, -RD_ENOT_FOUND,
                    "no member has the name '%s', or that address: see raftctl members", word);
}

int member_resolve_id(struct ctl *ctl, const struct command *command, struct admin_request *req,
                      uint32_t *id, struct ctl_error *e)
{
    struct member_search s = {.ctl = ctl, .command = command, .req = req};

    if (*id || !req->text_argument[0]) {
        return 0;
    }
    int code = fetch_and_match(&s, (struct admin_request){.command = "members"}, e);
    code = code || s.match_count ? code : match_after_fresh_read(&s, e);
    if (id == &req->replaced_member_id) {
        drop_new_member_match(&s, req->address);
    }
    if (code == 0 && s.match_count == 1) {
        *id = s.matches[0]->id;
        req->text_argument[0] = 0;
    } else if (code == 0) {
        code = fail_unresolved(&s, e);
    }
    cluster_view_set_status(&s.cluster_view, NULL);
    return code;
}
