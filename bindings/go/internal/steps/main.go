// Steps is the Go side of tests/bench/steps/steps.h, which describes the work and the output. tests/bench/interfaces runs it.
package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	chronik "chronik.example/chronik.git/bindings/go"
)

const rounds, few, picks, batch, firstN, page = 4, 100, 2000, 1000, 1000000, 100

var (
	ctx     = context.Background()
	records []chronik.Record
	began   time.Duration
	node    = sync.OnceValue(func() *chronik.Node { return must(chronik.Open(ctx, "node", nil)) })
)

func ok(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	ok(err)
	return value
}

func require(holds bool, why string) {
	if !holds {
		log.Fatal(why)
	}
}

func pick(i int) int { return (i + 1) * 7919 % len(records) }

func check(i int, value []byte) { require(bytes.Equal(value, records[i].Value), "a record differs") }

func checkAny(value []byte) { check(must(strconv.Atoi(string(value[5:12])))-firstN, value) }

func cpu() time.Duration {
	var usage syscall.Rusage
	ok(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func begin() { began = cpu() }

func done(step string, operations int) {
	fmt.Println(step, operations, (cpu() - began).Seconds())
	begin()
}

func repeat(step string, times int, work func(i int)) {
	for i := range times {
		work(i)
	}
	done(step, times)
}

func walSteps(name string) {
	wal := must(chronik.OpenWAL(ctx, name, nil))
	ok(wal.CreateStream(1))

	begin()
	for _, r := range records {
		must(wal.Append(ctx, 1, r.Value))
	}
	ok(wal.Sync(ctx))
	done("append", len(records))

	read := func(i int) { check(i, must(wal.Read(ctx, 1, uint64(i+1)))) }
	repeat("read", len(records), read)
	repeat("pick", picks, func(i int) { read(pick(i)) })
	repeat("truncate", few, func(i int) { ok(wal.Truncate(ctx, 1, uint64(len(records)-i-1))) })
	ok(wal.Close())
}

func logSteps(name string) {
	wal := must(chronik.OpenWAL(ctx, name, nil))
	stream := must(wal.OpenLog(ctx, 1))

	begin()
	for _, r := range records {
		must(stream.Append(ctx, r))
	}
	ok(wal.Sync(ctx))
	done("append", len(records))

	read := 0
	for r, err := range stream.UntilEnd(ctx, 0) {
		check(read, must(r, err).Value)
		read++
	}
	require(read == len(records), "records are missing")
	done("read", read)
	ok(wal.Close())
}

func produceAll(topic string, all []chronik.Record) {
	for some := range slices.Chunk(all, batch) {
		must(node().Produce(ctx, topic, 0, some...))
	}
}

func topicSteps(name string) {
	ok(node().CreateTopic(ctx, name, &chronik.TopicOptions{Partitions: 1}))
	producer := must(node().NewProducer(name, nil))
	must(producer.Start(ctx))

	begin()
	produceAll(name, records)
	done("produce", len(records))

	consumer := must(node().NewConsumer(nil))
	ok(consumer.Subscribe(name, 0, chronik.OffsetStart))
	repeat("consume", len(records), func(i int) { check(i, must(consumer.Next(ctx)).Value) })
	ok(consumer.Close())

	begin()
	repeat("constant", few, func(int) { require(must(node().SQL(ctx, "SELECT 1")).Rows[0][0] == int64(1), "the constant differs") })
	repeat("record", few, func(i int) {
		rows := must(node().SQL(ctx, "SELECT _value FROM "+name+" WHERE _offset = $1", pick(i))).Rows
		check(pick(i), []byte(rows[0][0].(string)))
	})
	check(pick(0), must(node().Search(ctx, name, strconv.Itoa(firstN+pick(0)))).Hits[0].Value)
	done("search", len(records))

	repeat("commit", few, func(i int) {
		require(must(node().Produce(ctx, name, 0, records[i])) == int64(len(records)+i), "a commit has the wrong offset")
	})
	repeat("transaction", few, func(i int) {
		must(producer.Send(ctx, name, 0, records[i]))
		ok(producer.Commit(ctx, chronik.NoPosition))
	})
	ok(producer.Close())
}

func jobSteps(name string, settings chronik.Settings) {
	queue := must(node().Queue(ctx, name, settings))

	begin()
	for some := range slices.Chunk(records, batch) {
		must(queue.Enqueue(ctx, some...))
	}
	done("enqueue", len(records))
	repeat("add", few, func(i int) { must(queue.Enqueue(ctx, records[i])) })

	working, stop := context.WithCancel(ctx)
	defer stop()
	finished := 0
	ok(queue.Work(working, 1, func(job *chronik.Job) error {
		checkAny(job.Value)
		if finished++; finished == few {
			stop()
		}
		return nil
	}))
	done("work", finished)
}

func scheduleSteps(name string) {
	queue, due, waiting := must(node().Queue(ctx, name, nil)), time.Now().Add(24*time.Hour), slices.Clone(records)
	id := func(i int) string { return string(records[pick(i)].Key) }
	schedule := func(i int) { ok(queue.Schedule(ctx, due, id(i), chronik.Record{Value: records[pick(i)].Value})) }
	for i := range waiting {
		waiting[i].Time = due
	}
	schedule(0)
	produceAll(name+".scheduled", waiting)
	require(must(queue.CountScheduled(ctx)) == int64(len(records)), "jobs are missing")

	begin()
	repeat("schedule", few, schedule)
	repeat("find", few, func(i int) { check(pick(i), must(queue.FindScheduled(ctx, id(i))).Value) })

	listed := 0
	for after, more := "", true; more; more = after != "" {
		found := must(queue.ListScheduled(ctx, after, page))
		for _, job := range found.Jobs {
			checkAny(job.Value)
		}
		after, listed = found.Next, listed+len(found.Jobs)
	}
	require(listed == len(records), "jobs are missing")
	done("list", listed)
	repeat("cancel", few, func(i int) { require(must(queue.Unschedule(ctx, id(i))), "a job is not cancelled") })
}

type state struct{ applied int }

func (s *state) Apply(_ int64, command []byte) error {
	checkAny(command)
	s.applied++
	return nil
}

func (s *state) Restore(int64, []byte) error { return nil }

func machineSteps(name string) {
	var applied state
	var proposers sync.WaitGroup
	machine := must(node().NewMachine(name, &applied, nil))
	must(machine.Read(ctx))

	begin()
	for first := range batch {
		proposers.Add(1)
		go func() {
			defer proposers.Done()
			for i := first; i < len(records); i += batch {
				must(machine.Propose(ctx, records[i].Value))
			}
		}()
	}
	proposers.Wait()
	done("propose", len(records))

	ok(machine.Close())
	require(applied.applied == len(records), "a command is not applied")
}

func main() {
	features := map[string]func(string){
		"wal": walSteps, "log": logSteps, "topic": topicSteps, "schedule": scheduleSteps, "machine": machineSteps,
		"queue":   func(name string) { jobSteps(name, nil) },
		"ordered": func(name string) { jobSteps(name, chronik.Settings{"share.order": "key"}) },
	}
	require(len(os.Args) == 4 && features[os.Args[1]] != nil, "usage: steps FEATURE EMPTY-DIRECTORY INPUT")

	for line := range bytes.Lines(must(os.ReadFile(os.Args[3]))) {
		key, value, _ := bytes.Cut(bytes.TrimSpace(line), []byte(" "))
		records = append(records, chronik.Record{Key: key, Value: value})
	}
	ok(os.Chdir(os.Args[2]))
	for round := range rounds {
		features[os.Args[1]]("t" + strconv.Itoa(round))
	}
}
