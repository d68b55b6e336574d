/* Answers in JSON: lists and errors of Google Cloud Storage, and tokens and errors of OAuth 2.0 (RFC 6749, section 5). */
#include <stdio.h>
#include <string.h>

#include "storage/store/internal.h"

enum { CHUNK_BYTES = 64 << 10, TREE_BYTES_MAX = 32 << 20, TOKEN_S_MAX = 86400 };

int cnk_answers_json(const void *json, size_t len, cnk_arena *arena, const cnk_json_value **ret_root) {
    cnk_arena_init(arena, CHUNK_BYTES, TREE_BYTES_MAX);
    const int rc = len > 0 ? cnk_json_tree(json, len, arena, NULL, ret_root) : CHRONIK_EINVAL;
    return rc == CHRONIK_EINVAL ? CHRONIK_ECORRUPT : rc;
}

const char *cnk_answers_member(const cnk_json_value *object, const char *name) {
    const cnk_json_value *v = object ? cnk_json_member(object, name) : NULL;
    const bool has_text = v && (v->type == CNK_JSON_STRING || v->type == CNK_JSON_NUMBER);
    return has_text && strlen(v->text.p) == v->text.len ? v->text.p : "";
}

/* {"error": {"code": 404, "message": …}}, or {"error": "invalid_grant", "error_description": …} */
void cnk_answers_error_json(const void *json, size_t len, cnk_said *ret_said) {
    const cnk_json_value *root = NULL;
    cnk_arena arena;
    *ret_said = (cnk_said){0};
    if (cnk_answers_json(json, len, &arena, &root) == 0) {
        const char *message = cnk_answers_member(cnk_json_member(root, "error"), "message");
        if (!message[0]) message = cnk_answers_member(root, "error_description");
        snprintf(ret_said->code, sizeof ret_said->code, "%s", cnk_answers_member(root, "error"));
        snprintf(ret_said->message, sizeof ret_said->message, "%.*s", (int)strcspn(message, "\r\n"), message);
    }
    cnk_arena_free(&arena);
}

static int walk_items(const cnk_json_value *root, cnk_store_each each, void *arg, cnk_list_end *ret_end) {
    const cnk_json_value *items = cnk_json_member(root, "items");
    const char *token = cnk_answers_member(root, "nextPageToken");
    if (strcmp(cnk_answers_member(root, "kind"), "storage#objects") != 0 || strlen(token) >= sizeof ret_end->token ||
        (items && items->type != CNK_JSON_ARRAY))
        return CHRONIK_ECORRUPT;
    for (const cnk_json_value *item = items ? items->first : NULL; item; item = item->next) {
        const int64_t length = cnk_store_number(cnk_answers_member(item, "size"));
        const chronik_store_object object = {.size = sizeof object,
                                             .key = cnk_answers_member(item, "name"),
                                             .length = (uint64_t)length,
                                             .time_ms = cnk_store_time_iso(cnk_answers_member(item, "timeCreated"))};
        const int rc = !object.key[0] || length < 0 || object.time_ms < 0 ? CHRONIK_ECORRUPT : each(arg, &object);
        if (rc) return rc;
    }
    ret_end->more = token[0];
    snprintf(ret_end->token, sizeof ret_end->token, "%s", token);
    return 0;
}

int cnk_answers_items(const void *json, size_t len, cnk_store_each each, void *arg, cnk_list_end *ret_end) {
    const cnk_json_value *root = NULL;
    cnk_arena arena;
    int rc = cnk_answers_json(json, len, &arena, &root);
    if (!rc) rc = walk_items(root, each, arg, ret_end);
    cnk_arena_free(&arena);
    return rc;
}

static int take_token(const cnk_json_value *root, int64_t now_ms, cnk_keys *ret_keys) {
    const char *token = cnk_answers_member(root, "access_token");
    const int64_t seconds = cnk_store_number(cnk_answers_member(root, "expires_in"));
    if (!token[0] || strlen(token) >= sizeof ret_keys->session_token || seconds < 0) return CHRONIK_ECORRUPT;
    for (const char *p = token; *p; p++)
        if (*p <= ' ' || *p > '~') return CHRONIK_ECORRUPT; /* it goes into a header */
    *ret_keys = (cnk_keys){.end_ms = now_ms + (seconds < TOKEN_S_MAX ? seconds : TOKEN_S_MAX) * 1000};
    snprintf(ret_keys->session_token, sizeof ret_keys->session_token, "%s", token);
    return 0;
}

int cnk_answers_token(const void *json, size_t len, int64_t now_ms, cnk_keys *ret_keys) {
    const cnk_json_value *root = NULL;
    cnk_arena arena;
    int rc = cnk_answers_json(json, len, &arena, &root);
    if (!rc) rc = take_token(root, now_ms, ret_keys);
    cnk_arena_free(&arena);
    return rc;
}
