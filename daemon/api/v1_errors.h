/* v1_errors.h - the statuses and codes of errors under /v1/. For this directory only. */
#ifndef RAFTD_API_V1_ERRORS_H
#define RAFTD_API_V1_ERRORS_H

int v1_error_status(int code);
const char *v1_error_name(int code); /* as a client gets it */

#endif
