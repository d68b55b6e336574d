// The load of tests/bench/machine on etcd, through etcd's own client. The arguments are the members' addresses.
// For each line "put MS CALLS" it keeps so many puts of 100 bytes under way at the leader, and prints their number and the seconds.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func leader() *etcd.Client {
	for {
		for _, address := range os.Args[1:] {
			client := must(etcd.New(etcd.Config{Endpoints: []string{address}}))
			if status := must(client.Status(ctx, address)); status.Leader == status.Header.MemberId {
				return client
			}
			client.Close()
		}
	}
}

func load(client *etcd.Client, length time.Duration, calls int) {
	var puts atomic.Int64
	var writers sync.WaitGroup
	value := strings.Repeat("v", 100)
	before := must(client.Get(ctx, "0")).Header.Revision
	began := time.Now()
	for i := 0; i < calls; i++ {
		writers.Add(1)
		go func(key string) {
			defer writers.Done()
			for time.Since(began) < length {
				must(client.Put(ctx, key, value))
				puts.Add(1)
			}
		}(fmt.Sprint(i))
	}
	writers.Wait()
	seconds := time.Since(began).Seconds()
	if must(client.Get(ctx, "0")).Header.Revision != before+puts.Load() {
		log.Fatal("the revision does not count all puts")
	}
	fmt.Println(puts.Load(), seconds)
}

func main() {
	client := leader()
	for {
		var verb string
		var ms, calls int
		if _, err := fmt.Scan(&verb, &ms, &calls); err != nil {
			return
		}
		load(client, time.Duration(ms)*time.Millisecond, calls)
	}
}
