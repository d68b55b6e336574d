/* chronikd store: object stores, as an operator sees them.
 *
 *     store check [URL]     whether Chronik can use the bucket or the directory; without a URL, the one that the options name
 *     backup now             the node that runs copies its data directory, and it returns when that is there
 *     backup list [URL]      the copy of a data directory that is there
 *     backup verify [URL]    reads all of it, and says whether it is whole
 *     backup restore [URL]   makes an empty data directory from it; with --at TIME a read-only one, from an older copy
 *
 * Under the name chronik-backup, chronikd takes these verbs without the word `backup`.
 * Exit codes: 0 it can, or it is whole; 1 it cannot, or cannot be reached; 2 for wrong words. */
#include "store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <termios.h>
#include <unistd.h>

#include <chronik/store.h>

#include "date.h"
#include "http_client.h"
#include "platform/base/json_view.h"
#include "program.h"
#include "text.h"

enum { POLL_MS = 50 };

static void print_line(void *arg, const char *text) {
    (void)arg;
    text_print(stdout, "%s\n", text);
}

int store(const chronik_config *config, int count, char **words) {
    chronik_error err = CHRONIK_ERROR_INIT;
    if (count < 1 || count > 2 || strcmp(words[0], "check") != 0) {
        fputs("chronikd: store knows check [URL], where a URL is like s3://, gs:// or az://bucket/prefix, "
              "file:///directory, or a path\n",
              stderr);
        return 2;
    }
    const int rc = chronik_store_check(config, count > 1 ? words[1] : NULL, print_line, NULL, &err);
    if (rc == 0) puts("Chronik can use this store.");
    fflush(stdout);
    if (rc) text_print(stderr, "%s: %s\n", program_name, err.text);
    return rc == 0 ? 0 : rc == CHRONIK_EINVAL ? 2 : 1;
}

/* Asks the node that runs with this configuration, and waits until the copy is there. */
static int backup_now(const chronik_config *config) {
    http_response a = {0};
    if (http_request(config, "POST", "/admin/backup", &a)) return 1;
    const char *since = cnk_json_view_member(a.body, "since");
    const long long since_ms = since ? strtoll(since, NULL, 10) : 0;
    if (!since) http_print_error(&a);
    free(a.all);
    while (since_ms > 0) {
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
        if (http_request(config, "GET", "/admin/backup", &a)) return 1;
        const char *made = cnk_json_view_member(a.body, "made_ms");
        size_t len = 0;
        char *why = text_from_json(cnk_json_view_member(a.body, "failure"), &len);
        const bool done = made && strtoll(made, NULL, 10) >= since_ms, failed = !made || len > 0;
        if (!done && failed) program_fail("the data directory could not be copied", why);
        free(why);
        free(a.all);
        if (done && isatty(STDERR_FILENO)) fprintf(stderr, "%s: the backup is complete\n", program_name);
        if (done || failed) return !done;
    }
    return 1;
}

bool is_chronik_backup(const char *program) {
    const char *slash = strrchr(program, '/');
    return strcmp(slash ? slash + 1 : program, "chronik-backup") == 0;
}

static const char *at_text; /* the value of --at; NULL: it is not given */
static bool yes;

void backup_take(int *argc, char **argv) {
    if (*argc < 2 || (!is_chronik_backup(argv[0]) && strcmp(argv[1], "backup") != 0)) return;
    for (int i = 1; i < *argc;) {
        const bool joined = strncmp(argv[i], "--at=", 5) == 0, apart = strcmp(argv[i], "--at") == 0;
        const bool agrees = strcmp(argv[i], "--yes") == 0 || strcmp(argv[i], "-y") == 0;
        const int words = apart && i + 1 < *argc ? 2 : joined || apart || agrees;
        yes |= agrees;
        if (joined || apart) at_text = joined ? argv[i] + 5 : words == 2 ? argv[i + 1] : "";
        memmove(argv + i, argv + i + words, (size_t)(*argc - i - words + 1) * sizeof *argv);
        *argc -= words;
        i += words == 0;
    }
}

/* A time that `list` has printed must find that backup. So a time without a fraction includes its whole second. */
static bool time_read(const char *text, int64_t *ret_ms) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    const int64_t now_ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
    if (date_age_read(text, now_ms, ret_ms)) return true;
    if (!date_read(text, ret_ms)) return false;
    if (*ret_ms > now_ms)
        fprintf(stderr, "%s: that time is in the future, so the newest backup is used. A time without a zone is UTC\n",
                program_name);
    if (!strchr(text, '.')) *ret_ms += 999;
    return true;
}

/* The age of the newest backup does not show whether a node runs: an idle node stores no new one. So this is always said. */
static bool may_take_over(void) {
    char answer[16] = "";
    if (yes) return true;
    fprintf(stderr,
            "%s: this restore takes the store over. All nodes that still use it will stop, and records newer than the "
            "backup are not restored. To read a backup while they go on, use --at TIME\n",
            program_name);
    if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO)) {
        fprintf(stderr, "%s: there is no terminal to ask at. To take the store over, give --yes\n", program_name);
        return false;
    }

    (void)tcflush(STDIN_FILENO, TCIFLUSH); /* a yes that was typed before the warning is no answer to it */
    fputs("Take the store over? [y/N] ", stderr);
    return fgets(answer, sizeof answer, stdin) && (answer[0] == 'y' || answer[0] == 'Y');
}

int backup(const chronik_config *config, int count, char **words) {
    chronik_error err = CHRONIK_ERROR_INIT;
    const int verify = count > 0 && strcmp(words[0], "verify") == 0;
    const bool restore = count > 0 && strcmp(words[0], "restore") == 0;
    int64_t at_ms = 0;
    if (at_text && (!restore || !time_read(at_text, &at_ms))) {
        fprintf(stderr,
                "%s: --at goes with restore, and takes a time such as '2026-03-01 09:14' (UTC) or '2026-03-01 "
                "10:14:07+01', or an age such as 2h\n",
                program_name);
        return 2;
    }
    if (count == 1 && strcmp(words[0], "now") == 0) return backup_now(config);
    if (count < 1 || count > 2 || (!verify && !restore && strcmp(words[0], "list") != 0)) {
        fputs("chronikd: backup knows now, list [URL], verify [URL] and restore [URL]\n", stderr);
        return 2;
    }
    if (restore && !at_text && !may_take_over()) return program_fail("nothing was changed", NULL);
    const char *url = count > 1 ? words[1] : NULL;
    const int rc = at_text   ? chronik_store_restore_at(config, url, at_ms, print_line, NULL, &err)
                   : restore ? chronik_store_restore(config, url, print_line, NULL, &err)
                             : chronik_store_backup(config, url, verify, print_line, NULL, &err);
    fflush(stdout);
    if (rc) text_print(stderr, "%s: %s\n", program_name, err.text);
    return rc == 0 ? 0 : rc == CHRONIK_EINVAL ? 2 : 1;
}
