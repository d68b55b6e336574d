// The OTLP receiver of the OpenTelemetry Collector, for collecting.py. It listens on a port that the kernel picks, and prints lines of JSON:
// its log, which names the port, and every batch of spans or metrics that it accepts. It ends with its standard input.
package main

import (
	"context"
	"fmt"
	"io"
	"os"

	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"go.opentelemetry.io/collector/receiver/receivertest"
	"go.uber.org/zap"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func show(_ context.Context, traces ptrace.Traces) error {
	line, err := (&ptrace.JSONMarshaler{}).MarshalTraces(traces)
	fmt.Println(string(line))
	return err
}

func showMetrics(_ context.Context, metrics pmetric.Metrics) error {
	line, err := (&pmetric.JSONMarshaler{}).MarshalMetrics(metrics)
	fmt.Println(string(line))
	return err
}

func main() {
	factory := otlpreceiver.NewFactory()
	config := factory.CreateDefaultConfig()
	check(confmap.NewFromStringMap(map[string]any{"protocols::http::endpoint": "127.0.0.1:0"}).Unmarshal(config))
	settings := receivertest.NewNopSettings(factory.Type())
	settings.Logger = zap.NewExample()
	next, err := consumer.NewTraces(show)
	check(err)
	receiver, err := factory.CreateTraces(context.Background(), settings, config, next)
	check(err)
	nextMetrics, err := consumer.NewMetrics(showMetrics)
	check(err)
	_, err = factory.CreateMetrics(context.Background(), settings, config, nextMetrics) // the same receiver
	check(err)
	check(receiver.Start(context.Background(), componenttest.NewNopHost()))
	_, err = io.Copy(io.Discard, os.Stdin)
	check(err)
}
