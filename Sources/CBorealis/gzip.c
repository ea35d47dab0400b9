// SPDX-License-Identifier: Apache-2.0
#include "cborealis.h"

#include <zlib.h>

enum { GZIP_WINDOW = MAX_WBITS + 16, /* + 16 selects the gzip format; see zlib.h */ MEMORY = 8 };

size_t bx_gzip(const void *data, size_t length, void *out, size_t room) {
    z_stream stream = {.next_in = (Bytef *)data, .avail_in = length, .next_out = out, .avail_out = room};
    if (deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, GZIP_WINDOW, MEMORY, Z_DEFAULT_STRATEGY) != Z_OK) return 0;
    int end = deflate(&stream, Z_FINISH);
    deflateEnd(&stream);
    return end == Z_STREAM_END ? stream.total_out : 0;
}

size_t bx_gunzip(const void *data, size_t length, void *out, size_t room) {
    z_stream stream = {.next_in = (Bytef *)data, .avail_in = length, .next_out = out, .avail_out = room};
    if (inflateInit2(&stream, GZIP_WINDOW) != Z_OK) return 0;
    int end = inflate(&stream, Z_FINISH);
    inflateEnd(&stream);
    return end == Z_STREAM_END ? stream.total_out : 0;
}
