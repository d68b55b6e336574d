/* See traffic.h. */
#include "platform/net/traffic.h"

#include "platform/base/assert.h"

enum { SPAN_MS_MIN = 1000 };

cnk_net_traffic cnk_net_traffic_begin(uint64_t now_ns) {
    return (cnk_net_traffic){.opened_ns = now_ns, .period_end_ns = now_ns + CNK_NET_TRAFFIC_PERIOD_NS};
}

void cnk_net_traffic_advance(cnk_net_traffic *t, uint64_t now_ns) {
    CNK_ASSERT(now_ns >= t->period_end_ns);
    const uint64_t idle_periods = (now_ns - t->period_end_ns) / CNK_NET_TRAFFIC_PERIOD_NS;

    for (int flow = 0; flow < CNK_NET_FLOWS; flow++) {
        t->previous[flow] = idle_periods > 0 ? 0 : t->current[flow];
        t->current[flow] = 0;
    }
    t->period_end_ns += (idle_periods + 1) * CNK_NET_TRAFFIC_PERIOD_NS;
}

static uint64_t ms_since(uint64_t then_ns, uint64_t now_ns) {
    return now_ns > then_ns ? (now_ns - then_ns) / 1000000 : 0;
}

cnk_net_rates cnk_net_traffic_rates(const cnk_net_traffic *traffic, uint64_t now_ns) {
    cnk_net_traffic t = *traffic;
    if (now_ns >= t.period_end_ns) cnk_net_traffic_advance(&t, now_ns);

    const uint64_t current_ns = t.period_end_ns - CNK_NET_TRAFFIC_PERIOD_NS;
    const uint64_t since_ns = current_ns == t.opened_ns ? current_ns : current_ns - CNK_NET_TRAFFIC_PERIOD_NS;
    uint64_t span_ms = ms_since(since_ns, now_ns);
    if (span_ms < SPAN_MS_MIN) span_ms = SPAN_MS_MIN;

    cnk_net_rates rates = {.age_ms = ms_since(t.opened_ns, now_ns)};
    for (int flow = 0; flow < CNK_NET_FLOWS; flow++)
        rates.per_100_s[flow] = ((t.previous[flow] + t.current[flow]) * 100000 + span_ms / 2) / span_ms;
    return rates;
}
