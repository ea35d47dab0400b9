// SPDX-License-Identifier: Apache-2.0
//
// Assertion macros for the test programs.
#ifndef BOREALIS_MUST_H
#define BOREALIS_MUST_H

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MUST(x)                                                                                \
    do {                                                                                       \
        if (!(x)) {                                                                            \
            fprintf(stderr, "%s:%d: %s (%s)\n", __FILE__, __LINE__, #x, strerror(errno));      \
            exit(1);                                                                           \
        }                                                                                      \
    } while (0)
#define FAILS(x, error)                  \
    do {                                 \
        errno = 0;                       \
        MUST((x) && errno == (error));   \
    } while (0)

#endif
