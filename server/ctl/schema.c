/* See schema.h. With --json, every command but `list` prints the registry's answer. */
#include "schema.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "common/http_client.h"
#include "common/input.h"
#include "common/text.h"
#include "options.h"
#include "platform/base/json_view.h"
#include "platform/base/json_writer.h"
#include "preview.h"
#include "print.h"

enum { REQUEST_BYTES_MAX = 1 << 20, PAGE_SUBJECTS = 1000 };
/* The registry's error codes. */
enum {
    NO_SUBJECT = 40401,
    SUBJECT_DELETED = 40404,
    VERSION_DELETED = 40406,
    NO_LEVEL = 40408,
    NO_MODE = 40409,
    TOO_LARGE = 42209
};

static const chronik_config *node;

/* ---- requests ----------------------------------------------------------------------------------------------------- */

static const char *text_of(const char *value, const char *fallback) {
    size_t len;
    char *text = text_from_json(value, &len);
    const char *kept = text ? ctl_text("%s", text) : fallback;
    free(text);
    return kept;
}

static long number_of(const char *object, const char *name) {
    const char *value = cnk_json_view_member(object, name);
    return value ? strtol(value, NULL, 10) : 0;
}

static void put_line(FILE *to, const char *text) {
    const size_t len = strlen(text);
    text_put_shown(to, text, len, true);
    if (len == 0 || text[len - 1] != '\n') fputc('\n', to);
}

/* The answer's body. NULL: the registry has refused with the code `expected`. Any other refusal ends the program. */
static const char *try_ask(const char *method, const char *path, const char *json, long expected) {
    http_response a = {0};
    if (http_send_json(node, method, ctl_text("/registry%s", path), json, &a)) exit(CTL_FAILED);
    const char *body = ctl_text("%s", a.body);
    const long code = number_of(body, "error_code");
    free(a.all);
    if (a.status == 200) return body;
    if (code != 0 && code == expected) return NULL;
    if (code == 0 && a.status < 500) ctl_die(CTL_FAILED, "the broker has no schema registry");
    fputs("chronik-ctl: ", stderr);
    put_line(stderr, text_of(cnk_json_view_member(body, code ? "message" : "error"), body));
    exit(CTL_FAILED);
}

static const char *ask(const char *method, const char *path, const char *json) {
    const char *body = try_ask(method, path, json, 0);
    if (ctl_json && body) text_print(stdout, "%s\n", body);
    return body;
}

static const char *path_of(const char *collection, const char *subject) {
    if (!subject[0]) ctl_die(CTL_USAGE, "the subject is empty");
    return ctl_text("/%s/%s", collection, ctl_url_encoded(subject));
}

static const char *capitals(const char *text) {
    char *copy = ctl_text("%s", text);
    for (char *p = copy; *p; p++) *p = (char)toupper((unsigned char)*p);
    return copy;
}

/* ---- a schema in a file ------------------------------------------------------------------------------------------- */

static const char *type_of(const ctl *c) {
    const char *given = ctl_value(c, CTL_SCHEMA_TYPE), *ending = strrchr(c->words[1], '.');
    if (given) return given;
    if (ending && strcasecmp(ending, ".avsc") == 0) return "avro";
    if (ending && strcasecmp(ending, ".proto") == 0) return "protobuf";
    ctl_die(CTL_USAGE, "name the schema's format: --type avro, --type protobuf or --type json");
}

static void put_references(const ctl *c, cnk_writer *w) {
    int it = 0;
    cnk_json_array(w, "references");
    for (const char *name; (name = ctl_next(c, CTL_REFERENCE, &it));) {
        const char *sign = strchr(name, '=');
        if (!sign) ctl_die(CTL_USAGE, "--reference takes NAME=SUBJECT or NAME=SUBJECT:VERSION, and not '%s'", name);
        const char *subject = sign + 1, *colon = strrchr(subject, ':');
        const bool numbered = colon && colon[1] && !colon[1 + strspn(colon + 1, "0123456789")];
        cnk_json_object(w, NULL);
        cnk_json_text(w, "name", (cnk_text){name, (size_t)(sign - name)});
        cnk_json_text(w, "subject", (cnk_text){subject, numbered ? (size_t)(colon - subject) : strlen(subject)});
        cnk_json_int(w, "version", numbered ? strtol(colon + 1, NULL, 10) : -1);
        cnk_json_object_end(w);
    }
    cnk_json_array_end(w);
}

static const char *request_of(const ctl *c) {
    const char *path = c->words[1], *type = capitals(type_of(c));
    chronik_error err = CHRONIK_ERROR_INIT;
    char *text = input_read(path, CNK_TEXT_REFUSED, &err);
    if (!text) ctl_die(CTL_FAILED, "%s", err.text);
    cnk_writer w = ctl_object();
    cnk_json_string(&w, "schemaType", type);
    put_references(c, &w);
    cnk_json_string(&w, "schema", text);
    free(text);
    const char *json = ctl_object_text(&w);
    if (strlen(json) > REQUEST_BYTES_MAX) ctl_die(CTL_FAILED, "%s exceeds 1 MiB; split it, and use --reference", path);
    return json;
}

/* ---- the commands ------------------------------------------------------------------------------------------------- */

static int list(void) {
    ctl_table *table = ctl_table_new("subject|#version|#id|type");
    for (int offset = 0, limit = PAGE_SUBJECTS, end = 0; offset >= end;) {
        const char *path = ctl_text("/schemas?latestOnly=true&offset=%d&limit=%d", offset, limit);
        const char *page = try_ask("GET", path, NULL, limit > 1 ? TOO_LARGE : 0);
        if (page)
            end = offset + limit;
        else
            limit /= 10;
        for (const char *v = NULL; (v = cnk_json_view_next(page, v)); offset++) {
            ctl_cell(table, "%s", text_of(cnk_json_view_member(v, "subject"), ""));
            ctl_cell_number(table, true, number_of(v, "version"));
            ctl_cell_number(table, true, number_of(v, "id"));
            ctl_cell(table, "%s", text_of(cnk_json_view_member(v, "schemaType"), "AVRO"));
        }
    }
    ctl_table_print(table, NULL);
    return CTL_OK;
}

static int get(const ctl *c) {
    const int id = (int)ctl_number(c, CTL_SCHEMA_ID, -1, 0, INT32_MAX);
    const int version = (int)ctl_number(c, CTL_VERSION, -1, 1, INT32_MAX);
    if (id < 0 && c->count == 0) ctl_die(CTL_USAGE, "name a subject or an --id");
    if (id >= 0 && version > 0 && c->count > 0) ctl_die(CTL_USAGE, "name either a --version or an --id");
    const char *path = id >= 0
                           ? ctl_text("/schemas/ids/%d?subject=%s", id, ctl_url_encoded(c->count ? c->words[0] : ""))
                           : ctl_text("%s/versions/%d", path_of("subjects", c->words[0]), version);
    const char *answer = ask("GET", path, NULL);
    if (!ctl_json) put_line(stdout, text_of(cnk_json_view_member(answer, "schema"), ""));
    return CTL_OK;
}

static int add(const ctl *c) {
    const char *answer = ask("POST", ctl_text("%s/versions", path_of("subjects", c->words[0])), request_of(c));
    if (!ctl_json)
        text_print(stdout, "%s: version %ld, id %ld\n", c->words[0], number_of(answer, "version"),
                   number_of(answer, "id"));
    return CTL_OK;
}

static int check(const ctl *c) {
    const char *path = ctl_text("%s/versions?verbose=true", path_of("compatibility/subjects", c->words[0]));
    const char *reasons = cnk_json_view_member(ask("POST", path, request_of(c)), "messages");
    const bool compatible = !cnk_json_view_next(reasons, NULL);
    if (!ctl_json) puts(compatible ? "compatible" : "not compatible");
    for (const char *m = NULL; !ctl_json && (m = cnk_json_view_next(reasons, m));) put_line(stdout, text_of(m, ""));
    return compatible ? CTL_OK : CTL_FAILED;
}

/* The newest version stands for all. A permanent deletion also takes the versions that are deleted softly. */
static void require_version(const ctl *c, int version, bool permanent) {
    if (!ctl_preview_is_asked(c)) return;

    const char *path = ctl_text("/registry%s/versions/%s?deleted=%s", path_of("subjects", c->words[0]),
                                version ? ctl_text("%d", version) : "latest", permanent ? "true" : "false");
    http_response a = {0};
    if (http_send_json(node, "GET", path, NULL, &a)) exit(CTL_FAILED);

    if (a.status == 200 || a.status == 404) {
        cnk_writer same = ctl_object();
        ctl_preview_copy(&same, a.body, "id");
        ctl_preview_copy(&same, a.body, "version");
        ctl_preview_require(c, path, a.status, &same);
    }
    free(a.all);
}

static int delete_schemas(const ctl *c) {
    const int version = (int)ctl_number(c, CTL_VERSION, 0, 1, INT32_MAX);
    const bool permanent = ctl_value(c, CTL_PERMANENT) != NULL;
    const char *path = path_of("subjects", c->words[0]);
    const char *name = version ? ctl_text("version %d of %s", version, c->words[0]) : c->words[0];
    if (version) path = ctl_text("%s/versions/%d", path, version);
    require_version(c, version, permanent);
    ctl_confirm(c, "Delete %s%s", name, permanent ? " permanently, so that its records cannot be decoded" : "");
    if (permanent) (void)try_ask("DELETE", path, NULL, version ? VERSION_DELETED : SUBJECT_DELETED);
    ask("DELETE", ctl_text("%s%s", path, permanent ? "?permanent=true" : ""), NULL);
    if (!ctl_json) text_print(stdout, "deleted %s\n", name);
    return CTL_OK;
}

/* `compatibility` and `mode`. A request's member has the command's name. */
static const char *change_of(const char *name, const char *value) {
    cnk_writer w = ctl_object();
    cnk_json_string(&w, name, capitals(value));
    return ctl_object_text(&w);
}

static int setting(const ctl *c, const char *collection, const char *member) {
    const int subjects = ctl_value(c, CTL_GLOBAL) || c->count == 0 ? 0 : 1;
    const char *path = subjects ? path_of(collection, c->words[0]) : ctl_text("/%s", collection);
    const char *value = c->count > subjects ? c->words[subjects] : NULL;
    if (c->count > subjects + 1) ctl_die(CTL_USAGE, "--global takes no subject");
    if (value && strcmp(value, "default") == 0)
        (void)try_ask("DELETE", path, NULL, NO_SUBJECT);
    else if (value)
        (void)try_ask("PUT", path, change_of(c->command->name, value), 0);
    /* A value in the place of the subject must not pass for a change. */
    else if (subjects && !try_ask("GET", path, NULL, strcmp(collection, "mode") == 0 ? NO_MODE : NO_LEVEL))
        (void)try_ask("GET", ctl_text("%s/versions", path_of("subjects", c->words[0])), NULL, 0);
    const char *answer = ask("GET", ctl_text("%s?defaultToGlobal=true", path), NULL);
    if (!ctl_json) put_line(stdout, text_of(cnk_json_view_member(answer, member), ""));
    return CTL_OK;
}

int ctl_schema_run(const ctl *c, const chronik_config *config) {
    const char *name = c->command->name;
    node = config;
    if (strcmp(name, "list") == 0) return list();
    if (strcmp(name, "get") == 0) return get(c);
    if (strcmp(name, "add") == 0) return add(c);
    if (strcmp(name, "check") == 0) return check(c);
    if (strcmp(name, "delete") == 0) return delete_schemas(c);
    return strcmp(name, "mode") == 0 ? setting(c, "mode", "mode") : setting(c, "config", "compatibilityLevel");
}
