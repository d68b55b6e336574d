/* The option test.controls, and the defaults that it gives other options. Any thread. */
#ifndef CNK_CONF_TEST_DEFAULTS_H
#define CNK_CONF_TEST_DEFAULTS_H

#include "platform/conf/conf.h"

enum { CNK_TEST_CONTROLS_OFF, CNK_TEST_CONTROLS_ON, CNK_TEST_CONTROLS_AUTO }; /* the option's choices */

/* Returns whether a flag or the host program has asked for a test's broker. Files and variables get copied to production, so they
 * do not count. */
bool cnk_conf_is_for_test(const cnk_conf *conf);
/* Gives such a broker its default of bind.addr at once. So it stays on loopback if the test then turns the controls off. Returns 0 or
 * ENOMEM. */
int cnk_conf_test_address_apply(cnk_conf *conf, chronik_error *err);
/* Gives such a broker's options their defaults for tests, unless they are set. Returns 0 or ENOMEM. */
int cnk_conf_test_defaults_apply(cnk_conf *conf, chronik_error *err);

#endif
