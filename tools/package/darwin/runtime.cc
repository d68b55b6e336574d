// All that snappy's C interface needs of C++'s library, which zig would otherwise compile whole.
#include <pthread.h>
#include <stdlib.h>

void *operator new(size_t size) {
    void *p = malloc(size ? size : 1);
    if (!p) abort(); // as std::bad_alloc would, since a caller in C cannot catch it
    return p;
}

void operator delete(void *p) noexcept { free(p); }

extern "C" void __cxa_pure_virtual() { abort(); }

// The guard of a local static (Itanium C++ ABI, "One-time Construction API"). snappy does not nest them.
static pthread_mutex_t guards = PTHREAD_MUTEX_INITIALIZER;

extern "C" int __cxa_guard_acquire(char *done) {
    pthread_mutex_lock(&guards);
    if (!*done) return 1;
    pthread_mutex_unlock(&guards);
    return 0;
}

extern "C" void __cxa_guard_release(char *done) {
    __atomic_store_n(done, 1, __ATOMIC_RELEASE);
    pthread_mutex_unlock(&guards);
}

namespace std {
inline namespace __1 {
void __libcpp_verbose_abort(const char *, ...) noexcept { abort(); }
} // namespace __1
} // namespace std
