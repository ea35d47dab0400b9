// SPDX-License-Identifier: Apache-2.0
//
// The engine's program on huge pages.
//
// An engine constantly runs megabytes of code, more 4 KiB pages than the TLB holds, and a miss costs twice as much in a
// virtual machine. Linux has huge pages for anonymous memory but not for files, so the code is copied into anonymous
// memory that is then remapped to the original addresses. Processes forked later share it.
#include "shim.h"

#include <link.h>
#include <string.h>
#include <sys/mman.h>

#define PAGE 4096ul
#define HUGE_PAGE (2ul << 20)
#define DOWN(address, unit) ((address) & ~((unit)-1))
#define UP(address, unit) DOWN((address) + (unit)-1, unit)

struct program {
    uintptr_t from, to;           // the contiguous read-only segments around the code
    uintptr_t code_from, code_to; // 0 until found
};

// dl_iterate_phdr visits the main program first, and this callback stops it there.
static int find_program(struct dl_phdr_info *info, size_t size, void *context) {
    (void)size;
    struct program *program = context;
    for (int place = 0; place < info->dlpi_phnum; place++) {
        const ElfW(Phdr) *segment = &info->dlpi_phdr[place];
        if (segment->p_type != PT_LOAD) continue;
        uintptr_t start = info->dlpi_addr + segment->p_vaddr;
        uintptr_t from = DOWN(start, PAGE), to = UP(start + segment->p_memsz, PAGE);
        bool joins = !(segment->p_flags & PF_W) && from == program->to;
        if (!joins && program->code_to) break;
        if (!joins) program->from = from;
        program->to = segment->p_flags & PF_W ? 0 : to;
        if (segment->p_flags & PF_X) {
            program->code_from = from;
            program->code_to = to;
        }
    }
    return 1;
}

static bool are_offered(void) {
    char text[64] = "";
    int fd = bx_real.open("/sys/kernel/mm/transparent_hugepage/enabled", O_RDONLY | O_CLOEXEC, 0);
    if (fd < 0) return false;
    ssize_t length = bx_real.read(fd, text, sizeof text - 1);
    bx_real.close(fd);
    return length > 0 && !strstr(text, "[never]");
}

void bx_enlarge_program_pages(void) {
    if (!are_offered()) return;
    struct program program = {0};
    dl_iterate_phdr(find_program, &program);
    // Include adjacent read-only data, so that all of the code is on whole huge pages.
    uintptr_t from = DOWN(program.code_from, HUGE_PAGE), to = UP(program.code_to, HUGE_PAGE);
    if (from < program.from) from += HUGE_PAGE;
    if (to > program.to) to -= HUGE_PAGE;
    if (!program.code_to || from >= to) return;

    size_t length = to - from, room = length + HUGE_PAGE;
    char *space = bx_real.mmap(NULL, room, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (space == MAP_FAILED) return;
    char *copy = (char *)UP((uintptr_t)space, HUGE_PAGE);
    madvise(copy, length, MADV_HUGEPAGE);
    memcpy(copy, (void *)from, length);
    // Other threads running this code see either mapping. They may also map memory where the copy was.
    bool moved = mprotect(copy, length, PROT_READ | PROT_EXEC) == 0 &&
                 mremap(copy, length, length, MREMAP_MAYMOVE | MREMAP_FIXED, (void *)from) != MAP_FAILED;
    if (!moved) munmap(copy, length);
    munmap(space, copy - space);
    munmap(copy + length, space + room - (copy + length));
}
