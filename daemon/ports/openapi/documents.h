/* documents.h - the answer to /v1/openapi.json for each port. document.c generates them during the
 * build. */
#ifndef RAFTD_PORTS_OPENAPI_DOCUMENTS_H
#define RAFTD_PORTS_OPENAPI_DOCUMENTS_H

#include "base/buf.h"

extern const struct cursor openapi_document_api, openapi_document_http;

#endif
