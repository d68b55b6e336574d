/* ucontext only enters a new stack. Later switches use the compiler's setjmp, because swapcontext makes a system call. */
#include "world/context.h"

#include <errno.h>
#include <link.h>
#include <string.h>
#include <sys/mman.h>
#include <ucontext.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#define SANITIZER(call) call
#else
#define SANITIZER(call)
#endif

/* Before a call that does not return, ASan would forget the red zones of the whole stack. */
#define JUMPS __attribute__((noinline, no_sanitize_address))

enum { GUARD_BYTES = 64 << 10, SPARE_STACKS_MAX = 256 };

static void *spare_stacks[SPARE_STACKS_MAX];
static size_t spare_count;
static context *leaving, *entering;

static struct {
    uintptr_t begin, end;
    void *thread_locals;
    size_t thread_local_bytes;
    char initial[THREAD_LOCAL_BYTES_MAX];
} image;

bool is_global(const void *address) { return (uintptr_t)address >= image.begin && (uintptr_t)address < image.end; }

static int read_image(struct dl_phdr_info *info, size_t size, void *arg) {
    (void)size, (void)arg;
    image.begin = image.end = info->dlpi_addr;
    image.thread_locals = info->dlpi_tls_data;

    for (int i = 0; i < info->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &info->dlpi_phdr[i];
        if (segment->p_type == PT_LOAD) image.end = image.begin + segment->p_vaddr + segment->p_memsz;
        if (segment->p_type == PT_TLS) image.thread_local_bytes = segment->p_memsz;
    }
    return is_global(&image);
}

void contexts_begin(void) {
    static _Thread_local volatile int touched;
    touched++; /* the loader allocates the block at its first use */

    const bool found = dl_iterate_phdr(read_image, NULL);
    CNK_ASSERT(found && image.thread_locals && image.thread_local_bytes <= THREAD_LOCAL_BYTES_MAX);
    memcpy(image.initial, image.thread_locals, image.thread_local_bytes);
}

static void *stack_take(void) {
    if (spare_count > 0) return spare_stacks[--spare_count];

    void *stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (stack == MAP_FAILED || mprotect(stack, GUARD_BYTES, PROT_NONE) != 0) halt("there is no memory for a stack");
    return stack;
}

void context_init(context *c, void (*entry)(void)) {
    char *stack = stack_take();
    *c = (context){.entry = entry, .stack = stack, .stack_bytes = STACK_BYTES, .deepest = stack + STACK_BYTES};
    memcpy(c->thread_locals, image.initial, image.thread_local_bytes);
}

void context_free(context *c) {
    char *stack = (char *)c->stack;
    SANITIZER(__asan_unpoison_memory_region(c->deepest, (size_t)(stack + STACK_BYTES - c->deepest)));

    if (spare_count < SPARE_STACKS_MAX)
        spare_stacks[spare_count++] = stack;
    else
        munmap(stack, STACK_BYTES);
}

static void enter(void) {
    void (*entry)(void) = entering->entry;
    entering->entry = NULL;
    SANITIZER(__sanitizer_finish_switch_fiber(NULL, &leaving->stack, &leaving->stack_bytes));
    entry();
}

JUMPS static void jump(void) {
    static ucontext_t first;
    leaving->deepest = __builtin_frame_address(0);
    if (!entering->entry) __builtin_longjmp(entering->registers, 1);

    getcontext(&first);
    first.uc_stack = (stack_t){.ss_sp = (void *)entering->stack, .ss_size = STACK_BYTES};
    makecontext(&first, enter, 0);
    setcontext(&first);
}

JUMPS static void save_and_jump(void) {
    if (__builtin_setjmp(leaving->registers) == 0) jump();
}

void context_switch(context *from, context *to) {
    const int error = errno;
    memcpy(from->thread_locals, image.thread_locals, image.thread_local_bytes);
    memcpy(image.thread_locals, to->thread_locals, image.thread_local_bytes);
    leaving = from;
    entering = to;

    SANITIZER(void *fake_stack = NULL);
    SANITIZER(__sanitizer_start_switch_fiber(&fake_stack, to->stack, to->stack_bytes));
    save_and_jump();
    SANITIZER(__sanitizer_finish_switch_fiber(fake_stack, &leaving->stack, &leaving->stack_bytes));
    errno = error;
}
