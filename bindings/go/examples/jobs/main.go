// Reads the jobs that are new to the group "workers", then appends so many more. Kill it at any time: it goes on where it was.
//
//	go run ./examples/jobs DIRECTORY COUNT
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	chronik "chronik.example/chronik.git/bindings/go"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: jobs DIRECTORY COUNT")
	}
	count, err := strconv.Atoi(os.Args[2])
	must(err)

	ctx := context.Background()
	settings := chronik.Settings{"group.initial.rebalance.delay.ms": "0"}
	node, err := chronik.Open(ctx, os.Args[1], &chronik.Options{Settings: settings})
	must(err)
	defer node.Close()

	workers, err := node.NewConsumer(&chronik.ConsumerOptions{Group: "workers"})
	must(err)
	must(workers.Subscribe("jobs", chronik.AnyPartition, chronik.OffsetStart))
	for job, err := range workers.UntilEnd(ctx) {
		must(err)
		fmt.Printf("read %d %s\n", job.Offset, job.Value)
		must(workers.Commit(ctx))
	}

	for i := range count {
		offset, err := node.Produce(ctx, "jobs", chronik.AnyPartition, chronik.Record{Value: []byte("job " + strconv.Itoa(i))})
		must(err)
		fmt.Println("produced", offset)
	}
	fmt.Println("done")
}
