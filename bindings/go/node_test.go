package chronik_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	chronik "chronik.example/chronik.git/bindings/go"
	"chronik.example/chronik.git/bindings/go/chroniktest"
)

func TestRecordsComeBackWhole(t *testing.T) {
	ctx, n := t.Context(), open(t, nil)
	is(t, n.CreateTopic(ctx, "t", &chronik.TopicOptions{Partitions: 3}))
	records := []chronik.Record{
		{Key: []byte("k\x00"), Value: []byte("a\x00b"), Headers: []chronik.Header{{Name: "h\x00", Value: []byte("1")}, {Name: "null"}, {Value: []byte{}}}},
		{},
		{Value: bytes.Repeat([]byte("large"), 50_000)},
		{Key: []byte{}, Value: []byte{}},
	}
	records = append(records, numbered(100)...)
	now := time.Now().UnixMilli()
	for i := range records {
		records[i].Time, records[i].Topic, records[i].Partition, records[i].Offset = time.UnixMilli(now+int64(i)), "t", 2, int64(i)
	}
	equal(t, must(n.Produce(ctx, "t", 2, records...)), int64(0))
	equal(t, collect(subscribe(n, "", "t").UntilEnd(ctx)), records)
	var batch chronik.Batch
	is(t, subscribe(n, "", "t").Poll(ctx, &batch))
	equal(t, slices.Collect(batch.All()), records)
	for i, r := range records {
		equal(t, []any{batch.Key(i), batch.Value(i), batch.Offset(i)}, []any{r.Key, r.Value, r.Offset})
	}
	equal(t, must(n.FindOffset(ctx, "t", 2, chronik.Since(records[7].Time))), int64(7))
	equal(t, must(n.FindOffset(ctx, "t", 2, chronik.Since(time.Time{}))), int64(0))
	equal(t, must(n.FindOffset(ctx, "t", 2, chronik.Since(time.Unix(1<<60, 0)))), int64(len(records)))
}

func TestABatchIsBounded(t *testing.T) {
	ctx, n := t.Context(), open(t, nil)
	const count = 20
	for i := range count {
		must(n.Produce(ctx, "t", chronik.AnyPartition, chronik.Record{Value: bytes.Repeat([]byte{byte(i)}, 1_000_000), Headers: []chronik.Header{{Name: fmt.Sprint(i)}}}))
	}
	c := must(n.NewConsumer(&chronik.ConsumerOptions{Settings: chronik.Settings{"fetch.max.bytes": "50000000"}}))
	is(t, c.Subscribe("t", 0, chronik.OffsetStart))
	var batch chronik.Batch
	for next := 0; next < count; {
		is(t, c.Poll(ctx, &batch))
		equal(t, batch.Len() < count, true)
		for r := range batch.All() {
			equal(t, bytes.Count(r.Value, []byte{byte(next)}), 1_000_000)
			equal(t, []any{r.Key, r.Headers, r.Offset}, []any{[]byte(nil), []chronik.Header{{Name: fmt.Sprint(next)}}, int64(next)})
			next++
		}
	}
}

func TestTopics(t *testing.T) {
	ctx, n := t.Context(), open(t, nil)
	is(t, n.CreateTopic(ctx, "t", &chronik.TopicOptions{Settings: chronik.Settings{"retention.ms": "1000000000"}}))
	is(t, n.CreateTopic(ctx, "t", nil), chronik.ETOPICEXISTS)
	is(t, n.CreateTopic(ctx, "wide", &chronik.TopicOptions{Replication: 3}), chronik.EINVALIDREPLICATION)
	is(t, n.AlterTopic(ctx, "t", &chronik.TopicOptions{Partitions: 2}))
	equal(t, must(n.ProduceAt(ctx, "t", 1, 0, numbered(2)...)), int64(2))
	end, err := n.ProduceAt(ctx, "t", 1, 0, numbered(1)...)
	is(t, err, chronik.ECONFLICT)
	equal(t, end, int64(2))
	d := must(n.DescribeTopic(ctx, "t"))
	equal(t, d.Partitions[1], chronik.Partition{Topic: "t", Partition: 1, Offset: -1, End: 2})
	equal(t, d.Values["retention.ms"], "1000000000")
	equal(t, must(n.Stats(ctx))["chronik_partitions"], "2")
	is(t, n.DeleteTopic(ctx, "t"))
	is(t, failure(n.DescribeTopic(ctx, "t")), chronik.EUNKNOWNTOPIC)
}

func TestAPartlyStoredCallIsUncertain(t *testing.T) {
	ctx, n := t.Context(), open(t, nil)
	is(t, n.CreateTopic(ctx, "t", &chronik.TopicOptions{Partitions: 8, Settings: chronik.Settings{"max.message.bytes": "1000"}}))
	records := []chronik.Record{{Key: []byte("large"), Value: make([]byte, 2000)}}
	is(t, failure(n.Produce(ctx, "t", chronik.AnyPartition, records...)), chronik.EMESSAGETOOLARGE)
	for _, r := range numbered(8) {
		records = append(records, chronik.Record{Key: r.Value})
	}
	is(t, failure(n.Produce(ctx, "t", chronik.AnyPartition, records...)), chronik.EMESSAGETOOLARGE, chronik.ErrUncertain)
	equal(t, len(collect(subscribe(n, "", "t").UntilEnd(ctx))) > 0, true)
}

func TestArgumentsAreNeverCut(t *testing.T) {
	ctx, n, one := t.Context(), open(t, nil), chronik.Record{}
	is(t, n.CreateTopic(ctx, "t", nil))
	for _, err := range []error{
		failure(n.Produce(ctx, "t\x00x", 0, one)),
		failure(n.Produce(ctx, "t", math.MaxInt-math.MaxInt32, one)),
		failure(n.Produce(ctx, "t", 0)),
		failure(n.Produce(ctx, "t", 0, chronik.Record{Time: time.Unix(1<<60, 0)})),
		failure(n.Produce(ctx, "t", 0, chronik.Record{Time: time.UnixMilli(-1)})),
		failure(n.ProduceAt(ctx, "t", 0, 0, chronik.Record{Time: time.Unix(-1e9, 0)})),
		failure(must(openWAL(t, nil).OpenLog(ctx, 1)).Append(ctx, chronik.Record{Time: time.Unix(-1, 0)})),
		failure(must(open(t, plain).NewMachine("m", new(text), nil)).ProposeAt(ctx, -1, nil)),
		failure(n.NewWorker("w", nil)),
		n.CreateTopic(ctx, "u", &chronik.TopicOptions{Replication: 1<<16 + 1}),
		n.CreateTopic(ctx, "u", &chronik.TopicOptions{Settings: chronik.Settings{"retention.ms": "1\x000"}}),
		failure(n.SQL(ctx, "SELECT 1\x00")),
		failure(n.SQL(ctx, "SELECT ?", uint64(math.MaxUint64))),
		failure(n.NewConsumer(&chronik.ConsumerOptions{Group: "g\x00"})),
		failure(chronik.Open(ctx, t.TempDir()+"\x00x", nil)),
		failure(chronik.Open(ctx, t.TempDir(), options(chronik.Settings{"no.such.option": "1"}))),
		failure(chronik.OpenWAL(ctx, t.TempDir()+"\x00x", nil)),
		new(chronik.Job).Accept(),
	} {
		is(t, err, chronik.EINVAL)
	}
	equal(t, must(n.FindOffset(ctx, "t", 0, chronik.OffsetEnd)), int64(0))
}

func TestZeroHandlesAreClosed(t *testing.T) {
	ctx := t.Context()
	for _, err := range []error{
		failure(new(chronik.Node).Stats(ctx)), new(chronik.Node).WaitReady(ctx), failure(new(chronik.Consumer).Next(ctx)),
		failure(new(chronik.Worker).Next(ctx)), new(chronik.Producer).Abort(ctx), failure(new(chronik.Machine).Read(ctx)),
		failure(new(chronik.WAL).Append(ctx, 1, nil)), failure(new(chronik.Log).Append(ctx, chronik.Record{})), new(chronik.Store).Remove(ctx, "k"),
	} {
		is(t, err, chronik.ErrClosed)
	}
}

func TestOneNodeForADirectory(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	n := must(chronik.Open(ctx, dir, options(nil)))
	must(n.Produce(ctx, "t", chronik.AnyPartition, numbered(3)...))
	is(t, failure(chronik.Open(ctx, dir, nil)), chronik.EBUSY)
	is(t, failure(chronik.Fsck(ctx, dir, 0)), chronik.EBUSY)
	is(t, n.Shutdown(ctx))
	equal(t, len(must(chronik.Fsck(ctx, dir, 0))) > 0, true)
	n = must(chronik.Open(ctx, dir, nil))
	defer n.Close()
	equal(t, values(subscribe(n, "", "t").UntilEnd(ctx)), "012")
}

func TestLogAndEvents(t *testing.T) {
	var log text
	n := must(chronik.Open(t.Context(), t.TempDir(), &chronik.Options{Settings: options(nil).Settings, Logger: slog.New(slog.NewTextHandler(&log, nil))}))
	var kinds []chronik.EventKind
	for event := range n.Events(t.Context()) {
		if event.Kind != chronik.EventProgress {
			kinds = append(kinds, event.Kind)
		}
		if event.Kind == chronik.EventReady {
			is(t, n.Close())
		}
	}
	equal(t, kinds, []chronik.EventKind{chronik.EventReady, chronik.EventStopped})
	equal(t, strings.Contains(log.String(), "level=INFO"), true)
}

type writer func()

func (w writer) Write(p []byte) (int, error) {
	w()
	return len(p), nil
}

func TestABrokenLoggerStopsNothing(t *testing.T) {
	for _, fail := range []func(){runtime.Goexit, func() { panic("broken") }} {
		var once sync.Once
		logger := slog.New(slog.NewTextHandler(writer(func() { once.Do(fail) }), nil))
		is(t, must(chronik.Open(t.Context(), t.TempDir(), &chronik.Options{Settings: options(nil).Settings, Logger: logger})).Shutdown(t.Context()))
	}
}

func TestCloseEndsCalls(t *testing.T) {
	ctx, n := t.Context(), open(t, nil)
	c, w, p := subscribe(n, "", "empty"), must(n.NewWorker("w", nil, "empty")), must(n.NewProducer("p", nil))
	next, job := background(func() error { return failure(c.Next(ctx)) }), background(func() error { return failure(w.Next(ctx)) })
	producing := make(chan struct{})
	produce := background(func() error {
		for i := 0; ; i++ {
			if _, err := n.Produce(ctx, "t", chronik.AnyPartition, numbered(1)...); err != nil {
				return err
			} else if i == 0 {
				close(producing)
			}
		}
	})
	<-producing
	is(t, n.Close())
	for _, err := range []error{<-next, <-job, failure(p.Start(ctx)), c.Commit(ctx), c.Seek("", 0, 0), failure(n.NewConsumer(nil))} {
		is(t, err, chronik.ErrClosed, chronik.ESHUTDOWN)
	}
	equal(t, errors.Is(<-produce, chronik.ErrClosed), true)
	equal(t, n.Address("kafka"), "")
}

func TestProducersWaitForRoom(t *testing.T) {
	ctx, n := t.Context(), open(t, chronik.Settings{"calls.records.bytes": "1", "calls.answers.bytes": "1"})
	is(t, n.CreateTopic(ctx, "t", nil))
	var results []<-chan error
	for range 20 {
		results = append(results,
			background(func() error { return failure(n.Produce(ctx, "t", 0, numbered(2)...)) }),
			background(func() error { return failure(n.Request(ctx, "GET", "/ready", "")) }))
	}
	for _, result := range results {
		is(t, <-result)
	}
	equal(t, values(subscribe(n, "", "t").UntilEnd(ctx)), strings.Repeat("01", 20))
}

func TestWaitingTakesNoThread(t *testing.T) {
	const count = 300
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	ctx, n := t.Context(), open(t, nil)
	is(t, n.CreateTopic(ctx, "t", nil))
	threads := pprof.Lookup("threadcreate")
	before := threads.Count()
	var waiting sync.WaitGroup
	var results []<-chan error
	for range count {
		c := subscribe(n, "", "t")
		waiting.Add(1)
		results = append(results, background(func() error {
			_, _, err := c.NextWithin(ctx, 50*time.Millisecond)
			waiting.Done()
			return errors.Join(err, failure(c.Next(ctx)))
		}))
	}
	waiting.Wait()
	must(n.Produce(ctx, "t", 0, numbered(1)...))
	for _, result := range results {
		is(t, <-result)
	}
	if made := threads.Count() - before; made > count/3 {
		t.Fatalf("%d waiting goroutines have made %d threads", count, made)
	}
}

func TestCloseLeavesNoGoroutine(t *testing.T) {
	before := runtime.NumGoroutine()
	n := open(t, plain)
	must(must(n.NewMachine("m", new(text), nil)).Read(t.Context()))
	is(t, errors.Join(n.Close(), open(t, nil).Close(), openWAL(t, nil).Close()))
	eventually(t, func() bool { return runtime.NumGoroutine() <= before })
}

// askVersions sends Kafka's ApiVersions, and checks the answer's correlation id and error code.
func askVersions(t *testing.T, conn net.Conn) {
	defer conn.Close()
	must(conn.Write([]byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 0, 0}))
	answer := make([]byte, 10)
	must(io.ReadFull(conn, answer))
	equal(t, answer[4:], []byte{0, 0, 0, 7, 0, 0})
}

func TestKafkaPort(t *testing.T) {
	var broker *chroniktest.Broker
	t.Run("open", func(t *testing.T) {
		broker = chroniktest.NewBroker(t, options(nil).Settings, chronik.Settings{"num.partitions": "4"})
		askVersions(t, must(net.Dial("tcp", broker.BootstrapServers)))
		is(t, broker.CreateTopic(t.Context(), "t", nil))
		equal(t, len(must(broker.DescribeTopic(t.Context(), "t")).Partitions), 4)
	})
	is(t, failure(broker.Stats(t.Context())), chronik.ErrClosed)
}

func TestBrokerSettingsWinInEachSpelling(t *testing.T) {
	for _, name := range []string{"offsets.topic.num.partitions", "--offsets-topic-num-partitions", "CHRONIK_OFFSETS_TOPIC_NUM_PARTITIONS"} {
		broker := chroniktest.NewBroker(t, options(nil).Settings, chronik.Settings{name: "2"})
		response := must(broker.Request(t.Context(), "GET", "/admin/options?prefix=offsets.topic.num.partitions", ""))
		equal(t, strings.Contains(string(response.Body), `"2"`), true)
	}
}

func TestServe(t *testing.T) {
	skipIfShared(t, "chronik_node_serve")
	pair := must(syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0))
	server, client := os.NewFile(uintptr(pair[0]), ""), os.NewFile(uintptr(pair[1]), "")
	defer client.Close()
	n := open(t, nil)
	is(t, n.Serve(server, chronik.Settings{"advertised.addr": "127.0.0.1:1"}))
	server.Close()
	askVersions(t, must(net.FileConn(client)))
	is(t, n.Serve(server, nil), chronik.EINVAL)
}

func TestSearch(t *testing.T) {
	ctx, n := t.Context(), open(t, nil)
	must(n.Produce(ctx, "hay", chronik.AnyPartition, numbered(3)...))
	hit := chronik.Record{Key: []byte("pin"), Value: []byte("\x00\xff"), Time: time.UnixMilli(time.Now().UnixMilli()), Topic: "t"}
	must(n.Produce(ctx, "t", chronik.AnyPartition, hit))
	found := must(n.Search(ctx, "*", "pin"))
	equal(t, []any{found.Hits, found.Total, found.Exact}, []any{[]chronik.Record{hit}, int64(1), true})
	is(t, failure(n.Search(ctx, "none", "pin")), chronik.EUNKNOWNTOPIC)
}

func TestSQL(t *testing.T) {
	ctx, n := t.Context(), open(t, nil)
	must(n.Produce(ctx, "t", chronik.AnyPartition, chronik.Record{Value: []byte(`{"n":7}`)}))
	r := must(n.SQL(ctx, "SELECT n + ? AS n, ?, ?, ?, ?, ? FROM t", uint8(1), 0.5, "ä\x00", []byte{255}, nil, true))
	equal(t, r.Rows, [][]any{{int64(8), 0.5, "ä\x00", []byte{255}, nil, int64(1)}})
	equal(t, r.Columns[0], "n")
	const counting = "WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM c) "
	count, parts := 0, collect(n.SQLParts(ctx, counting+"SELECT i FROM c LIMIT ?", 30000))
	for _, part := range parts {
		count += len(part.Rows)
	}
	equal(t, []any{count, len(parts) > 1}, []any{30000, true})
	equal(t, errors.Is(failure(n.SQL(soon(t), counting+"SELECT max(i) FROM c")), chronik.ETIMEDOUT), true)
	for _, err := range n.SQLParts(ctx, "SELECT * FROM missing") {
		is(t, err, chronik.EUNKNOWNTOPIC)
	}
}

func TestSQLParameters(t *testing.T) {
	ctx, n, word, at := t.Context(), open(t, nil), "a", time.UnixMilli(time.Now().UnixMilli()).In(time.FixedZone("", 3600))
	r := must(n.SQL(ctx, "SELECT ?, ?, ?, ?, ?, ?, ?", []byte(nil), []byte{}, &word, (*int)(nil), sql.NullInt64{Int64: 3, Valid: true},
		sql.NullString{}, (*sql.NullString)(nil)))
	equal(t, r.Rows, [][]any{{nil, []byte{}, "a", nil, int64(3), nil, nil}})
	must(n.Produce(ctx, "t", chronik.AnyPartition, chronik.Record{Time: at.Add(-time.Millisecond)}, chronik.Record{Time: at}))
	equal(t, must(n.SQL(ctx, "SELECT _offset FROM t WHERE _timestamp >= ?", &at)).Rows, [][]any{{int64(1)}})
	for statement, count := range map[string]int{"SELECT 1": 0, "SELECT ?, '?:9' -- ?": 1, "SELECT $2, $1, $1::text": 2, "SELECT ?2, ?": 3,
		"SELECT :a, @b, :a": 2, "SELECT /* ' */ ?, ''": 1} {
		must(n.SQL(ctx, statement, make([]any, count)...))
		is(t, failure(n.SQL(ctx, statement, make([]any, count+1)...)), chronik.EINVAL)
	}
}

func TestSQLAnswersAlikeWithAnyContext(t *testing.T) {
	n := open(t, nil)
	must(n.Produce(t.Context(), "t", chronik.AnyPartition, chronik.Record{Value: []byte(`{"n":7}`)}))
	for _, statement := range []string{"SELECT * FROM t", "SELECT absent FROM t", "SELECT n FROM t WHERE n = 0", "SHOW TABLES", "show views",
		"DESCRIBE t", "EXPLAIN SELECT n FROM t", "", "-- a\n/* b */ DROP MATERIALIZED VIEW IF EXISTS v"} {
		equal(t, fmt.Sprint(n.SQL(t.Context(), statement)), fmt.Sprint(n.SQL(context.Background(), statement)))
	}
	for _, ctx := range []context.Context{t.Context(), context.Background()} {
		_, err := n.SQL(ctx, "WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM c) SELECT ? FROM c", make([]byte, 1<<20))
		equal(t, errors.Is(err, chronik.ETOOLARGE), true)
	}
}

func TestAdministration(t *testing.T) {
	ctx, n := t.Context(), open(t, chronik.Settings{"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"})
	must(n.Produce(ctx, "t", chronik.AnyPartition, numbered(1)...))
	is(t, n.SetUser(ctx, "alice", "secret"))
	status := func() int { return must(n.RequestAs(ctx, "User:alice", "POST", "/t/_search", "{}")).Status }
	acl := chronik.ACL{User: "alice", Operation: "read", Topic: "t"}
	is(t, n.AddACL(ctx, acl))
	equal(t, status(), 200)
	is(t, n.RemoveACL(ctx, acl))
	equal(t, status(), 403)
	is(t, n.DeleteUser(ctx, "alice"))
	is(t, n.DeleteUser(ctx, "alice"), chronik.ENOTFOUND)
	equal(t, bytes.Contains(must(n.Request(ctx, "GET", "/openapi.json", "")).Body, []byte(`"openapi"`)), true)
	is(t, n.ChangeCluster(ctx, chronik.ClusterAdd, 2), chronik.EUNSUPPORTED)
	is(t, failure(n.RecoverCluster(ctx, 0, 2)), chronik.EUNSUPPORTED)
}

func TestUndo(t *testing.T) {
	ctx, n := t.Context(), open(t, chronik.Settings{"undo.ms": "3600000"})
	has := func(report, part string) { t.Helper(); equal(t, bytes.Contains([]byte(report), []byte(part)), true) }
	must(n.Produce(ctx, "t", chronik.AnyPartition, numbered(3)...))
	has(must(n.PreviewDeletion(ctx, "t")), `"restorable_for_ms":3600000`)
	has(must(n.PreviewExpiry(ctx, "t", nil)), `"messages":0`)
	has(must(n.PreviewExpiry(ctx, "t", chronik.Settings{"retention.bytes": "0"})), `"messages":3`)
	is(t, n.DeleteTopic(ctx, "t"))
	has(must(n.RestoreTopic(ctx, "t", chronik.RestoreOptions{DryRun: true})), `"messages":3`)
	has(must(n.DeletedTopics(ctx)), `"topic":"t"`)
	deleted := must(n.ListDeletedTopics(ctx))[0]
	equal(t, []any{deleted.Topic, deleted.Partitions, deleted.Messages, deleted.Until.Sub(deleted.Deleted).Hours()}, []any{"t", 1, int64(3), 1.0})
	equal(t, len(deleted.ID), 22)
	is(t, n.CreateTopic(ctx, "t", nil))
	is(t, failure(n.RestoreTopic(ctx, "t", chronik.RestoreOptions{})), chronik.ETOPICEXISTS)
	must(n.Produce(ctx, "t", chronik.AnyPartition, numbered(1)...))
	must(subscribe(n, "g", "t").Next(ctx))
	is(t, failure(n.RestoreTopic(ctx, "t", chronik.RestoreOptions{Replace: true})), chronik.ESUBSCRIBED)
	has(must(n.RestoreTopic(ctx, "t", chronik.RestoreOptions{Replace: true, AcceptSkips: true})), `"replaced_id"`)
	is(t, n.PurgeTopic(ctx, "t", ""))
	is(t, n.PurgeTopic(ctx, "t", ""), chronik.EUNKNOWNTOPIC)
}

// reservePort binds a port without listening, so that only a node can take it.
func reservePort(t *testing.T) string {
	fd := must(syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0))
	t.Cleanup(func() { syscall.Close(fd) })
	is(t, syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	is(t, syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	return fmt.Sprint(must(syscall.Getsockname(fd)).(*syscall.SockaddrInet4).Port)
}

func TestCluster(t *testing.T) {
	skipIfShared(t, "cluster.peers")
	ctx := t.Context()
	var ports [3][3]string
	var peers []string
	for i := range ports {
		ports[i] = [3]string{reservePort(t), reservePort(t), reservePort(t)}
		peers = append(peers, "127.0.0.1:"+strings.Join(ports[i][:], ":"))
	}
	var nodes []*chronik.Node
	for i, p := range ports {
		n := must(chronik.Start(ctx, t.TempDir(), options(chronik.Settings{"node.id": fmt.Sprint(i + 1), "bind.addr": "127.0.0.1",
			"cluster.peers": strings.Join(peers, ","), "kafka.port": p[0], "wal.port": p[1], "raft.port": p[2]})))
		t.Cleanup(func() { is(t, n.Close()) })
		if nodes = append(nodes, n); i == 0 {
			is(t, n.WaitReady(soon(t)), context.DeadlineExceeded)
		}
	}
	for _, n := range nodes {
		is(t, n.WaitReady(ctx))
	}
	eventually(t, func() bool {
		c := must(nodes[0].DescribeCluster(ctx))
		return c.Self == 1 && c.Leader > 0 && c.Nodes[2] == "up" && c.Nodes[3] == "up"
	})
	var states [3]text
	for i, n := range nodes {
		must(n.Produce(ctx, "t", chronik.AnyPartition, chronik.Record{Key: []byte("k"), Value: []byte{'a' + byte(i)}}))
		equal(t, values(subscribe(n, "", "t").UntilEnd(ctx)), "abc"[:i+1])
		equal(t, must(must(n.NewMachine("m", &states[i], nil)).Propose(ctx, []byte{'a' + byte(i)})), int64(i))
		equal(t, states[i].String(), "abc"[:i+1])
	}
}
