// A service on franz-go. Its arguments are the bug, "broken" or "correct", and the broker.
// The broken one commits its orders before it has charged them.
package main

import (
	"context"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	ctx, isBroken := context.Background(), os.Args[2] == "broken"
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[3]), kgo.ConsumerGroup("billing"), kgo.ServerSideBalancer(),
		kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), kgo.DefaultProduceTopic("charges"))
	if err != nil {
		log.Fatal(err)
	}

	commit := func(orders []*kgo.Record) {
		if err := client.CommitRecords(ctx, orders...); err != nil {
			log.Print(err)
		}
	}

	for {
		orders := client.PollFetches(ctx).Records()
		if isBroken {
			commit(orders)
		}

		for _, order := range orders {
			if err := client.ProduceSync(ctx, kgo.SliceRecord(order.Value)).FirstErr(); err != nil {
				log.Fatal(err)
			}
		}

		if !isBroken {
			commit(orders)
		}
	}
}
