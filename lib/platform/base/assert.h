/* CNK_ASSERT: our own invariants, always on. Never for bytes from disk or wire: those yield ECORRUPT or EPROTO. */
#ifndef CNK_BASE_ASSERT_H
#define CNK_BASE_ASSERT_H

#include <chronik/error.h>

/* Calls the replaceable handler, or without one writes a line to stderr; then aborts. */
_Noreturn void cnk_assert_fail(const char *expression, const char *file, int line, const char *function);

#define CNK_ASSERT(e) ((e) ? (void)0 : cnk_assert_fail(#e, __FILE__, __LINE__, __func__))

/* Public (chronik/node.h). NULL: back to stderr. Any thread; for the whole process. The handler runs on the failing
 * thread and may leave by longjmp, for tests; when it returns, the process aborts. */
CHRONIK_API void chronik_assert_handler_set(void (*handler)(const char *expression, const char *file, int line));

/* CNK_INVARIANTS(call) runs a function that checks a whole structure. Only test builds do so, and a simulation can switch
 * that off to show that its own model finds a planted bug. */
#ifdef CNK_TEST_HOOKS
extern int cnk_invariants_are_off;
#define CNK_INVARIANTS(call) (cnk_invariants_are_off ? (void)0 : (call))
#else
#define CNK_INVARIANTS(call) (0 ? (call) : (void)0)
#endif

#endif
