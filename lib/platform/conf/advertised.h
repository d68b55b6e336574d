/* Parses and checks the addresses that clients are told: advertised.addr and advertised.http. */
#ifndef CNK_CONF_ADVERTISED_H
#define CNK_CONF_ADVERTISED_H

#include <stddef.h>
#include <stdint.h>

#include <chronik/error.h>

/* Parses "host", "host:port", "[v6]:port". Port 0: none was given. EINVAL. */
int cnk_conf_advertised_parse(const char *text, char *host, size_t size, uint16_t *ret_port, chronik_error *err);

/* Checks a value of advertised.http; "" passes. EINVAL, with a sentence that begins with `at`. */
int cnk_conf_advertised_http_check(const char *url, const char *at, chronik_error *err);

#endif
