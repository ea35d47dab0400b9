// SPDX-License-Identifier: Apache-2.0
//
// A commit runs briefly through about 150 pages of code in each process, and none of them is in the TLB any more.
#define _GNU_SOURCE
#include "include/cborealis.h"

#include <errno.h>
#include <link.h>
#include <string.h>
#include <sys/mman.h>

#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE 25
#endif

#define HUGE_PAGE (2ul << 20)
// A page may be busy, for example because another process of the region is collapsing it too.
#define ATTEMPTS 3

struct code {
    const char *name; // a part of a library's name, or empty for the program, which is listed first
    uintptr_t from, to;
};

// Only takes note: the loader's lock is held meanwhile.
static int find_code(struct dl_phdr_info *info, size_t size, void *context) {
    (void)size;
    struct code *code = context;
    if (!strstr(info->dlpi_name, code->name)) return 0;
    for (int place = 0; place < info->dlpi_phnum; place++) {
        const ElfW(Phdr) *segment = &info->dlpi_phdr[place];
        if (segment->p_type != PT_LOAD || !(segment->p_flags & PF_X)) continue;
        const uintptr_t start = info->dlpi_addr + segment->p_vaddr;
        code->from = (start + HUGE_PAGE - 1) & -HUGE_PAGE;
        code->to = (start + segment->p_memsz) & -HUGE_PAGE;
    }
    return 1;
}

static void collapse(const char *name) {
    struct code code = {name, 0, 0};
    dl_iterate_phdr(find_code, &code);
    for (int attempt = 0; attempt < ATTEMPTS && code.from < code.to; attempt++)
        if (madvise((void *)code.from, code.to - code.from, MADV_COLLAPSE) == 0 || errno != EAGAIN) return;
}

void bx_map_code_on_huge_pages(void) {
    collapse("");
    collapse("/libswiftCore.so");
}
