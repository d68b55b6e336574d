/* chronikd with the bug of auth/bugs.h that CNK_TEST_AUTH_BUG names. Only the test variants of the library have such switches. */
#include "chronikd/main.c" /* NOLINT(bugprone-suspicious-include): the same program */

#include "mutations/switches.h"

__attribute__((constructor)) static void bug_put_back(void) {
#ifdef CNK_TEST_HOOKS
    static const char *const names[] = {"none",           "alg-trusted",  "zero-is-forever",
                                        "jwt-not-a-user", "token-breeds", "young-token"};
    const char *name = getenv("CNK_TEST_AUTH_BUG");
    for (size_t i = 0; name && i < sizeof names / sizeof *names; i++)
        if (strcmp(name, names[i]) == 0) {
            cnk_auth_bug = (enum cnk_auth_bug)i;
            return;
        }
#endif
    fputs("CNK_TEST_AUTH_BUG names no bug that this build has\n", stderr);
    exit(2);
}
