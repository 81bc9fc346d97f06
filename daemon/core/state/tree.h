/* tree.h - the red-black trees of libbsd, with functions that are local to a file. */
#ifndef RAFTD_CORE_STATE_TREE_H
#define RAFTD_CORE_STATE_TREE_H

#include <bsd/sys/tree.h>

/* Defines the static functions of a red-black tree. RB_GENERATE_STATIC is avoided because it uses
 * BSD's __unused, which is the name of a field in Linux headers. The warning is off because gcc 16
 * with -O3 cannot know that a black node has a sibling. */
/* clang-format off */
#define TREE_FUNCTIONS(name, type, field, compare)                                                 \
    _Pragma("GCC diagnostic push")                                                                 \
    _Pragma("GCC diagnostic ignored \"-Wnull-dereference\"")                                       \
    RB_GENERATE_INTERNAL(name, type, field, compare, [[maybe_unused]] static)               \
    _Pragma("GCC diagnostic pop")
/* clang-format on */

#define TREE_ORDER(a, b) (((a) > (b)) - ((a) < (b))) /* compares two numbers: -1, 0 or 1 */

/* Defines name_clear(), which empties a tree and calls `release` for each element. It takes leaves
 * first, because the tree need not stay balanced. */
#define TREE_CLEAR(name, type, field, release)                                                     \
    static void name##_clear(struct name *tree)                                                    \
    {                                                                                              \
        struct type *at = RB_ROOT(tree);                                                           \
        while (at) {                                                                               \
            struct type **child = RB_LEFT(at, field) ? &RB_LEFT(at, field) : &RB_RIGHT(at, field); \
            struct type *next = *child ? *child : RB_PARENT(at, field);                            \
            if (*child) {                                                                          \
                *child = NULL;                                                                     \
            } else {                                                                               \
                release(at);                                                                       \
            }                                                                                      \
            at = next;                                                                             \
        }                                                                                          \
        RB_INIT(tree);                                                                             \
    }

#endif
