/* expected_json.h - compares the JSON of a unit test with a file. See tests/README.md. */
#ifndef RAFTD_TESTS_EXPECTED_JSON_H
#define RAFTD_TESTS_EXPECTED_JSON_H

/* Fails the test and prints a unified diff unless `json` is exactly the text that `file` records.
 * `file` is relative to tests/unit. If RAFTD_TEST_RENEW is 1, it rewrites the file instead. */
void assert_json_matches_file(const char *json, const char *file);

#endif
