#include "base/number.h"

size_t number_format(uint64_t number, char digits[NUMBER_DIGITS_MAX])
{
    size_t count = 1;

    for (uint64_t next = 10; count < NUMBER_DIGITS_MAX && number >= next; next *= 10) {
        count++;
    }
    for (size_t i = count; i > 0; number /= 10) {
        digits[--i] = (char)('0' + number % 10);
    }
    return count;
}
