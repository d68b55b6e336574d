/* The metrics of the process: processor time, memory, descriptors. */
#ifndef CNK_TELEMETRY_METRICS_PROCESS_H
#define CNK_TELEMETRY_METRICS_PROCESS_H

#include "platform/base/bytes.h"

double cnk_telemetry_metrics_process_started(void); /* Unix time; 0: not known */
void cnk_telemetry_metrics_process(cnk_writer *w, double started);

#endif
