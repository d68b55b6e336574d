// franz-go as a member of a consumer group and of a share group. ../../test_groups.py describes its arguments and its output.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

func member(ctx context.Context, handle func(*kgo.Record), options ...kgo.Opt) {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ClientID("franz"), kgo.ConsumeTopics("events"))...)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(handle)
	}
}

func consume(r *kgo.Record) {
	fmt.Printf("franz read %s\n", r.Value)
}

func work(r *kgo.Record) {
	verb, status := "accepted", kgo.AckAccept
	if strings.HasPrefix(string(r.Value), "bad") {
		verb, status = "rejected", kgo.AckReject
	} else if strings.HasPrefix(string(r.Value), "retry") && r.DeliveryCount() == 1 {
		verb, status = "released", kgo.AckRelease
	}
	fmt.Printf("franz %s %s\n", verb, r.Value)
	r.Ack(status)
}

func main() {
	ctx, stop := context.WithCancel(context.Background())
	var members sync.WaitGroup
	members.Go(func() { member(ctx, consume, kgo.ConsumerGroup("readers"), kgo.ServerSideBalancer()) })
	members.Go(func() { member(ctx, work, kgo.ShareGroup("workers")) })
	_, _ = io.Copy(io.Discard, os.Stdin)
	stop()
	members.Wait()
}
