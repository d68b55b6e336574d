package chronik_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	chronik "chronik.example/chronik.git/bindings/go"
	"chronik.example/chronik.git/bindings/go/chroniktest"
)

func TestBrokerTakesAContainersOptions(t *testing.T) {
	broker := chroniktest.NewBroker(t, chronik.Settings{"broker.id": "0", "ssl.protocol": "TLS",
		"listeners": "A://127.0.0.1:0,B://127.0.0.1:0", "listener.security.protocol.map": "A:PLAINTEXT,B:PLAINTEXT"})
	equal(t, broker.Address("A"), broker.BootstrapServers)
	askVersions(t, must(net.Dial("tcp", broker.Address("B"))))
	equal(t, must(broker.DescribeCluster(t.Context())).Self, 0)
	eventually(t, func() bool { return strings.Contains(broker.Log(), "left out: ssl.protocol") })

	is(t, failure(chroniktest.Start(chronik.Settings{"num.partitons": "3"})), chronik.EINVAL)
	is(t, failure(chronik.Open(t.Context(), t.TempDir(), options(chronik.Settings{"ssl.protocol": "TLS"}))), chronik.EINVAL)

	var refusal *chroniktest.ControlError
	err := failure(chroniktest.NewBroker(t, chronik.Settings{"shards": "2"}).Reset(t.Context()))
	equal(t, errors.As(err, &refusal) && strings.Contains(refusal.Text, "shards"), true)
}

func TestBrokerWithoutControlsStaysOnLoopback(t *testing.T) {
	for _, name := range []string{"test.controls", "--test-controls"} {
		broker := chroniktest.NewBroker(t, chronik.Settings{name: "false", "sasl.users": "alice:change-me"})
		is(t, must(net.Dial("tcp", broker.BootstrapServers)).Close())

		// A listener on all addresses would accept this one too.
		other := strings.Replace(broker.BootstrapServers, "127.0.0.1", "127.0.0.2", 1)
		equal(t, failure(net.DialTimeout("tcp", other, 5*time.Second)) != nil, true)
	}
}

func TestBrokerDecodesRecords(t *testing.T) {
	ctx, broker := t.Context(), chroniktest.NewBroker(t)
	schema := strings.NewReader(`{"schema": "\"int\""}`)
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response := must(client.Post(broker.SchemaRegistryURL+"/subjects/typed-value/versions", "application/json", schema))
	is(t, response.Body.Close())
	must(broker.Send(ctx, "typed", nil, 7))
	equal(t, string(must(broker.Records(ctx, "typed", 1))[0].Value), "7")

	first := chronik.Record{Key: []byte{}, Value: []byte("\xff\x00"), Time: time.UnixMilli(time.Now().UnixMilli()), Topic: "t",
		Headers: []chronik.Header{{Name: "a", Value: []byte("\xff")}, {Name: "b"}}}
	must(broker.Produce(ctx, "t", chronik.AnyPartition, append([]chronik.Record{first}, numbered(1500)...)...))
	equal(t, must(broker.Send(ctx, "t", []byte("\xfe"), nil)), int64(1501))

	found := must(broker.Records(ctx, "t", 0))
	equal(t, []any{found[0], found[1501].Key, found[1501].Value == nil}, []any{first, []byte("\xfe"), true})
}

func TestBrokerDoesNotLeaveOutHiddenRecords(t *testing.T) {
	ctx, broker := t.Context(), chroniktest.NewBroker(t)
	must(broker.Send(ctx, "t", nil, "first"))
	p := must(broker.NewProducer("open", nil))
	must(p.Start(ctx))
	must(p.Send(ctx, "t", 0, numbered(1)...))
	must(broker.Send(ctx, "t", nil, "hidden"))

	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	equal(t, failure(broker.Records(short, "t", 0)) != nil, true)

	aborted := background(func() error { return p.Abort(ctx) })
	equal(t, string(must(broker.Records(ctx, "t", 0))[1].Value), "hidden")
	is(t, <-aborted)
}

func TestBrokerInjectsFaultsAndWaits(t *testing.T) {
	ctx, broker := t.Context(), chroniktest.NewBroker(t)
	fault := must(broker.Fault(ctx, chroniktest.Rule{API: "Metadata", Drop: true}))
	conn := must(net.Dial("tcp", broker.BootstrapServers))
	defer conn.Close()
	must(conn.Write([]byte{0, 0, 0, 14, 0, 3, 0, 1, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0}))
	equal(t, failure(conn.Read(make([]byte, 1))), io.EOF)
	is(t, fault.Wait(ctx))
	equal(t, []int{must(fault.Fired(ctx)), len(must(broker.Report(ctx, "", "")).Faults)}, []int{1, 1})

	var late *chroniktest.ControlError
	err := broker.Control(ctx, "wait", chroniktest.Members{"group": "g", "until": "ready", "timeout_ms": 10}, nil)
	equal(t, errors.As(err, &late) && late.Status == 408, true)

	must(broker.Send(ctx, "t", nil, "x"))
	for range subscribe(broker.Node, "g", "t").UntilEnd(ctx) {
		is(t, broker.Wait(ctx, "g", chroniktest.Stable))
		is(t, broker.Rebalance(ctx, "g"))
		equal(t, must(broker.Evict(ctx, "g")) != "", true)
		break
	}
}

// recorder is a test whose failure and output the real test inspects.
type recorder struct {
	testing.TB
	failed bool
	output string
}

func (r *recorder) Failed() bool                    { return r.failed }
func (r *recorder) Error(args ...any)               { r.failed, r.output = true, r.output+fmt.Sprint(args...) }
func (r *recorder) Fatal(args ...any)               { r.Error(args...) }
func (r *recorder) Logf(format string, args ...any) { r.output += fmt.Sprintf(format, args...) }

func TestClosedBrokerIsVerified(t *testing.T) {
	for _, fires := range []bool{false, true} {
		test := new(recorder)
		t.Run(fmt.Sprint(fires), func(t *testing.T) {
			test.TB = t
			broker := chroniktest.NewBroker(test)
			must(broker.Fault(t.Context(), chroniktest.Rule{API: "ApiVersions", DelayMs: 1}))
			if fires {
				askVersions(t, must(net.Dial("tcp", broker.BootstrapServers)))
			}
			is(t, broker.Close())
		})
		equal(t, []bool{test.failed, strings.Contains(test.output, "never fired")}, []bool{!fires, !fires})
	}
}

func TestBrokerCreatesTopics(t *testing.T) {
	broker := chroniktest.NewBroker(t, chronik.Settings{"create.topics": "orders:4:1", "auto.create.topics.enable": "false"})
	equal(t, must(broker.FindOffset(t.Context(), "orders", 3, chronik.OffsetEnd)), int64(0))

	for _, entry := range []string{"orders:4:3", "orders;4", "orders:x"} {
		err := failure(chroniktest.Start(chronik.Settings{"create.topics": entry}))
		equal(t, strings.Contains(fmt.Sprint(err), "create.topics: '"+entry+"'"), true)
	}
}

func TestBrokerServesAWholeRun(t *testing.T) {
	ctx, broker, test := context.Background(), must(chroniktest.Start()), new(recorder)
	t.Run("unfired", func(t *testing.T) {
		test.TB = t
		broker.Use(test)
		must(broker.Send(ctx, "t", nil, "x"))
		must(broker.Chaos(ctx, 7))
		must(broker.Fault(ctx, chroniktest.Rule{API: "Produce", Topic: "misspelt", Drop: true}))
	})
	for _, wanted := range []string{"misspelt", "the broker's log", "seed of chaos: 7"} {
		equal(t, test.failed && strings.Contains(test.output, wanted), true)
	}

	idle := new(recorder)
	t.Run("idle chaos", func(t *testing.T) {
		idle.TB = t
		other := must(chroniktest.Start())
		t.Cleanup(func() { is(t, other.Close()) })
		other.Use(idle)
		must(other.Chaos(ctx, 7))
	})
	equal(t, strings.Contains(idle.output, "chaos has injected no fault"), true)

	whole := t
	t.Run("next", func(t *testing.T) {
		broker.Use(t)
		parallel := &recorder{TB: whole}
		broker.Use(parallel)
		equal(t, strings.Contains(parallel.output, "another test is using"), true)

		equal(t, len(must(broker.Records(ctx, "t", 0))), 0)
		err := must(broker.Fault(ctx, chroniktest.Rule{API: "Fetch", DelayMs: 1})).Clear(ctx)
		equal(t, strings.Contains(fmt.Sprint(err), "never fired"), true)
	})
	is(t, broker.Close())
}
