#include "platform/io/descriptors.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stddef.h>
#include <unistd.h>

#include <chronik/error.h>

#include "platform/base/mem.h"

enum { WORD_BITS = 64, WORDS = CNK_DESCRIPTORS_MAX / WORD_BITS };

/* A child that kept its copies would hold the directory's lock and the ports after its parent was killed. */
static pthread_once_t handlers_once = PTHREAD_ONCE_INIT;
static pthread_mutex_t sets_mutex = PTHREAD_MUTEX_INITIALIZER;
static cnk_descriptors *sets;

static void sets_lock(void) { pthread_mutex_lock(&sets_mutex); }
static void sets_unlock(void) { pthread_mutex_unlock(&sets_mutex); }

static void close_in_child(void) {
    for (cnk_descriptors *set = sets; set; set = set->next) cnk_descriptors_close_all(set);
    sets_unlock();
}

/* Without memory for the handlers, a child closes its copies when it frees the handle. */
static void handlers_install(void) { (void)pthread_atfork(sets_lock, sets_unlock, close_in_child); }

int cnk_descriptors_init(cnk_descriptors *all) {
    pthread_once(&handlers_once, handlers_install);
    all->words = cnk_pages_alloc(CNK_DESCRIPTORS_MAX / 8); /* touched where descriptors are */
    return all->words ? 0 : CHRONIK_ENOMEM;
}

void cnk_descriptors_close_at_fork(cnk_descriptors *all) {
    sets_lock();
    all->next = sets;
    sets = all;
    sets_unlock();
}

void cnk_descriptors_free(cnk_descriptors *all) {
    if (all->words == NULL) return;

    sets_lock();
    cnk_descriptors **link = &sets;
    while (*link && *link != all) link = &(*link)->next;
    if (*link) *link = all->next;
    sets_unlock();

    cnk_pages_free((void *)all->words, CNK_DESCRIPTORS_MAX / 8);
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
    for (int i = 0; i < WORDS; i++) {
        if (atomic_load_explicit(&all->words[i], memory_order_relaxed) == 0) continue; /* a write would copy the page */
        for (uint64_t word = atomic_exchange(&all->words[i], 0); word; word &= word - 1)
            close(i * WORD_BITS + __builtin_ctzll(word));
    }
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
