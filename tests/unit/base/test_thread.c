/* A call that may block ends with its result, or at its deadline without it. */
#include "fixture.h"

#include "base/thread.h"

struct job {
    int from, to; /* pipes */
    char byte;
};

static void pass_byte(void *arg)
{
    struct job *job = arg;

    if (read(job->from, &job->byte, 1) != 1 || write(job->to, &job->byte, 1) != 1) {
        job->byte = '!';
    }
}

static void a_call_has_its_result_only_if_it_ends_in_time(void **state)
{
    (void)state;
    int in[2], out[2];
    char byte;

    assert_int_equal(pipe(in), 0);
    assert_int_equal(pipe(out), 0);
    struct job job = {.from = in[0], .to = out[1]};
    assert_int_equal(write(in[1], "a", 1), 1);
    assert_true(thread_call_with_timeout(600000, "test", pass_byte, &job, sizeof job));
    assert_int_equal(job.byte, 'a');
    assert_int_equal(read(out[0], &byte, 1), 1);

    assert_false(thread_call_with_timeout(10, "test", pass_byte, &job, sizeof job));
    assert_int_equal(write(in[1], "b", 1), 1);
    assert_int_equal(read(out[0], &byte, 1), 1);
    assert_int_equal(byte, 'b');
    assert_int_equal(job.byte, 'a');
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_call_has_its_result_only_if_it_ends_in_time),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
