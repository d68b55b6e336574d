/* chronikd compact: asks the node that runs with this configuration, over HTTP on this machine.
 *
 *     compact [status]            how much of which partition is not compacted yet
 *     compact now                 compacts all that there is, on every node, and returns when that is done
 *     compact config [NAME=VALUE…]   the options of compaction, or changes them while the node runs; an empty value takes one back
 *     compact schedule [FROM-TO|always]   the hours of the day, UTC, in which compaction may begin
 *
 * Exit codes: 0; 1 where the node cannot be asked, or refuses; 2 for wrong words. */
#include "compact.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "http_client.h"
#include "program.h"
#include "text.h"

enum { TARGET_BYTES = 2048, POLL_MS = 200 };

static int now(const chronik_config *config) {
    if (http_show(config, "POST", "/admin/compaction?nodes=all", true)) return 1;
    for (;;) {
        http_response a = {0};
        if (http_request(config, "GET", "/admin/compaction?nodes=all", &a)) return 1;
        const bool over = a.status != 200 || strncmp(a.body, "running", 7) != 0;
        if (a.status != 200)
            http_print_error(&a);
        else if (over)
            text_print(stdout, "%s", a.body);
        const int code = a.status != 200;
        free(a.all);
        if (over) return code;
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
    }
}

/* Appends text, percent-encoded; false: there is no room. */
static bool encode(char *to, size_t size, const char *text) {
    size_t len = strlen(to);
    for (; *text; text++) {
        const unsigned char c = (unsigned char)*text;
        if (len + 4 > size) return false;
        len += (size_t)snprintf(to + len, size - len, isalnum(c) || strchr("._-=", c) ? "%c" : "%%%02X", c);
    }
    return true;
}

static int set(const chronik_config *config, int count, char **pairs) {
    char target[TARGET_BYTES] = "/admin/options?";
    for (int i = 0; i < count; i++) {
        if (i > 0) strcat(target, "&");
        if (!strchr(pairs[i], '=')) {
            fprintf(stderr, "chronikd: '%s' is not NAME=VALUE\n", pairs[i]);
            return 2;
        }
        if (!encode(target, sizeof target - 1, pairs[i]))
            return program_fail("the request is too long; set fewer options at once", NULL);
    }
    return http_show(config, "POST", target, true);
}

int compact(const chronik_config *config, int count, char **words) {
    const char *what = count > 0 ? words[0] : "status";
    if (strcmp(what, "status") == 0 && count <= 1) return http_show(config, "GET", "/admin/compaction", false);
    if (strcmp(what, "now") == 0 && count == 1) return now(config);
    if (strcmp(what, "config") == 0)
        return count > 1 ? set(config, count - 1, words + 1)
                         : http_show(config, "GET", "/admin/options?prefix=log.cleaner.", false);
    if (strcmp(what, "schedule") == 0 && count <= 2) {
        char pair[64];
        if (count == 1) return http_show(config, "GET", "/admin/options?prefix=log.cleaner.hours", false);
        snprintf(pair, sizeof pair, "log.cleaner.hours=%.16s", strcmp(words[1], "always") == 0 ? "" : words[1]);
        return set(config, 1, (char *[]){pair});
    }
    fputs("chronikd: compact knows status, now, config [NAME=VALUE…] and schedule [FROM-TO|always]\n", stderr);
    return 2;
}
