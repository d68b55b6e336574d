/* The one door to libraries that are opened on first use. */
#include "platform/io/library.h"

#include <dlfcn.h>
#include <pthread.h>
#include <string.h>

#include "platform/base/error.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* of all libraries: each is opened once */

/* False: one is missing. */
static bool find_functions(const cnk_library *library, void *handle) {
    for (size_t i = 0; i < library->function_count; i++) {
        void *function = dlsym(handle, library->functions[i].name);
        if (!function) return false;
        memcpy((char *)library->to + library->functions[i].at, &function, sizeof function);
    }
    return true;
}

static bool open_one(const cnk_library *library) {
    for (const char *const *file = library->files; *file; file++) {
        void *handle = dlopen(*file, RTLD_NOW | RTLD_LOCAL);
        if (!handle) continue;
        if (find_functions(library, handle) && (!library->begin || library->begin() == 0)) return true;
        dlclose(handle);
    }
    return false;
}

int cnk_library_load(cnk_library *library, chronik_error *err) {
    if (atomic_load_explicit(&library->loaded, memory_order_acquire)) return 0;
    pthread_mutex_lock(&mutex);
    const bool loaded = library->loaded || open_one(library);
    atomic_store_explicit(&library->loaded, loaded, memory_order_release);
    pthread_mutex_unlock(&mutex);
    return loaded ? 0 : cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s", library->missing);
}
