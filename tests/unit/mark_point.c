/* libcheck writes the place of each assertion that holds into a file, so that it can say where a forked test died. With CK_FORK=no
 * nobody reads that, and a loop of assertions spends most of its time in write(2). The Makefile wraps the call. */
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

/* NOLINTBEGIN: the linker chooses these names */
void __real__mark_point(const char *file, int line);
void __wrap__mark_point(const char *file, int line);

static bool forks;

__attribute__((constructor)) static void read_environment(void) {
    const char *given = getenv("CK_FORK");
    forks = given == NULL || strcmp(given, "no") != 0;
}

void __wrap__mark_point(const char *file, int line) {
    if (forks) __real__mark_point(file, line);
}
/* NOLINTEND */
