#include "io/descriptors.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <unistd.h>

#include <chronik/error.h>

#include "base/mem.h"

enum { WORD_BITS = 64, WORDS = CNK_DESCRIPTORS_MAX / WORD_BITS };

int cnk_descriptors_init(cnk_descriptors *all) {
    all->words = cnk_pages_alloc(CNK_DESCRIPTORS_MAX / 8); /* touched where descriptors are */
    return all->words ? 0 : CHRONIK_ENOMEM;
}

void cnk_descriptors_free(cnk_descriptors *all) {
    if (all->words) cnk_pages_free((void *)all->words, CNK_DESCRIPTORS_MAX / 8);
    all->words = NULL;
}

int cnk_descriptors_note(cnk_descriptors *all, int fd) {
    if (all && fd >= 0 && fd < CNK_DESCRIPTORS_MAX)
        atomic_fetch_or_explicit(&all->words[fd / WORD_BITS], UINT64_C(1) << fd % WORD_BITS, memory_order_relaxed);
    return fd;
}

void cnk_descriptors_forget(cnk_descriptors *all, int fd) {
    if (all && fd >= 0 && fd < CNK_DESCRIPTORS_MAX)
        atomic_fetch_and_explicit(&all->words[fd / WORD_BITS], ~(UINT64_C(1) << fd % WORD_BITS), memory_order_relaxed);
}

void cnk_descriptors_close(cnk_descriptors *all, int fd) {
    cnk_descriptors_forget(all, fd);
    if (fd >= 0) close(fd);
}

void cnk_descriptors_close_all(cnk_descriptors *all) {
    for (int i = 0; i < WORDS; i++)
        for (uint64_t word = atomic_exchange(&all->words[i], 0); word; word &= word - 1)
            close(i * WORD_BITS + __builtin_ctzll(word));
}

void cnk_descriptors_fill_standard(void) {
    for (int standard = 0; standard <= STDERR_FILENO; standard++) {
        if (fcntl(standard, F_GETFD) >= 0) continue;
        const int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
        if (fd > STDERR_FILENO) close(fd); /* another thread was faster */
    }
}

int cnk_descriptors_raise(int fd) {
    if (fd < 0 || fd > STDERR_FILENO) return fd;
    const int raised = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1), e = errno;
    close(fd);
    cnk_descriptors_fill_standard();
    errno = e;
    return raised;
}
