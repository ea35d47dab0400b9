// SPDX-License-Identifier: Apache-2.0
//
// CRC32C as in RFC 3720, appendix B.4: reflected polynomial 0x82f63b78, initial and final complement.
#include "include/cborealis.h"

#include <string.h>

static uint32_t table_crc(uint32_t c, const uint8_t *p, size_t n) {
    static uint32_t table[256];
    static int ready;
    if (!__atomic_load_n(&ready, __ATOMIC_ACQUIRE)) {
        for (uint32_t i = 0; i < 256; i++) {
            uint32_t v = i;
            for (int k = 0; k < 8; k++) v = v & 1 ? v >> 1 ^ 0x82f63b78u : v >> 1;
            table[i] = v;
        }
        __atomic_store_n(&ready, 1, __ATOMIC_RELEASE);
    }
    while (n--) c = table[(c ^ *p++) & 255] ^ c >> 8;
    return c;
}

static inline uint64_t word(const uint8_t *p) {
    uint64_t v;
    memcpy(&v, p, 8);
    return v;
}

#if defined(__x86_64__)
#include <immintrin.h>

#define HARDWARE __attribute__((target("sse4.2,pclmul")))

// A CRC instruction takes three cycles, but one can start in every cycle. Long inputs are therefore cut into rounds of
// three lanes. Four rounds nearly fill a block.
#define LANE 680
// x^(8n - 33) modulo the polynomial, reflected, for n of one lane and of two.
#define ONE_LANE 0xe417f38au
#define TWO_LANES 0x3f70cc6fu

// The register after n more bytes of zeros. The product and its reduction supply the missing x^33.
HARDWARE static uint64_t skip(uint64_t c, uint32_t lanes) {
    const __m128i product = _mm_clmulepi64_si128(_mm_cvtsi64_si128((int64_t)c), _mm_cvtsi64_si128(lanes), 0);
    return _mm_crc32_u64(0, (uint64_t)_mm_cvtsi128_si64(product));
}

HARDWARE static uint32_t hardware_crc(uint32_t c, const uint8_t *p, size_t n) {
    uint64_t wide = c;
    for (; n >= 3 * LANE; n -= 3 * LANE, p += 3 * LANE) {
        uint64_t second = 0, third = 0;
        for (size_t at = 0; at < LANE; at += 8) {
            wide = _mm_crc32_u64(wide, word(p + at));
            second = _mm_crc32_u64(second, word(p + LANE + at));
            third = _mm_crc32_u64(third, word(p + 2 * LANE + at));
        }
        wide = skip(wide, TWO_LANES) ^ skip(second, ONE_LANE) ^ third;
    }
    for (; n >= 8; n -= 8, p += 8) wide = _mm_crc32_u64(wide, word(p));
    c = (uint32_t)wide;
    while (n--) c = _mm_crc32_u8(c, *p++);
    return c;
}
static int has_hardware(void) { return __builtin_cpu_supports("sse4.2") && __builtin_cpu_supports("pclmul"); }
#elif defined(__AARCH64EL__)
#include <sys/auxv.h>

__attribute__((target("crc"))) static uint32_t hardware_crc(uint32_t c, const uint8_t *p, size_t n) {
    for (; n >= 8; n -= 8, p += 8) c = __builtin_arm_crc32cd(c, word(p));
    while (n--) c = __builtin_arm_crc32cb(c, *p++);
    return c;
}
static int has_hardware(void) { return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }
#else
static uint32_t hardware_crc(uint32_t c, const uint8_t *p, size_t n) { return table_crc(c, p, n); }
static int has_hardware(void) { return 0; }
#endif

uint32_t bx_crc32c(uint32_t crc, const void *data, size_t length) {
    uint32_t c = ~crc;
    c = has_hardware() ? hardware_crc(c, data, length) : table_crc(c, data, length);
    return ~c;
}
