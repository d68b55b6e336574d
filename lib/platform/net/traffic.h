/* The recent traffic of one connection. It needs no timer, so an idle connection costs nothing. The connection's thread.
 *
 * Time is cut into periods, counted from the connection's start. A rate is the exact mean over the current period and the
 * one before it. So it covers the last 5 to 10 seconds, or the life of a younger connection. */
#ifndef CNK_NET_TRAFFIC_H
#define CNK_NET_TRAFFIC_H

#include <stdint.h>

#define CNK_NET_TRAFFIC_PERIOD_NS UINT64_C(5000000000)

typedef enum cnk_net_flow { CNK_NET_RECEIVED, CNK_NET_SENT, CNK_NET_REQUESTS, CNK_NET_FLOWS } cnk_net_flow;

typedef struct cnk_net_traffic {
    uint64_t opened_ns, period_end_ns;
    uint64_t current[CNK_NET_FLOWS], previous[CNK_NET_FLOWS];
} cnk_net_traffic;

typedef struct cnk_net_rates {
    uint64_t age_ms;
    uint64_t per_100_s[CNK_NET_FLOWS]; /* so a rate for one second has two decimals */
} cnk_net_rates;

/* Returns the traffic of a connection that opens now. */
cnk_net_traffic cnk_net_traffic_begin(uint64_t now_ns);
/* Moves on to the period that contains `now_ns`, which is not before the end of the current one. */
void cnk_net_traffic_advance(cnk_net_traffic *traffic, uint64_t now_ns);
/* Returns the age and the rates. A connection counts as at least a second old, or its greeting would look like a flood. */
cnk_net_rates cnk_net_traffic_rates(const cnk_net_traffic *traffic, uint64_t now_ns);

/* Counts bytes or requests. */
static inline void cnk_net_traffic_add(cnk_net_traffic *traffic, cnk_net_flow flow, uint64_t count, uint64_t now_ns) {
    if (now_ns >= traffic->period_end_ns) cnk_net_traffic_advance(traffic, now_ns);
    traffic->current[flow] += count;
}

#endif
