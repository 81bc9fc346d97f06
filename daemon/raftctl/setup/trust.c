#include "raftctl/setup/trust.h"

#include "client/wait.h"

/* a member's report of its last step may take this long to arrive */
enum { NEWS_MS = 1500, POLL_MS = 20 };

typedef bool is_behind_fn(const struct roster_member *m, const struct issuers *issuers);

/* Returns true if the member has reported its trusted CAs, and none of them is among the issuers. A
 * member that has never reported them may have got them by hand. */
static bool does_not_trust_issuers(const struct roster_member *m, const struct issuers *issuers)
{
    for (uint32_t i = 0; i < issuers->count * m->trusted_ca_count; i++) {
        if (issuers->ids[i % issuers->count] == m->trusted_ca_ids[i / issuers->count]) {
            return false;
        }
    }
    return m->trusted_ca_count > 0;
}

static bool lacks_new_certificate(const struct roster_member *m, const struct issuers *issuers)
{
    return m->signer_ca_id != issuers->ids[0];
}

/* Sets `out` to another member for which `is_behind` still holds after a short wait, or to NULL if
 * there is none. */
static int find_unready_member(struct ctl *ctl, is_behind_fn *is_behind,
                               const struct issuers *issuers, struct roster *r,
                               const struct roster_member **out, struct ctl_error *e)
{
    const mono_ms deadline = mono_now_ms() + NEWS_MS;

    do {
        if (roster_read_local(ctl, r, e)) {
            return e->code;
        }
        *out = NULL;
        for (const struct roster_member *m = r->members; !*out && m < r->members + r->count; m++) {
            *out = m->id != r->self && !m->is_invited && is_behind(m, issuers) ? m : NULL;
        }
    } while (*out && wait_before_retry(deadline, POLL_MS));
    return 0;
}

int trust_check_all_trust_ca(struct ctl *ctl, const struct issuers *issuers, struct ctl_error *e)
{
    const struct roster_member *m = NULL;
    struct roster r;
    const int code = find_unready_member(ctl, does_not_trust_issuers, issuers, &r, &m, e);

    if (code || !m) {
        return code;
    }
    if (m->is_silent) {
        return ctl_fail(e, -RD_ENOT_READY,
                        "%s does not answer, and did not trust the CA of the new "
                        "certificate when it last did. Nothing was changed. Start it, and give it "
                        "the step --trust. If it is dead or has had that step, add --force to join",
                        roster_member_label(m).text);
    }
    return ctl_fail(e, -RD_ENOT_READY,
                    "%s does not trust the CA of the new certificate yet, and would refuse "
                    "this node. Nothing was changed. First give raftctl join there the output of: "
                    "raftctl invite %s --trust",
                    roster_member_label(m).text, roster_name_or_id(m).text);
}

int trust_check_all_renewed(struct ctl *ctl, const struct issuers *issuers, struct ctl_error *e)
{
    const struct roster_member *m = NULL;
    struct roster r;
    const int code = find_unready_member(ctl, lacks_new_certificate, issuers, &r, &m, e);

    if (code || !m) {
        return code;
    }
    if (m->is_silent || !m->reports_tls) {
        return ctl_fail(e, -RD_ENOT_READY,
                        "%s %s, so it may have no certificate of this CA, and this node "
                        "would refuse it. Nothing was changed. %s, or add --force to join",
                        roster_member_label(m).text,
                        m->is_silent ? "does not answer" : "has not reported its certificate",
                        m->is_silent ? "Start it and renew it"
                                     : "Wait until it connects to this node");
    }
    return ctl_fail(e, -RD_ENOT_READY,
                    "%s has no certificate of this CA yet, and this node would refuse it. "
                    "Nothing was changed. First give raftctl join there the output of: raftctl "
                    "invite %s --renew",
                    roster_member_label(m).text, roster_name_or_id(m).text);
}
