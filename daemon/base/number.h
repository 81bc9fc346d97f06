/* number.h - decimal digits without printf(), which would take a tenth of the time of a read. */
#ifndef RAFTD_BASE_NUMBER_H
#define RAFTD_BASE_NUMBER_H

#include <stddef.h>
#include <stdint.h>

enum { NUMBER_DIGITS_MAX = 20 };

size_t number_format(uint64_t number, char digits[NUMBER_DIGITS_MAX]); /* how many; no NUL */

#endif
