/* page.h - the page for browsers. The build makes it from the files in page/. Threads: any. */
#ifndef RAFTD_HTTP_PAGE_H
#define RAFTD_HTTP_PAGE_H

extern const unsigned char http_page[]; /* UTF-8, with a NUL */
extern const char http_page_policy[];   /* its Content-Security-Policy */

#endif
