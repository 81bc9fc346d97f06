/* documents.h - the answer to /v1/openapi.json of each port. The build makes them (document.c). */
#ifndef RAFTD_PORTS_OPENAPI_DOCUMENTS_H
#define RAFTD_PORTS_OPENAPI_DOCUMENTS_H

#include "base/buf.h"

extern const struct cursor openapi_document_api, openapi_document_http;

#endif
