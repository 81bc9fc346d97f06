/* The findings and the onsets that a member tells. */
#include <string.h>

#include "base/check.h"
#include "core/wire/peer_internal.h"

struct problems_memory {
    Raftd__Peer__Problems m;
    struct peer_finding findings[PEER_FINDINGS_MAX];
    Raftd__Peer__Finding packed[PEER_FINDINGS_MAX], *pointers[PEER_FINDINGS_MAX];
    uint64_t keys[ONSETS_TOLD_MAX], ages[ONSETS_TOLD_MAX];
};

static void finding_encode(struct peer_finding *f, Raftd__Peer__Finding *m)
{
    raftd__peer__finding__init(m);
    m->code = field_view(problem_table[f->code].word, strlen(problem_table[f->code].word));
    m->member = f->member;
    m->by = f->by;
    m->detail = field_mended(f->detail, sizeof f->detail);
}

Raftd__Peer__Problems *peer_problems_encode(const struct peer_problems *p, size_t *room)
{
    if (!p->findings && !p->onsets) {
        return NULL;
    }
    struct problems_memory *memory = mem_alloc(sizeof *memory);
    Raftd__Peer__Problems *m = &memory->m;

    raftd__peer__problems__init(m);
    m->findings = memory->pointers;
    m->n_findings = p->findings ? p->findings->size / sizeof(struct peer_finding) : 0;
    m->keys = memory->keys;
    m->ages_ms = memory->ages;
    m->n_keys = m->n_ages_ms = p->onsets ? p->onsets->size / sizeof(struct told_onset) : 0;
    rd_assert(m->n_findings <= PEER_FINDINGS_MAX && m->n_keys <= ONSETS_TOLD_MAX);
    for (size_t i = 0; i < m->n_findings; i++) {
        memory->findings[i] = ((const struct peer_finding *)(const void *)p->findings->data)[i];
        m->findings[i] = &memory->packed[i];
        finding_encode(&memory->findings[i], m->findings[i]);
    }
    for (size_t i = 0; p->onsets && i < m->n_keys; i++) {
        const struct told_onset *onset =
            (const struct told_onset *)(const void *)p->onsets->data + i;

        m->keys[i] = onset->key;
        m->ages_ms[i] = onset->age_ms;
    }
    const size_t size = raftd__peer__problems__get_packed_size(m);
    rd_assert(size <= *room);
    *room -= size;
    return m;
}

/* A finding of a later release, whose code is not known here, is left out. */
static struct blob *findings_decode(const Raftd__Peer__Problems *m)
{
    struct peer_finding findings[PEER_FINDINGS_MAX];
    uint32_t count = 0;

    memset(findings, 0, sizeof findings); /* also the padding */
    for (size_t i = 0; i < m->n_findings && count < PEER_FINDINGS_MAX; i++) {
        const Raftd__Peer__Finding *f = m->findings[i];
        const enum problem_code code = problem_code_of(f->code.data, f->code.len);

        if (code != PROBLEM_CODE_COUNT && field_text_fits(&f->detail, PEER_DETAIL_SIZE)) {
            findings[count].code = code;
            findings[count].member = f->member;
            findings[count].by = f->by;
            field_copy_text(&f->detail, findings[count++].detail);
        }
    }
    return count ? blob_copy(findings, count * sizeof *findings) : NULL;
}

static struct blob *onsets_decode(const Raftd__Peer__Problems *m)
{
    struct told_onset onsets[ONSETS_TOLD_MAX];
    uint32_t count = 0;

    for (size_t i = 0; i < m->n_keys && i < m->n_ages_ms && count < ONSETS_TOLD_MAX; i++) {
        if (m->ages_ms[i] >> 42 == 0) { /* 139 years */
            onsets[count++] = (struct told_onset){m->keys[i], m->ages_ms[i]};
        }
    }
    return count ? blob_copy(onsets, count * sizeof *onsets) : NULL;
}

struct peer_problems peer_problems_decode(const Raftd__Peer__Problems *m)
{
    return m ? (struct peer_problems){findings_decode(m), onsets_decode(m)}
             : (struct peer_problems){0};
}
