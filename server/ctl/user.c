/* Users who log in with SCRAM. The password stays here: the broker gets what follows from it. */
#include "user.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <termios.h>
#include <unistd.h>

#include <librdkafka/rdkafka.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include "admin.h"
#include "client.h"
#include "daemon.h"
#include "lines.h"
#include "options.h"
#include "preview.h"
#include "print.h"
#include "response.h"

enum { ITERATIONS = 8192, SALT_BYTES = 16 };

static const char *const mechanisms[] = {"", "SCRAM-SHA-256", "SCRAM-SHA-512"}; /* by their numbers */

int ctl_user_mechanism(const char *name) {
    return strcmp(name, mechanisms[1]) == 0 ? 1 : strcmp(name, mechanisms[2]) == 0 ? 2 : 0;
}

const char *ctl_user_mechanism_name(int mechanism) {
    return mechanism == 1 || mechanism == 2 ? mechanisms[mechanism] : "unknown";
}

ctl_credential *ctl_user_credentials(int *ret_count) {
    ctl_credential *found = NULL;
    int count = 0;
    const cnk_describe_user_scram_credentials_request q = {.users.count = -1};
    const cnk_describe_user_scram_credentials_response *a = CTL_ASK(describe_user_scram_credentials, CTL_ANY_NODE, &q);
    if (a->error_code && ctl_on_failure) ctl_on_failure(a->error_code, ctl_chars(a->error_message));
    if (a->error_code) ctl_die(CTL_FAILED, "%s", ctl_error(a->error_code, a->error_message.data));
    CTL_EACH (r, a->results)
        CTL_EACH (info, r->credential_infos) {
            found = realloc(found, (size_t)(count + 1) * sizeof *found);
            if (!found) ctl_die(CTL_FAILED, "out of memory");
            found[count++] = (ctl_credential){ctl_chars(r->user), info->mechanism, info->iterations};
        }
    *ret_count = count;
    return found;
}

int ctl_user_list(const ctl *c) {
    int count;
    const ctl_credential *users = ctl_user_credentials(&count);
    (void)c;
    ctl_table *t = ctl_table_new("user|mechanism|#iterations");
    for (int i = 0; i < count; i++) {
        ctl_cell(t, "%s", users[i].user);
        ctl_cell(t, "%s", ctl_user_mechanism_name(users[i].mechanism));
        ctl_cell_number(t, true, users[i].iterations);
    }
    ctl_table_print(t, NULL);
    return CTL_OK;
}

/* ---- passwords ---------------------------------------------------------------------------------------------------- */

static char *read_password(const char *question) {
    struct termios shown, hidden;
    ctl_lines lines = {0};
    cnk_text read = {"", 0};
    const bool asks = isatty(STDIN_FILENO) && tcgetattr(STDIN_FILENO, &shown) == 0;
    if (asks) {
        hidden = shown;
        hidden.c_lflag &= ~(tcflag_t)ECHO;
        tcsetattr(STDIN_FILENO, TCSADRAIN, &hidden); /* before the question: who answers at once is not seen either */
        fputs(question, stderr);
    }
    (void)ctl_lines_next(&lines, &read);
    if (asks) {
        tcsetattr(STDIN_FILENO, TCSADRAIN, &shown);
        fputc('\n', stderr);
    }
    if (strlen(read.p) < read.len || !ctl_is_utf8(read))
        ctl_die(CTL_USAGE, "standard input:1: the password is not UTF-8; save the file as UTF-8");
    char *line = ctl_text("%.*s", (int)strcspn(read.p, "\r"), read.p);
    ctl_lines_free(&lines);
    if (!*line) ctl_die(CTL_USAGE, "the password is missing; give it as the first line of standard input");
    return line;
}

static const char *new_password(const char *user) {
    const char *password = read_password(ctl_text("New password of %s: ", user));
    if (isatty(STDIN_FILENO) && strcmp(read_password("Once more: "), password) != 0)
        ctl_die(CTL_FAILED, "the passwords differ; nothing was changed");
    return password;
}

/* ---- add, delete -------------------------------------------------------------------------------------------------- */

typedef struct new_credential {
    int mechanism;
    int32_t iterations;
    unsigned char salt[SALT_BYTES], salted[EVP_MAX_MD_SIZE];
    size_t salted_len;
} new_credential;

/* Kafka takes one change of a user in a request. */
static void alter(int32_t node, const cnk_alter_user_scram_credentials_request *q, ctl_change *change) {
    const cnk_alter_user_scram_credentials_response *a = CTL_ASK(alter_user_scram_credentials, node, q);
    CTL_EACH (r, a->results) ctl_change_end(change, r->error_code, r->error_message);
}

static bool report(ctl_change change) {
    if (change.error) ctl_note("user %s: %s", change.name, ctl_error(change.error, change.message));
    return !change.error;
}

static void try_add(int32_t node, ctl_change *const *changes, int count) {
    const new_credential *one = changes[0]->data;
    cnk_alter_user_scram_credentials_request q = {0};
    (void)count;
    CTL_PUSH(q.upsertions, .name = ctl_string(changes[0]->name), .mechanism = (int8_t)one->mechanism,
             .iterations = one->iterations, .salt = {one->salt, sizeof one->salt},
             .salted_password = {one->salted, (int32_t)one->salted_len});
    alter(node, &q, changes[0]);
}

ctl_change ctl_user_set(const ctl_credential *wanted, const char *password) {
    new_credential one = {.mechanism = wanted->mechanism, .iterations = wanted->iterations};
    if (RAND_bytes(one.salt, sizeof one.salt) != 1) ctl_die(CTL_FAILED, "OpenSSL cannot generate random numbers");
    const EVP_MD *hash = strstr(mechanisms[one.mechanism], "256") ? EVP_sha256() : EVP_sha512();
    one.salted_len = (size_t)EVP_MD_get_size(hash);
    if (!PKCS5_PBKDF2_HMAC(password, -1, one.salt, sizeof one.salt, one.iterations, hash, (int)one.salted_len,
                           one.salted))
        ctl_die(CTL_FAILED, "OpenSSL cannot hash the password");
    ctl_change change = {.name = wanted->user, .data = &one};
    ctl_ask_controller(try_add, &change, 1);
    change.data = NULL;
    return change;
}

int ctl_user_add(const ctl *c) {
    const char *only = ctl_value(c, CTL_MECHANISM);
    if (only && strcasecmp(only, mechanisms[1]) != 0 && strcasecmp(only, mechanisms[2]) != 0)
        ctl_die(CTL_USAGE, "--mechanism takes SCRAM-SHA-256 or SCRAM-SHA-512, and not '%s'", only);
    const char *password = new_password(c->words[0]);

    /* SCRAM-SHA-256 comes last: the PostgreSQL port has no other mechanism, and takes only the newest password. */
    ctl_change change = {0};
    for (int i = 2; i >= 1; i--) {
        if (only && strcasecmp(only, mechanisms[i]) != 0) continue;
        change = ctl_user_set(&(ctl_credential){c->words[0], i, ITERATIONS}, password);
        if (!report(change)) return CTL_FAILED;
    }

    if (change.message && change.message[0]) ctl_note("user %s is stored, but %s", change.name, change.message);
    return CTL_OK;
}

static void try_delete(int32_t node, ctl_change *const *changes, int count) {
    const ctl_credential *one = changes[0]->data;
    cnk_alter_user_scram_credentials_request q = {0};
    (void)count;
    CTL_PUSH(q.deletions, .name = ctl_string(one->user), .mechanism = (int8_t)one->mechanism);
    alter(node, &q, changes[0]);
}

ctl_change ctl_user_unset(const ctl_credential *one) {
    ctl_change change = {.name = one->user, .data = one};
    ctl_ask_controller(try_delete, &change, 1);
    if (change.repeated && change.error == RD_KAFKA_RESP_ERR_RESOURCE_NOT_FOUND) return (ctl_change){.name = one->user};
    return change;
}

typedef struct watched {
    const ctl *c;
    const char *user;
} watched;

/* Kafka's protocol cannot tell a user from an earlier one of the name. Chronik's HTTP port can, if it is in reach. */
static const char *look_at_user(const void *arg) {
    enum { TRY_TIMEOUT_S = 5 };
    const watched *w = arg;
    const char *body =
        ctl_node_try_get(w->c, ctl_text("/admin/users?user=%s", ctl_url_encoded(w->user)), TRY_TIMEOUT_S);
    return body ? ctl_member_text(body, "digest") : "";
}

int ctl_user_delete(const ctl *c) {
    int count, failed = 0;
    const ctl_credential *users = ctl_user_credentials(&count);
    for (int i = 0; i < c->count; i++) {
        bool there = false;
        for (int k = 0; k < count; k++) there |= strcmp(users[k].user, c->words[i]) == 0;
        if (!there) ctl_die(CTL_FAILED, "there is no user %s; 'chronik-ctl user list' names all", c->words[i]);

        watched *w = ctl_alloc(1, sizeof *w);
        *w = (watched){c, c->words[i]};
        ctl_preview_watch(c, ctl_text("user %s", w->user), look_at_user, w);
    }
    ctl_confirm(c, "Delete %s",
                c->count == 1 ? ctl_text("user %s", c->words[0]) : ctl_text("these %d users", c->count));
    for (int i = 0; i < c->count; i++) {
        const int before = failed;
        for (int k = 0; k < count && failed == before; k++)
            if (strcmp(users[k].user, c->words[i]) == 0) failed += !report(ctl_user_unset(&users[k]));

        if (failed == before)
            ctl_note("user %s is deleted with its delegation tokens, but its ACLs stay. 'chronik-ctl acl "
                     "remove %s' ends the access that these ACLs give",
                     c->words[i], c->words[i]);
    }
    return failed ? CTL_FAILED : CTL_OK;
}
