/* Samples of the requests and replies of the admin socket. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "../../../lib/chance.h"
#include "samples.h"

void sample_request(struct prng *p, struct admin_request *out)
{
    memset(out, 0, sizeof *out);
    out->id = prng_next(p);
    sample_text(p, out->command, sizeof out->command);
    out->timeout_ms = (uint32_t)prng_next(p);
    out->key = prng_chance(p, 700000) ? sample_blob(p, 0, STATE_KEY_MAX + 1) : NULL;
    out->value = prng_chance(p, 700000) ? sample_blob(p, 0, 3000) : NULL;
    out->has_if_revision = prng_chance(p, 500000);
    out->if_revision = out->has_if_revision ? prng_next(p) >> prng_range(p, 0, 64) : 0;
    out->has_fence = prng_chance(p, 500000);
    out->fence = out->has_fence ? prng_next(p) >> prng_range(p, 0, 64) : 0;
    out->allow_stale_read = prng_chance(p, 500000);
    out->limit = sample_number(p);
    out->member_id = (uint32_t)prng_next(p);
    sample_text(p, out->address, sizeof out->address);
    out->learner = prng_chance(p, 500000);
    out->no_wait = prng_chance(p, 500000);
    out->force = prng_chance(p, 500000);
    sample_text(p, out->text_argument, sizeof out->text_argument);
    out->replaced_member_id = (uint32_t)prng_next(p);
    out->start_key = prng_chance(p, 500000) ? sample_blob(p, 1, STATE_KEY_MAX + 1) : NULL;
    out->cgroup_linger_ms = prng_chance(p, 500000) ? 2250 : 0;
    out->cgroup = prng_chance(p, 500000) ? sample_blob(p, 1, ADMIN_CGROUP_MAX + 1) : NULL;
    out->fence_lock_name =
        prng_chance(p, 500000) ? sample_blob(p, 1, STATE_SHORT_KEY_MAX + 1) : NULL;
    out->lease = sample_number(p);
    out->ttl_ms = sample_number(p);
    out->keys_only = prng_chance(p, 500000);
    out->is_prefix_watch = prng_chance(p, 500000);
    out->wants_watch_progress = prng_chance(p, 500000);
    out->has_start_after = prng_chance(p, 500000);
    out->start_after = out->has_start_after ? sample_number(p) : 0;
    out->unit_names = prng_chance(p, 500000) ? sample_blob(p, 1, 3000) : NULL;
}

void sample_reply(struct prng *p, struct admin_reply *out)
{
    char message[ADMIN_MESSAGE_MAX + 1];

    *out = (struct admin_reply){
        .id = prng_next(p),
        .code = sample_code(p),
        .has_more_replies = prng_chance(p, 500000),
        .leader_id = (uint32_t)prng_next(p),
        .json = prng_chance(p, 500000) ? sample_blob(p, 1, 3000) : NULL,
    };
    sample_text(p, message, sizeof message);
    if (message[0] && prng_chance(p, 500000)) {
        out->message = blob_copy(message, strlen(message));
    }
}

void assert_request_equal(const struct admin_request *a, const struct admin_request *b)
{
    assert_int_equal(a->id, b->id);
    assert_string_equal(a->command, b->command);
    assert_int_equal(a->timeout_ms, b->timeout_ms);
    assert_blob_equal(a->key, b->key);
    assert_blob_equal(a->value, b->value);
    assert_int_equal(a->has_if_revision, b->has_if_revision);
    assert_int_equal(a->if_revision, b->if_revision);
    assert_int_equal(a->has_fence, b->has_fence);
    assert_int_equal(a->fence, b->fence);
    assert_int_equal(a->allow_stale_read, b->allow_stale_read);
    assert_int_equal(a->limit, b->limit);
    assert_int_equal(a->member_id, b->member_id);
    assert_string_equal(a->address, b->address);
    assert_int_equal(a->learner, b->learner);
    assert_int_equal(a->no_wait, b->no_wait);
    assert_int_equal(a->force, b->force);
    assert_string_equal(a->text_argument, b->text_argument);
    assert_int_equal(a->replaced_member_id, b->replaced_member_id);
    assert_blob_equal(a->start_key, b->start_key);
    assert_blob_equal(a->fence_lock_name, b->fence_lock_name);
    assert_blob_equal(a->unit_names, b->unit_names);
    assert_blob_equal(a->cgroup, b->cgroup);
    assert_int_equal(a->cgroup_linger_ms, b->cgroup_linger_ms);
    assert_int_equal(a->lease, b->lease);
    assert_int_equal(a->ttl_ms, b->ttl_ms);
    assert_int_equal(a->keys_only, b->keys_only);
    assert_int_equal(a->is_prefix_watch, b->is_prefix_watch);
    assert_int_equal(a->wants_watch_progress, b->wants_watch_progress);
    assert_int_equal(a->has_start_after, b->has_start_after);
    assert_int_equal(a->start_after, b->start_after);
}

void assert_reply_equal(const struct admin_reply *a, const struct admin_reply *b)
{
    assert_int_equal(a->id, b->id);
    assert_int_equal(a->code, b->code);
    assert_int_equal(a->has_more_replies, b->has_more_replies);
    assert_int_equal(a->leader_id, b->leader_id);
    assert_blob_equal(a->message, b->message);
    assert_blob_equal(a->json, b->json);
}
