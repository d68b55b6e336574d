/* A statement runs in a child. So Ctrl-C ends only that child, whose closed connection ends the statement in the node. */
#include "sql_prompt.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "program.h"
#include "text.h"

typedef enum input_state { INPUT_EMPTY, INPUT_OPEN, INPUT_ENDED } input_state;

/* Returns the end of the text, the name or the comment that begins at `p`, or `p` if none does. NULL: it is still open. */
static const char *skip_quoted(const char *p) {
    static const char *const pairs[][2] = {{"'", "'"}, {"\"", "\""}, {"`", "`"}, {"--", "\n"}, {"/*", "*/"}};
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
        if (strncmp(p, pairs[i][0], strlen(pairs[i][0])) != 0) continue;
        const char *end = strstr(p + strlen(pairs[i][0]), pairs[i][1]);
        return end ? end + strlen(pairs[i][1]) : NULL;
    }
    return p;
}

static input_state state_of(const char *text) {
    input_state state = INPUT_EMPTY;
    for (const char *p = text, *end; *p; p = end == p ? p + 1 : end) {
        if (!(end = skip_quoted(p))) return INPUT_OPEN;
        const bool is_comment = end != p && (*p == '-' || *p == '/');
        if (*p == ';' && state != INPUT_EMPTY) state = INPUT_ENDED;
        if (!is_comment && !strchr("; \t\r\n", *p)) state = INPUT_OPEN;
    }
    return state;
}

static bool asks_to_leave(const char *line) {
    const size_t len = strcspn(line, "; \t\r\n");
    const cnk_text word = {line, len};
    if (line[len + strspn(line + len, "; \t\r\n")]) return false;
    return cnk_text_is(word, "quit") || cnk_text_is(word, "exit") || cnk_text_is(word, "\\q");
}

static void run_in_child(int (*run)(const void *arg, const char *statement), const void *arg, const char *statement) {
    int status = 0;
    fflush(NULL);
    const pid_t child = fork();
    if (child == 0) {
        signal(SIGINT, SIG_DFL);
        const int code = run(arg, statement);
        fflush(NULL);
        _exit(code);
    }
    if (child < 0) program_fail("cannot run the statement", strerror(errno));
    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
    if (WIFSIGNALED(status)) fputs("\nThe statement was stopped.\n", stderr);
}

static void on_interrupt(int number) { (void)number; }

int sql_prompt(int (*run)(const void *arg, const char *statement), const void *arg) {
    const struct sigaction interrupt = {.sa_handler = on_interrupt}; /* it ends the wait for a line */
    char *line = NULL;
    size_t room = 0;
    cnk_writer typed;
    cnk_writer_growing(&typed, 0);
    sigaction(SIGINT, &interrupt, NULL);
    fputs("End a statement with a semicolon. Ctrl-C stops it, and Ctrl-D leaves.\n", stderr);
    while (!typed.error) {
        fputs(typed.len > 0 ? "...> " : "sql> ", stderr);
        if (getline(&line, &room, stdin) < 0) {
            const bool is_interrupted = !feof(stdin) && errno == EINTR;
            fputc('\n', stderr);
            if (!is_interrupted) break;
            clearerr(stdin);
            typed.len = 0;
            continue;
        }
        if (typed.len == 0 && asks_to_leave(line)) break;
        cnk_write_bytes(&typed, line, strlen(line) + 1);
        const input_state state = typed.error ? INPUT_EMPTY : state_of((const char *)typed.data);
        if (state == INPUT_ENDED) run_in_child(run, arg, (const char *)typed.data);
        typed.len = state == INPUT_OPEN ? typed.len - 1 : 0;
    }
    const int code = typed.error ? program_fail("out of memory", NULL) : 0;
    cnk_writer_free(&typed);
    free(line);
    return code;
}
