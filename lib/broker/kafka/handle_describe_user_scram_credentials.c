/* DescribeUserScramCredentials (KIP-554): who may log in, and how the passwords are kept: those of the metadata, and those that the option
 * sasl.users names. */
#include "broker/kafka/internal.h"
#include "platform/base/map.h"
#include "replication/meta/users.h"

typedef cnk_describe_user_scram_credentials_response_describe_user_scram_credentials_result user_out;
typedef cnk_describe_user_scram_credentials_response_credential_info info_out;

static int refuse(cnk_kafka_request *r, user_out *user, int16_t error, const char *why) {
    const cnk_text name = cnk_kafka_text_of(user->user);
    user->error_code = error;
    user->credential_infos.count = 0;
    user->error_message = cnk_kafka_request_print(r, "%s: %.*s", why, (int)name.len, name.p);
    return user->error_message.len < 0 ? CHRONIK_ENOMEM : 0;
}

/* What there is of the user; false: no memory. */
static bool describe(cnk_kafka_request *r, user_out *user) {
    const cnk_text name = cnk_kafka_text_of(user->user);
    const cnk_users *users = r->conn->kafka->options.users;
    user->error_message = CNK_KAFKA_STRING("");
    user->credential_infos.items = cnk_kafka_request_alloc(r, 2, sizeof(info_out));
    if (!user->credential_infos.items) return false;
    for (int m = CNK_SCRAM_SHA_512; m >= CNK_SCRAM_SHA_256; m--) { /* in Kafka's order */
        const cnk_credential *c = cnk_meta_user_choose(cnk_kafka_request_view(r).image, users, name, (cnk_mechanism)m);
        if (c)
            user->credential_infos.items[user->credential_infos.count++] =
                (info_out){(int8_t)m, (int32_t)c->iterations};
    }
    return true;
}

/* One result for each name; `seen` says which have come before. */
static int describe_named(cnk_kafka_request *r, const cnk_describe_user_scram_credentials_request *in, cnk_map *seen,
                          cnk_describe_user_scram_credentials_response *out) {
    int code = 0;
    out->results.items = cnk_kafka_request_alloc(r, (size_t)in->users.count, sizeof *out->results.items);
    if (!out->results.items) return CHRONIK_ENOMEM;
    for (int32_t i = 0; i < in->users.count && code == 0; i++) {
        const cnk_text key = cnk_kafka_text_of(in->users.items[i].name);
        user_out *user = cnk_map_get_bytes(seen, key.p, key.len);
        if (user) {
            code = refuse(r, user, CNK_KAFKA_DUPLICATE_RESOURCE,
                          "Cannot describe SCRAM credentials for the same user twice in a single request");
            continue;
        }
        user = &out->results.items[out->results.count++];
        user->user = in->users.items[i].name;
        if (!describe(r, user) || cnk_map_put_bytes(seen, key.p, key.len, user) != 0) return CHRONIK_ENOMEM;
        if (user->credential_infos.count == 0)
            code = refuse(r, user, CNK_KAFKA_RESOURCE_NOT_FOUND,
                          "Attempt to describe a user credential that does not exist");
    }
    return code;
}

static int add_user(cnk_kafka_request *r, cnk_text name, cnk_describe_user_scram_credentials_response *out) {
    user_out *user = &out->results.items[out->results.count];
    cnk_text copy; /* the metadata may be another when the answer is sent */
    if (!cnk_kafka_request_text(r, cnk_kafka_string_from(name), &copy)) return CHRONIK_ENOMEM;
    user->user = cnk_kafka_string_from(copy);
    if (!describe(r, user)) return CHRONIK_ENOMEM;
    out->results.count++;
    return 0;
}

static int describe_all(cnk_kafka_request *r, cnk_describe_user_scram_credentials_response *out) {
    const cnk_users *users = r->conn->kafka->options.users;
    const cnk_meta_users *stored = cnk_kafka_request_view(r).image->users;
    const size_t count = stored ? stored->count : 0;
    int code = 0;
    out->results.items = cnk_kafka_request_alloc(r, count + cnk_users_count(users), sizeof *out->results.items);
    if (!out->results.items) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count && code == 0; i++) {
        const cnk_text name = {stored->at[i].name, stored->at[i].name_len};
        const cnk_text last = i > 0 ? (cnk_text){stored->at[i - 1].name, stored->at[i - 1].name_len} : (cnk_text){0};
        if (!cnk_text_equal(name, last) && !cnk_users_find(users, name, CNK_PLAIN)) code = add_user(r, name, out);
    }
    for (size_t i = 0; i < cnk_users_count(users) && code == 0; i++) code = add_user(r, cnk_users_name(users, i), out);
    return code;
}

int cnk_kafka_handle_describe_user_scram_credentials(cnk_kafka_request *r) {
    cnk_describe_user_scram_credentials_request in;
    cnk_describe_user_scram_credentials_response out;
    cnk_map seen = {0};
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    cnk_kafka_defaults(cnk_describe_user_scram_credentials_response_message.root, &out);
    code = in.users.count > 0 ? describe_named(r, &in, &seen, &out) : describe_all(r, &out);
    cnk_map_free(&seen);
    if (code == 0) code = cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}
