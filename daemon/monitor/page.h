/* page.h - the page for browsers. The build makes it from the files in page/. Threads: any. */
#ifndef RAFTD_MONITOR_PAGE_H
#define RAFTD_MONITOR_PAGE_H

extern const unsigned char monitor_page[]; /* UTF-8, with a NUL */
extern const char monitor_page_policy[];   /* its Content-Security-Policy */

#endif
