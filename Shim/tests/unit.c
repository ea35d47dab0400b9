// SPDX-License-Identifier: Apache-2.0
//
// Unit tests of the parts that need no engine: comparison, patterns, path normalisation.
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "shim.h"

struct bx_state bx;
struct bx_real_calls bx_real;
void bx_complain(const char *format, ...) { (void)format; }

static void check_diff(const char *new, const char *old, size_t length) {
    static bx_range ranges[BX_MAX_RANGES];
    static char applied[BX_WRITE_MAX];
    size_t count = bx_diff(new, old, 0, length, ranges, 0);
    memcpy(applied, old, length);
    size_t before = 0;
    for (size_t i = 0; i < count; i++) {
        size_t at = ranges[i].at, end = at + ranges[i].length;
        assert(ranges[i].length > 0 && end <= length);
        assert(i == 0 || at >= before + 8); // closer ones are merged
        assert(new[at] != old[at] && new[end - 1] != old[end - 1]); // tight at both ends
        memcpy(applied + at, new + at, ranges[i].length);
        before = end;
    }
    assert(memcmp(applied, new, length) == 0);
}

static void test_diff(void) {
    static char a[BX_WRITE_MAX], b[BX_WRITE_MAX];
    srand(7);
    for (int round = 0; round < 20000; round++) {
        size_t length = 1 + (size_t)rand() % (round % 10 ? 300 : 8192);
        for (size_t i = 0; i < length; i++) a[i] = b[i] = (char)rand();
        for (int changes = rand() % 12; changes > 0; changes--) {
            size_t at = (size_t)rand() % length, n = 1 + (size_t)rand() % 20;
            for (size_t i = at; i < at + n && i < length; i++) b[i] = (char)(rand() % 3 ? ~a[i] : a[i]);
        }
        check_diff(b, a, length);
    }
    // The maximum and minimum number of ranges, and a word-sized gap at each alignment.
    memset(a, 0, sizeof a);
    for (size_t i = 0; i < sizeof b; i++) b[i] = i % 9 == 0;
    check_diff(b, a, sizeof b);
    check_diff(a, a, sizeof a);
    memset(b, 1, sizeof b);
    check_diff(b, a, sizeof b);
    for (size_t gap = 1; gap < 20; gap++) {
        for (size_t at = 0; at < 70; at++) {
            memset(b, 0, 200);
            b[at] = b[at + gap + 1] = 1;
            check_diff(b, a, 200);
        }
    }
}

static void test_patterns(void) {
    assert(bx_pattern_matches("pgsql_tmp*", "pgsql_tmp", 9));
    assert(bx_pattern_matches("pgsql_tmp*", "pgsql_tmp123", 12));
    assert(!bx_pattern_matches("pgsql_tmp*", "xpgsql_tmp", 10));
    assert(bx_pattern_matches("*.err", "host.err", 8));
    assert(!bx_pattern_matches("*.err", "host.errx", 9));
    assert(bx_pattern_matches("a*b*c", "aXXbYYbc", 8));
    assert(!bx_pattern_matches("a*b*c", "aXXbYYbd", 8));
    assert(bx_pattern_matches("t?_init", "t3_init", 7));
    assert(bx_pattern_matches("[0-9]*_init", "77_init", 7));
    assert(!bx_pattern_matches("postmaster.pid", "postmaster.pid2", 15));
    assert(!bx_pattern_matches("postmaster.pid", "postmaster.pi", 13));
}

static void same(const char *base, const char *path, const char *expected) {
    char to[4096];
    assert(bx_normalise(base, path, to, sizeof to));
    assert(strcmp(to, expected) == 0);
}

static void test_paths(void) {
    same("/v/data", "base/5/1", "/v/data/base/5/1");
    same("/v/data", "./base//5/./1/", "/v/data/base/5/1");
    same("/v/data", "../x/../y", "/v/y");
    same("/v/data", "/etc//passwd", "/etc/passwd");
    same("/v/data", "../../../..", "/");
    same("/", "a", "/a");
    same("/", ".", "/");
    char tiny[8];
    assert(!bx_normalise("/", "/abcdefghij", tiny, sizeof tiny));

    struct bx_place place;
    strcpy(bx.root, "/v/data");
    bx.root_length = 7;
    bx.patterns[bx.pattern_count++] = "*.pid";
    bx.patterns[bx.pattern_count++] = "tmp*";
    strcpy(place.path, "/v/data/base/1");
    bx_classify(&place);
    assert(place.where == BX_VOLUME && strcmp(place.relative, "base/1") == 0);
    strcpy(place.path, "/v/data");
    bx_classify(&place);
    assert(place.where == BX_VOLUME && !*place.relative);
    strcpy(place.path, "/v/data2/x");
    bx_classify(&place);
    assert(place.where == BX_OUTSIDE);
    strcpy(place.path, "/v/data/base/tmp1/x");
    bx_classify(&place);
    assert(place.where == BX_LOCAL);
    strcpy(place.path, "/v/data/a.pid");
    bx_classify(&place);
    assert(place.where == BX_LOCAL);
}

static void test_utf8(void) {
    assert(bx_is_utf8("") && bx_is_utf8("base/5") && bx_is_utf8("\u00e9\u0800\ud7ff\ue000\U00010000\U0010ffff"));
    // Latin-1, a stray continuation, a cut sequence, overlong forms, a surrogate, and beyond Unicode.
    const char *bad[] = {"\xe9t\xe9", "\x80", "\xe2\x82", "\xc0\xaf", "\xe0\x9f\xbf", "\xf0\x8f\xbf\xbf", "\xed\xa0\x80",
                         "\xf4\x90\x80\x80", "\xf8\x90\x80\x80"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) assert(!bx_is_utf8(bad[i]));
}

static void test_masks(void) {
    assert(bx_mask_of(0, 0) == 0 && bx_mask_of(0, 1) == 1 && bx_mask_of(8191, 8193) == 3 && bx_mask_of(8192, 16384) == 2);
    assert(bx_mask_of(3 * BX_FETCH_BYTES - 1, UINT64_MAX) == 0x8000 && bx_mask_of(BX_FETCH_BYTES, 1ull << 40) == 0xffff);
}

// The engine's account can write anything into the maps, which the driver follows too.
static void test_forged_maps(void) {
    bx_section area[4] = {[1] = {.next = 3, .chunks = 4}, [3] = {.next = 0, .chunks = 1000}};
    const bx_maps maps = {area, 4};
    assert(bx_find_mask(maps, &(bx_file){.map = 1}, 3 * BX_FETCH_BYTES) == (bx_mask *)&area[2] + 3);
    assert(!bx_find_mask(maps, &(bx_file){.map = 1}, 4 * BX_FETCH_BYTES)); // its mask would lie beyond the area
    assert(!bx_find_mask(maps, &(bx_file){.map = 4}, 0));
    area[3] = (bx_section){.next = 3, .chunks = 0};
    assert(!bx_find_mask(maps, &(bx_file){.map = 3}, 0));
}

int main(void) {
    test_masks();
    test_forged_maps();
    test_diff();
    test_patterns();
    test_paths();
    test_utf8();
    return 0;
}
