/* See tls_trial.h. The two sessions take turns, and each reads all that the other has written. */
#include "platform/net/tls_trial.h"

#include "platform/base/error.h"

enum { TURNS_MAX = 16 }; /* TLS 1.2 needs five */

typedef struct side {
    const cnk_tls_provider *provider;
    cnk_tls_session *session;
    cnk_tls_wire wire;
    size_t read_bytes; /* of the other side's output */
    bool is_done;
} side;

static int begin(side *s, const cnk_net_tls *tls) {
    s->provider = cnk_net_tls_provider(tls);
    cnk_writer_growing(&s->wire.out, 0);
    return s->provider->session_new(cnk_net_tls_context(tls), &s->wire, &s->session);
}

static void end(side *s) {
    if (s->provider) s->provider->session_free(s->session);
    cnk_writer_free(&s->wire.out);
}

static int take_turn(side *s, const side *other, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const cnk_writer *sent = &other->wire.out;
    if (s->is_done) return 0;

    s->wire.in_len = sent->len - s->read_bytes;
    s->wire.in = s->wire.in_len > 0 ? sent->data + s->read_bytes : NULL;
    const int rc = s->provider->handshake(s->session, &why);
    s->read_bytes = sent->len - s->wire.in_len;
    s->is_done = rc == 0;

    if (rc == 0 || rc == CHRONIK_EAGAIN) return 0;
    if (rc == CHRONIK_ENOMEM || s->wire.out.error) return CHRONIK_ENOMEM;
    return cnk_error(err, CHRONIK_EPROTO, 0, "%s", why.text);
}

int cnk_net_tls_try(const cnk_net_tls *client, const cnk_net_tls *server, const char *host, chronik_error *err) {
    side dials = {0}, accepts = {0};
    int rc = begin(&dials, client);
    if (!rc) rc = begin(&accepts, server);
    if (!rc) rc = dials.provider->expect(dials.session, host);

    for (unsigned turn = 0; !rc && !(dials.is_done && accepts.is_done); turn++) {
        if (turn == TURNS_MAX)
            rc = cnk_error(err, CHRONIK_EPROTO, 0, "the handshake does not end");
        else
            rc = turn % 2 == 0 ? take_turn(&dials, &accepts, err) : take_turn(&accepts, &dials, err);
    }

    end(&dials);
    end(&accepts);
    return rc;
}
