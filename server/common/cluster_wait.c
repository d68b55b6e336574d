/* See cluster_wait.h. While a command waits, it prints each new state once; with --json only the last answer. */
#include "cluster_wait.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "http_client.h"
#include "platform/base/json_view.h"
#include "program.h"
#include "text.h"

enum { FAILURES_MAX = 60 /* in a row, a second apart: the node may be restarting, or without a leader */ };

typedef struct question {
    const char *method, *target;
    const char *verdict, *sentence; /* members of the answer */
    bool wait;
    char *printed; /* the last sentence; NULL: none */
} question;

/* Prints the answer, and returns its verdict. */
static bool show(question *q, const char *body) {
    const char *verdict = cnk_json_view_member(body, q->verdict);
    const bool yes = verdict && strncmp(verdict, "true", 4) == 0;
    size_t len;
    char *text = text_from_json(cnk_json_view_member(body, q->sentence), &len);
    if (http_wants_json && (yes || !q->wait)) text_print(stdout, "%s", body);
    if (!http_wants_json && text && (!q->printed || strcmp(text, q->printed) != 0)) text_print(stdout, "%s\n", text);
    fflush(stdout);
    free(q->printed);
    q->printed = text;
    return yes;
}

static int ask(const chronik_config *config, question q) {
    bool yes = false, again = true;
    for (int failures = 0; again;) {
        http_response a = {0};
        const bool answered = http_request(config, q.method, q.target, &a) == 0, ok = answered && a.status / 100 == 2;
        failures = ok ? 0 : !answered || a.status == 503 ? failures + 1 : FAILURES_MAX;
        yes = ok && show(&q, a.body);
        again = q.wait && !yes && failures < FAILURES_MAX;
        if (answered && !ok && !again) http_print_error(&a);
        if (answered) free(a.all);
        if (again) sleep(1);
    }
    free(q.printed);
    return !yes;
}

int cluster_may_stop(const chronik_config *config, bool wait) {
    return ask(config, (question){"GET", "/admin/may-stop", "may_stop", "reason", wait, NULL});
}

int cluster_shrink(const chronik_config *config, const char *size, bool wait) {
    char target[64];
    if (!size[0] || strlen(size) > 9 || size[strspn(size, "0123456789")]) {
        program_fail("give the number of nodes that stay: cluster shrink 3 --wait", NULL);
        return 2;
    }
    snprintf(target, sizeof target, "/admin/shrink?nodes=%s", size);
    return ask(config, (question){"POST", target, "done", "status", wait, NULL});
}
