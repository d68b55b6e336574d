/* The channels between two nodes, for all choices: which one they end on, and which ones they refuse. And the codecs of
 * claims and keyrings. */
#include <check.h>
#include <stdlib.h>

#include "replication/cluster/channel.h"
#include "replication/cluster/found.h"
#include "replication/cluster/keyring.h"

enum { CHANNELS = 3, CLAIMS = 2 * CHANNELS };

static const cnk_peer_claim old = {.choice = CNK_CHANNEL_CLEAR};

static cnk_peer_claim claim_of(uint8_t node, int number) {
    return (cnk_peer_claim){{{node}}, (cnk_channel)(number % CHANNELS), number >= CHANNELS};
}

static bool fits(const cnk_peer_claim *own, const cnk_peer_claim *its, int channel, bool dialled) {
    return cnk_channel_fits(own, its, &(cnk_protection){(cnk_channel)channel, its->key}, dialled);
}

START_TEST(two_nodes_with_keys_agree_on_one_channel) {
    const cnk_peer_claim dialler = claim_of(1, _i % CLAIMS), listener = claim_of(2, _i / CLAIMS);
    const cnk_channel agreed = cnk_channel_agreed(&dialler, &listener);
    const bool both_chose_clear = dialler.choice == CNK_CHANNEL_CLEAR && listener.choice == CNK_CHANNEL_CLEAR;

    for (int channel = 0; channel < CHANNELS; channel++)
        ck_assert_int_eq(fits(&dialler, &listener, channel, true), channel == (int)agreed);
    if (dialler.has_keyring == listener.has_keyring) ck_assert(fits(&listener, &dialler, (int)agreed, false));

    ck_assert_int_eq(agreed == CNK_CHANNEL_CLEAR, both_chose_clear);
    ck_assert_int_eq(fits(&listener, &dialler, CNK_CHANNEL_CLEAR, false), both_chose_clear);
}
END_TEST

START_TEST(a_handshake_must_show_the_named_key) {
    const cnk_peer_claim own = claim_of(1, _i % CLAIMS), its = claim_of(2, _i / CLAIMS);
    for (int dialled = 0; dialled < 2; dialled++) {
        ck_assert(!cnk_channel_fits(&own, &its, &(cnk_protection){CNK_CHANNEL_KEYS, {{3}}}, dialled));
        ck_assert(!fits(&own, &old, CNK_CHANNEL_KEYS, dialled));
    }
}
END_TEST

START_TEST(the_keyring_ends_clear_text_and_unasked_certificates) {
    for (int recorded = 0; recorded < 2; recorded++) {
        const cnk_peer_claim own = {{{1}}, CNK_CHANNEL_KEYS, recorded}, its = claim_of(2, CNK_CHANNEL_CERTIFICATES);
        ck_assert_int_eq(fits(&own, &old, CNK_CHANNEL_CLEAR, true), !recorded);
        ck_assert_int_eq(fits(&own, &old, CNK_CHANNEL_CLEAR, false), !recorded);
        ck_assert_int_eq(fits(&own, &its, CNK_CHANNEL_CERTIFICATES, false), !recorded);
        ck_assert_int_eq(cnk_channel_after_silence(&own, CNK_CHANNEL_KEYS) == CNK_CHANNEL_CLEAR, !recorded);
    }
}
END_TEST

START_TEST(certificates_do_not_fall_back_to_keys_between_two_nodes_that_chose_them) {
    const cnk_peer_claim own = {{{1}}, CNK_CHANNEL_CERTIFICATES, true}, its = {{{2}}, CNK_CHANNEL_CERTIFICATES, true};
    const cnk_peer_claim newcomer = claim_of(3, CNK_CHANNEL_KEYS);

    ck_assert(!fits(&own, &its, CNK_CHANNEL_KEYS, true) && !fits(&own, &its, CNK_CHANNEL_KEYS, false));
    ck_assert(
        !cnk_channel_fits_first_contact(&own, &newcomer, &(cnk_protection){CNK_CHANNEL_KEYS, newcomer.key}, false));
}
END_TEST

/* A machine on the way cannot pass a question on under its own key, nor in clear text. */
START_TEST(the_proof_of_a_first_contact_covers_the_key) {
    const cnk_secrets secrets = {.at = {{"a secret of the cluster", 23}}, .count = 1};
    cnk_found_say sent = {.bits = CNK_FOUND_ALWAYS, .claim = claim_of(1, CNK_CHANNEL_KEYS), .binds_key = true}, heard;
    uint8_t bytes[1024];
    cnk_writer w;
    cnk_found_prove(&sent, &secrets, true, &sent.nonce);
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_found_write(&sent, &w);

    cnk_reader r = cnk_reader_of(bytes, w.len);
    ck_assert_int_eq(cnk_found_read(&r, &heard), 0);
    ck_assert(!cnk_found_proves(&heard, &secrets, true, &heard.nonce));

    heard.binds_key = true;
    ck_assert(cnk_found_proves(&heard, &secrets, true, &heard.nonce));
    heard.claim.key.bytes[0] = 3;
    ck_assert(!cnk_found_proves(&heard, &secrets, true, &heard.nonce));
}
END_TEST

START_TEST(a_keyring_is_read_whole_or_not_at_all) {
    static cnk_keyring sent, heard;
    uint8_t bytes[CNK_KEYRING_BYTES_MAX + sizeof(cnk_keyring_row)] = {0};
    cnk_writer w;
    for (int i = 0; i <= CNK_META_NODES_MAX; i++)
        cnk_keyring_set(&sent, &(cnk_uuid){{(uint8_t)i}}, &(cnk_uuid){{1, (uint8_t)i}});
    cnk_keyring_set(&sent, &(cnk_uuid){{7}}, &(cnk_uuid){{2}});
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_keyring_write(&sent, &w);
    ck_assert_uint_eq(w.len, CNK_KEYRING_BYTES_MAX);

    cnk_reader cut = cnk_reader_of(bytes, w.len - 1), large = cnk_reader_of(bytes, sizeof bytes);
    ck_assert_int_eq(cnk_keyring_read(&cut, &heard), CHRONIK_EPROTO);
    ck_assert_int_eq(cnk_keyring_read(&large, &heard), CHRONIK_EPROTO);
    ck_assert_uint_eq(heard.count, 0);

    cnk_reader whole = cnk_reader_of(bytes, w.len);
    ck_assert_int_eq(cnk_keyring_read(&whole, &heard), 0);
    ck_assert(cnk_keyring_equal(&sent, &heard) && cnk_keyring_has(&heard, &(cnk_uuid){{7}}, &(cnk_uuid){{2}}));
    ck_assert(!cnk_keyring_has(&heard, &(cnk_uuid){{7}}, &(cnk_uuid){{1, 7}}));
}
END_TEST

int main(void) {
    Suite *s = suite_create("cluster: channels and keys");
    TCase *t = tcase_create("channel");
    tcase_add_loop_test(t, two_nodes_with_keys_agree_on_one_channel, 0, CLAIMS * CLAIMS);
    tcase_add_loop_test(t, a_handshake_must_show_the_named_key, 0, CLAIMS * CLAIMS);
    tcase_add_test(t, the_keyring_ends_clear_text_and_unasked_certificates);
    tcase_add_test(t, certificates_do_not_fall_back_to_keys_between_two_nodes_that_chose_them);
    tcase_add_test(t, the_proof_of_a_first_contact_covers_the_key);
    tcase_add_test(t, a_keyring_is_read_whole_or_not_at_all);
    suite_add_tcase(s, t);

    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
