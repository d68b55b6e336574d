/* See post.h. */
#include "storage/store/post.h"

#include <string.h>

#include "platform/base/error.h"
#include "platform/conf/conf.h"
#include "storage/store/internal.h"

/* The variable belongs to s3.ca.file, and is that option's only ambient source. */
const char *cnk_poster_ambient_authorities(const cnk_conf *conf) {
    const bool is_ambient = cnk_conf_source_of(conf, CNK_CONF_S3_CA_FILE) == CNK_CONF_FROM_AMBIENT;
    return is_ambient ? cnk_conf_text(conf, CNK_CONF_S3_CA_FILE) : "";
}

int cnk_poster_open(cnk_poster *p) { return cnk_transfer_new(p->ca_file, NULL, &p->transfer); }

void cnk_poster_close(cnk_poster *p) { cnk_transfer_free(p->transfer); }

static int read_data(void *arg, uint64_t pos, void *buf, size_t len) {
    memcpy(buf, ((const cnk_text *)arg)->p + pos, len);
    return 0;
}

int cnk_poster_send(const cnk_poster *p, cnk_text data, chronik_error *err, cnk_post_answer *ret_answer) {
    const chronik_store_body body = {.size = sizeof body, .length = data.len, .read = read_data, .arg = &data};
    const cnk_request request = {.method = "POST",
                                 .url = p->url,
                                 .headers = p->headers,
                                 .body = &body,
                                 .timeout_ms = p->timeout_ms,
                                 .given_up = p->given_up};
    cnk_answer answer;
    const int rc = cnk_transfer_run(p->transfer, &request, &answer);
    const size_t len = answer.text.len < sizeof ret_answer->head ? answer.text.len : sizeof ret_answer->head;
    *ret_answer = (cnk_post_answer){.retry_s = answer.retry_s};
    if (len > 0) memcpy(ret_answer->head, answer.text.data, len);
    cnk_answer_free(&answer);
    return rc ? cnk_error(err, rc, 0, "%s", answer.why[0] ? answer.why : chronik_strerror(rc)) : answer.status;
}

static int exchange(const cnk_poster *p, const char *url, const chronik_store_body *data, size_t bytes_max,
                    chronik_error *err, cnk_writer *body, int64_t *ret_retry_s) {
    if (cnk_writer_reserve(body, bytes_max + 1)) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    const cnk_request request = {.method = data ? "POST" : "GET",
                                 .body = data,
                                 .url = url,
                                 .headers = p->headers,
                                 .into = body->data + body->len,
                                 .into_len = bytes_max + 1,
                                 .timeout_ms = p->timeout_ms,
                                 .trusts_system = p->trusts_system,
                                 .cert_file = p->cert_file,
                                 .key_file = p->key_file,
                                 .direct = strncmp(url, "http:", 5) == 0,
                                 .given_up = p->given_up};
    cnk_answer answer;
    const int rc = cnk_transfer_run(p->transfer, &request, &answer);
    if (!rc && answer.status != 200 && answer.text.len <= bytes_max)
        cnk_write_bytes(body, answer.text.data, answer.text.len);
    if (ret_retry_s) *ret_retry_s = answer.retry_s;
    cnk_answer_free(&answer);
    if (rc) return cnk_error(err, rc, 0, "%s", answer.why[0] ? answer.why : chronik_strerror(rc));
    if (answer.got > bytes_max) return cnk_error(err, CHRONIK_ETOOLARGE, 0, "it has more than %zu bytes", bytes_max);
    body->len += answer.got;
    return answer.status;
}

int cnk_poster_get(const cnk_poster *p, const char *url, size_t bytes_max, chronik_error *err, cnk_writer *body,
                   int64_t *ret_retry_s) {
    return exchange(p, url, NULL, bytes_max, err, body, ret_retry_s);
}

int cnk_poster_ask(const cnk_poster *p, cnk_text data, size_t bytes_max, chronik_error *err, cnk_writer *body) {
    const chronik_store_body source = {.size = sizeof source, .length = data.len, .read = read_data, .arg = &data};
    return exchange(p, p->url, &source, bytes_max, err, body, NULL);
}
