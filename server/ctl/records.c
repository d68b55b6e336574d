#include "records.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/directory.h"
#include "assembly/multiprocess/tool.h"
#include "options.h"
#include "print.h"
#include "properties.h"

enum { KNOW_MS = 3000, PAUSE_MS = 20 };

volatile int ctl_interrupted, ctl_signal;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* librdkafka's threads log */
static char trouble[512];

static void on_signal(int number) {
    ctl_signal = number;
    if (ctl_interrupted++) _Exit(130);
}

static void on_log(const rd_kafka_t *rk, int level, const char *facility, const char *text) {
    (void)rk;
    (void)facility;
    const char *sentence = strstr(text, "]: ");
    pthread_mutex_lock(&mutex);
    if (level <= 4) snprintf(trouble, sizeof trouble, "%s", sentence ? sentence + 3 : text);
    pthread_mutex_unlock(&mutex);
}

static void on_error(rd_kafka_t *rk, int error, const char *text, void *opaque) {
    (void)rk;
    (void)opaque;
    pthread_mutex_lock(&mutex);
    if (error != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) snprintf(trouble, sizeof trouble, "%s", text);
    pthread_mutex_unlock(&mutex);
}

const char *ctl_records_trouble(void) {
    pthread_mutex_lock(&mutex);
    const char *text = ctl_text("%s", trouble);
    pthread_mutex_unlock(&mutex);
    return text;
}

void ctl_records_set(rd_kafka_conf_t *conf, const char *name, const char *value) {
    char why[512];
    if (rd_kafka_conf_set(conf, name, value, why, sizeof why) != RD_KAFKA_CONF_OK) ctl_die(CTL_USAGE, "%s", why);
}

/* On librdkafka's thread, which asks again before the time that it is told. So a renewed file counts within seconds. */
static void on_token_due(rd_kafka_t *rk, const char *config, void *opaque) {
    char why[512];
    (void)config;
    (void)opaque;
    if (rd_kafka_oauthbearer_set_token(rk, ctl_token(), ((int64_t)time(NULL) + 5) * 1000, "token", NULL, 0, why,
                                       sizeof why))
        rd_kafka_oauthbearer_set_token_failure(rk, why);
}

static void set_security(rd_kafka_conf_t *conf) {
    const ctl_security *s = &ctl_secure;
    ctl_records_set(conf, "security.protocol",
                    s->login ? s->tls ? "sasl_ssl" : "sasl_plaintext"
                    : s->tls ? "ssl"
                             : "plaintext");
    if (s->login) ctl_records_set(conf, "sasl.mechanism", s->mechanism);
    if (s->token_file) {
        rd_kafka_conf_set_oauthbearer_token_refresh_cb(conf, on_token_due);
        rd_kafka_conf_enable_sasl_queue(conf, 1);
    } else if (s->login) {
        ctl_records_set(conf, "sasl.username", s->user);
        ctl_records_set(conf, "sasl.password", s->password);
    }
    if (!s->tls) return;
    if (s->ca) ctl_records_set(conf, "ssl.ca.pem", s->ca);
    if (s->certificate) ctl_records_set(conf, "ssl.certificate.pem", s->certificate);
    if (s->key) ctl_records_set(conf, "ssl.key.pem", s->key);
    if (s->key_password) ctl_records_set(conf, "ssl.key.password", s->key_password);
    ctl_records_set(conf, "ssl.endpoint.identification.algorithm", s->any_name ? "none" : "https");
    if (s->any_certificate) ctl_records_set(conf, "enable.ssl.certificate.verification", "false");
}

/* Those of a file may be meant for Java, so unknown ones are left out. */
static void set_properties(rd_kafka_conf_t *conf, bool typed) {
    char why[512];
    for (int i = 0; i < ctl_property_count; i++) {
        const ctl_property *p = &ctl_properties[i];
        if (p->typed != typed) continue;
        if (rd_kafka_conf_set(conf, p->name, p->value, why, sizeof why) != RD_KAFKA_CONF_OK && typed)
            ctl_die(CTL_USAGE, "-X: %s", why);
    }
}

/* Puts a connection to the directory in the place of librdkafka's socket. Returns an errno. */
static int on_connect(int socket, const struct sockaddr *address, int len, const char *id, void *opaque) {
    (void)address, (void)len, (void)id, (void)opaque;
    const int fd = directory_connect(false, NULL);
    if (fd < 0) return ECONNREFUSED;

    const int e = dup2(fd, socket) < 0 ? errno : 0;
    close(fd);
    return e;
}

rd_kafka_conf_t *ctl_records_conf(const ctl *c) {
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set_properties(conf, false);
    ctl_records_set(conf, "bootstrap.servers",
                    directory_is_open() ? CNK_SHARED_TOOL_ADDRESS : ctl_value(c, CTL_BROKERS));
    if (directory_is_open()) rd_kafka_conf_set_connect_cb(conf, on_connect);
    ctl_records_set(conf, "client.id", "chronik-ctl");
    rd_kafka_conf_set_log_cb(conf, on_log);
    rd_kafka_conf_set_error_cb(conf, on_error);
    set_security(conf);
    return conf;
}

rd_kafka_t *ctl_records_open(rd_kafka_type_t type, rd_kafka_conf_t *conf) {
    const struct sigaction action = {.sa_handler = on_signal};
    char why[512];
    set_properties(conf, true);
    rd_kafka_t *rk = rd_kafka_new(type, conf, why, sizeof why);
    if (!rk) ctl_die(CTL_USAGE, "%s", why);
    if (ctl_secure.token_file && rd_kafka_sasl_background_callbacks_enable(rk))
        ctl_die(CTL_FAILED, "librdkafka cannot start its thread for tokens");
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    return rk;
}

int ctl_records_know(rd_kafka_t *rk, const char *topic, bool may_come) {
    const struct rd_kafka_metadata *found;
    int error = RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC;
    rd_kafka_topic_t *rkt = rd_kafka_topic_new(rk, topic, NULL);
    for (int waited = 0; rkt && error && waited < KNOW_MS; waited += PAUSE_MS) {
        if (waited) nanosleep(&(struct timespec){.tv_nsec = PAUSE_MS * 1000000}, NULL);
        if (rd_kafka_metadata(rk, 0, rkt, &found, KNOW_MS)) break;
        error = found->topic_cnt == 1 ? found->topics[0].err : 0;
        rd_kafka_metadata_destroy(found);
        if (!may_come) break;
    }
    if (rkt) rd_kafka_topic_destroy(rkt);
    return error;
}
