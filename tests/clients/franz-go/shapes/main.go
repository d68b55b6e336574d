// The reader with franz-go of tests/clients/test_shapes.py, which describes its arguments and output.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	levels := map[string]kgo.IsolationLevel{"read_committed": kgo.ReadCommitted(), "read_uncommitted": kgo.ReadUncommitted()}
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.ConsumerGroup(os.Args[2]),
		kgo.FetchIsolationLevel(levels[os.Args[2]]), kgo.ConsumeTopics(os.Args[3:]...))

	for err == nil {
		fetches := client.PollFetches(context.Background())
		fetches.EachRecord(func(r *kgo.Record) { fmt.Printf("%s %d %x %d\n", r.Topic, r.Offset, r.Key, len(r.Value)) })
		err = fetches.Err()
	}
	log.Fatal(err)
}
