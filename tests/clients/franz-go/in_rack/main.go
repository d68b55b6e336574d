// in_rack ADDRESS TOPIC RACK prints each record's partition and offset, for tests/cluster/test_rack_reads.py.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.ConsumeTopics(os.Args[2]), kgo.Rack(os.Args[3]))
	if err != nil {
		log.Fatal(err)
	}
	for {
		client.PollFetches(context.Background()).EachRecord(func(r *kgo.Record) { fmt.Println(r.Partition, r.Offset) })
	}
}
