/* Whatever strangers send to a connection that wants a login, on a fake broker: byte 0 chooses the mechanism, and whether tokens have
 * headers; then come tokens, each with a two-byte length before it, or (flag 16) bytes as they are. Nobody gets in who does not know the
 * password, which the input must not have; no other request reaches the broker; and at the end nothing is left. */
#include "../unit/kafka_client.h"
#include "../unit/kafka_fake_broker.h"
#include "../unit/login_world.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void feed(client *c, const void *data, size_t len) {
    for (size_t done = 0, n = 1; done < len && n > 0; done += n) {
        n = client_feed(c, (const uint8_t *)data + done, len - done, 0);
        (void)login_run();
        client_drain(c, SIZE_MAX);
        c->in_len = 0;
        if (cnk_kafka_conn_wants(c->conn) & CNK_CONN_CLOSE) return;
    }
}

static void feed_request(client *c, int16_t key, int version, const void *message) {
    cnk_writer w;
    client_frame(&w, key, version, 1, message);
    feed(c, w.data, w.len);
    cnk_writer_free(&w);
}

static void feed_tokens(client *c, const uint8_t *data, size_t size, bool bare) {
    while (size >= 2 && !(cnk_kafka_conn_wants(c->conn) & CNK_CONN_CLOSE)) {
        size_t len = cnk_load_be16(data);
        data += 2;
        size -= 2;
        if (len > size) len = size;
        uint8_t head[4];
        cnk_store_be32(head, (uint32_t)len);
        const cnk_sasl_authenticate_request token = {{data, (int32_t)len}};
        if (!bare) feed_request(c, CNK_KAFKA_API_SASL_AUTHENTICATE, 2, &token);
        if (bare) feed(c, head, sizeof head);
        if (bare && !(cnk_kafka_conn_wants(c->conn) & CNK_CONN_CLOSE)) feed(c, data, len);
        data += len;
        size -= len;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_kafka_options options = CNK_KAFKA_OPTIONS_INIT;
    cnk_kafka *kafka;
    client c;
    if (size < 1 || memmem(data, size, "secret", 6)) return 0;
    fake_reset();
    login_options(&options);
    if (cnk_kafka_new((cnk_shard *)&fake, &options, &kafka)) abort();
    client_open(&c, kafka);
    cnk_kafka_conn_door(c.conn, &login_door);
    const bool bare = data[0] & 8;
    const cnk_sasl_handshake_request shakes = {
        cnk_kafka_string_of(cnk_mechanism_name((cnk_mechanism)(data[0] % CNK_OAUTHBEARER)))};
    if (!(data[0] & 32)) feed_request(&c, CNK_KAFKA_API_SASL_HANDSHAKE, bare ? 0 : 1, &shakes);
    if (data[0] & 16)
        feed(&c, data + 1, size - 1);
    else
        feed_tokens(&c, data + 1, size - 1, bare);
    if (!cnk_kafka_conn_locked(c.conn) || fake.produced_parts > 0 || fake.fetch_parts > 0) abort();
    client_close(&c);
    (void)login_run();
    if (cnk_kafka_conn_count(kafka) != 0 || !cnk_kafka_quiesce(kafka)) abort();
    cnk_kafka_free(kafka);
    return 0;
}
