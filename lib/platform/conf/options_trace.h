/* The rows of options.h for tracing, with OpenTelemetry's names. Its variables are often set for all programs of a machine, so a choice that
 * is not offered must not keep the node from starting: choices are texts here, and telemetry/span_export.c judges them. */
#ifndef CNK_CONF_OPTIONS_TRACE_H
#define CNK_CONF_OPTIONS_TRACE_H

/* clang-format off */
#define CNK_CONF_TRACE_OPTIONS(X)                                                                                     \
    X(OTEL_ENDPOINT, NET, "otel.exporter.otlp.endpoint", TEXT, "", 0, 4000, "URL", 0,                                 \
      "OTEL_EXPORTER_OTLP_ENDPOINT",                                                                                  \
      "The collector that gets traces, like http://localhost:4318. Unset: no tracing. See chronik-tracing(7).")       \
    X(OTEL_TRACES_ENDPOINT, NET, "otel.exporter.otlp.traces.endpoint", TEXT, "", 0, 4000, "URL", 0,                   \
      "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT",                                                                           \
      "The collector's whole URL for traces: /v1/traces is not appended.")                                            \
    X(OTEL_HEADERS, NET, "otel.exporter.otlp.headers", TEXT, "", 0, 65535, "name=value,…", SECRET,                    \
      "OTEL_EXPORTER_OTLP_HEADERS",                                                                                   \
      "Headers of the requests to the collector.")                                                                    \
    X(OTEL_TRACES_HEADERS, NET, "otel.exporter.otlp.traces.headers", TEXT, "", 0, 65535, "name=value,…", SECRET,      \
      "OTEL_EXPORTER_OTLP_TRACES_HEADERS",                                                                            \
      "It overrides otel.exporter.otlp.headers.")                                                                     \
    X(OTEL_PROTOCOL, NET, "otel.exporter.otlp.protocol", TEXT, "http/protobuf", 0, 255, "", 0,                        \
      "OTEL_EXPORTER_OTLP_PROTOCOL",                                                                                  \
      "Traces are always sent as http/protobuf. With grpc, tracing is off.")                                          \
    X(OTEL_TRACES_PROTOCOL, NET, "otel.exporter.otlp.traces.protocol", TEXT, "", 0, 255, "", 0,                       \
      "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL",                                                                           \
      "It overrides otel.exporter.otlp.protocol.")                                                                    \
    X(OTEL_CERTIFICATE, NET, "otel.exporter.otlp.certificate", TEXT, "", 0, 4000, "path", 0,                          \
      "OTEL_EXPORTER_OTLP_CERTIFICATE",                                                                               \
      "The PEM file with the CA of the collector's certificate. Unset: the system's CAs.")             \
    X(OTEL_TIMEOUT, NET, "otel.exporter.otlp.timeout", MS, "10000", 0, CNK_INT32_MAX, "", 0,                          \
      "OTEL_EXPORTER_OTLP_TIMEOUT",                                                                                   \
      "How long a request to the collector may take, at most ten minutes; 0: ten minutes.")                           \
    X(OTEL_DELAY, NET, "otel.bsp.schedule.delay", MS, "1000", 0, CNK_INT32_MAX, "", 0,                                \
      "OTEL_BSP_SCHEDULE_DELAY",                                                                                      \
      "The pause between two requests to the collector, at least 10 ms.")                                             \
    X(OTEL_SAMPLER, NET, "otel.traces.sampler", TEXT, "parentbased_traceidratio", 0, 255, "", 0,                      \
      "OTEL_TRACES_SAMPLER",                                                                                          \
      "always_on, always_off or traceidratio. With parentbased_ before it, a traceparent header decides first.")      \
    X(OTEL_RATIO, NET, "otel.traces.sampler.arg", TEXT, "0.01", 0, 255, "", 0,                                        \
      "OTEL_TRACES_SAMPLER_ARG",                                                                                      \
      "The share of traces that traceidratio samples, from 0 to 1.")                                                  \
    X(OTEL_SERVICE, NET, "otel.service.name", TEXT, "", 0, 255, "", 0,                                                \
      "OTEL_SERVICE_NAME",                                                                                            \
      "The broker's name in traces. Unset: chronik.")                                                                 \
    X(OTEL_ATTRIBUTES, NET, "otel.resource.attributes", TEXT, "", 0, 65535, "name=value,…", 0,                        \
      "OTEL_RESOURCE_ATTRIBUTES",                                                                                     \
      "More attributes of the broker in traces.")                                                                     \
    X(OTEL_EXPORTER, NET, "otel.traces.exporter", TEXT, "otlp", 0, 255, "", 0,                                        \
      "OTEL_TRACES_EXPORTER",                                                                                         \
      "Tracing is off unless this names otlp.")                                                                       \
    X(OTEL_DISABLED, NET, "otel.sdk.disabled", TEXT, "false", 0, 255, "", 0,                                          \
      "OTEL_SDK_DISABLED",                                                                                            \
      "Tracing is off if this is true.")
/* clang-format on */

#endif
