/* A page that the kernel clears in a forked child holds the process's number. The numbers come from a counter that the child keeps, so
 * that it takes a later one than each of its ancestors. */
#include "platform/base/process.h"

#include <stdatomic.h>
#include <stddef.h>
#include <sys/mman.h>
#include <unistd.h>

#include "platform/base/port.h"

#if defined(CNK_LINUX) && !defined(MADV_WIPEONFORK)
#define MADV_WIPEONFORK 18 /* older C libraries do not name it */
#endif

enum { PAGE_BYTES = 4096 };

typedef _Atomic uint32_t number;

static number last;
static number no_page; /* stands for the page on systems that clear none */
static _Atomic(number *) page;

static number *page_make(void) {
    number *made = &no_page, *there = NULL;
#ifdef CNK_LINUX
    void *p = mmap(NULL, PAGE_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (p != MAP_FAILED && madvise(p, PAGE_BYTES, MADV_WIPEONFORK) == 0)
        made = p;
    else if (p != MAP_FAILED)
        munmap(p, PAGE_BYTES);
#endif
    if (atomic_compare_exchange_strong(&page, &there, made)) return made;
    if (made != &no_page) munmap(made, PAGE_BYTES);
    return there;
}

/* It stays out of line, since readers ask for the number at each record. */
static __attribute__((noinline)) uint32_t find_number(void) {
    number *p = atomic_load_explicit(&page, memory_order_acquire);
    if (!p) p = page_make();
    if (p == &no_page) return (uint32_t)getpid();
    uint32_t n = atomic_load_explicit(p, memory_order_relaxed);
    if (n) return n;
    const uint32_t mine = atomic_fetch_add(&last, 1) + 1;
    return atomic_compare_exchange_strong(p, &n, mine) ? mine : n;
}

uint32_t cnk_process(void) {
    number *p = atomic_load_explicit(&page, memory_order_acquire);
    const uint32_t n = p ? atomic_load_explicit(p, memory_order_relaxed) : 0; /* no_page stays 0 */
    return n ? n : find_number();
}
