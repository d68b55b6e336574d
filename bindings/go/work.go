package chronik

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	letterTopic        = "errors.deadletterqueue.topic.name"
	letterHeadersBytes = 128 << 10
	retryTime          = 30 * time.Second
	retryPause         = 50 * time.Millisecond
	outagePause        = time.Second
)

// Queue is a job queue with safe defaults, which chronik-queues(7) lists. It needs no closing.
//
// A job may take any time. It gets ten attempts with growing delays, and then stays in the topic dlq.NAME for ever.
// Retention deletes only finished jobs. A job that is running at a crash runs again.
type Queue struct {
	node     *Node
	name     string // of the topic and of the share group
	settings Settings
}

// QueueCounts counts the jobs of a [Queue].
type QueueCounts struct {
	Waiting, Running int64
	Delayed          int64 // they wait for their next attempt, or for their dead letter
	Dead             int64
	Trouble          string // why the queue stalls, or ""
}

// Queue opens a job queue, and creates its topics if they are missing. The settings are those of its workers, and may be nil.
// An existing topic whose options could lose jobs is [EINVAL], which names the options to set.
func (n *Node) Queue(ctx context.Context, name string, settings Settings) (*Queue, error) {
	q := &Queue{n, name, Settings{
		"lock.renew.ms":                             "-1",
		"max.poll.interval.ms":                      "2147483647",
		"max.poll.records":                          "1",
		"share.auto.offset.reset":                   "earliest",
		"share.delivery.count.limit":                "10",
		"share.redelivery.delay.ms":                 "10000",
		"share.redelivery.delay.max.ms":             "3600000",
		"share.renew.acknowledge.enable":            "true",
		"errors.deadletterqueue.copy.record.enable": "true",
		letterTopic:                                 "dlq." + name,
	}}
	maps.Copy(q.settings, settings)
	if name == "" || q.settings[letterTopic] == "" {
		return nil, invalid("a queue and its dead-letter topic need names")
	}

	jobs, err := q.setUp(ctx, name, Settings{"cleanup.policy": "delete", "retention.group": name}, Settings{})
	if err != nil {
		return nil, err
	}

	letterBytes := min(2*jobs.figure("max.message.bytes")+letterHeadersBytes, math.MaxInt32)
	needed := Settings{"cleanup.policy": "delete", "errors.deadletterqueue.group.enable": "true", "retention.bytes": "-1", "retention.ms": "-1"}
	if _, err := q.setUp(ctx, q.settings[letterTopic], needed, Settings{"max.message.bytes": strconv.FormatInt(letterBytes, 10)}); err != nil {
		return nil, err
	}
	return q, nil
}

func (q *Queue) setUp(ctx context.Context, topic string, needed, initial Settings) (Description, error) {
	maps.Copy(initial, needed)
	found, err := withRetries(ctx, func() (Description, error) {
		found, err := q.node.DescribeTopic(ctx, topic)
		if !errors.Is(err, EUNKNOWNTOPIC) {
			return found, err
		}
		if err := q.node.CreateTopic(ctx, topic, &TopicOptions{Settings: initial}); err != nil {
			return found, err
		}
		return q.node.DescribeTopic(ctx, topic)
	})
	if err != nil {
		return found, err
	}
	return found, checkQueueTopic(topic, found, needed)
}

// withRetries waits while another caller creates a topic, or the node has just started.
func withRetries(ctx context.Context, describe func() (Description, error)) (Description, error) {
	for began := time.Now(); ; time.Sleep(retryPause) {
		found, err := describe()
		transient := hasCode(err, ECOORDINATORLOADING, ECOORDINATORUNAVAILABLE, ELEADERUNAVAILABLE, ENOTCOORDINATOR, ESTORAGE, ETIMEDOUT, ETOPICEXISTS)
		if !transient || ctx.Err() != nil || time.Since(began) > retryTime {
			return found, err
		}
	}
}

func checkQueueTopic(topic string, found Description, needed Settings) error {
	var lacking []string
	for _, name := range slices.Sorted(maps.Keys(needed)) {
		if found.Values[name] != needed[name] {
			lacking = append(lacking, name+"="+needed[name])
		}
	}
	if lacking == nil {
		return nil
	}
	return invalid("the existing topic %s could lose jobs. Alter it to have %s", topic, strings.Join(lacking, ", "))
}

// Enqueue adds jobs as [Node.Produce] does, and returns the first one's offset when all are durable.
func (q *Queue) Enqueue(ctx context.Context, jobs ...Record) (int64, error) {
	return q.node.Produce(ctx, q.name, AnyPartition, jobs...)
}

// Work calls the handler with each job, in so many goroutines. A nil accepts the job, and an error or a panic releases it,
// unless the handler has answered it. Failed jobs and outages go to the node's logger.
//
// When the context ends, Work waits for the running jobs, and returns nil. For SIGTERM, use [os/signal.NotifyContext].
// A wrong setting or a closed node ends it with an error.
func (q *Queue) Work(ctx context.Context, goroutines int, handler func(*Job) error) (first error) {
	if goroutines < 1 || handler == nil {
		return invalid("Work needs a handler, and at least one goroutine")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	results := make(chan error)
	for range goroutines {
		go func() { results <- q.workThroughOutages(ctx, handler) }()
	}
	for range goroutines {
		if err := <-results; first == nil {
			first = err
		}
		cancel()
	}
	return first
}

func (q *Queue) workThroughOutages(ctx context.Context, handler func(*Job) error) error {
	for ctx.Err() == nil {
		err := q.work(ctx, handler)
		if err == nil || hasCode(err, EFENCED, EGROUPNOTFOUND, EINVAL, EINVALIDCONFIG, EINVALIDGROUP, EINVALIDREQUEST,
			ESHUTDOWN, EUNSUPPORTED, EUNSUPPORTEDVERSION) {
			return err
		}

		q.logger().Warn("a worker tries again", "error", err)
		select {
		case <-ctx.Done():
		case <-time.After(outagePause):
		}
	}
	return nil
}

// work returns nil when the context has ended.
func (q *Queue) work(ctx context.Context, handler func(*Job) error) error {
	w, err := q.node.NewWorker(q.name, q.settings, q.name)
	if err != nil {
		return err
	}
	defer w.Close()

	for err == nil && ctx.Err() == nil {
		var job *Job
		if job, err = w.Next(ctx); err == nil {
			err = q.run(context.WithoutCancel(ctx), w, job, handler)
		} else if ctx.Err() != nil {
			return nil
		}
	}
	return err
}

func (q *Queue) run(ctx context.Context, w *Worker, job *Job, handler func(*Job) error) (err error) {
	if crash := guard("the handler", func() { err = handler(job) }); crash != nil {
		err = errors.Join(crash, crash.Cause)
	}

	if err == nil {
		err = job.Accept()
	} else {
		q.logger().Warn("a job has failed", "offset", job.offset, "attempt", job.Deliveries, "error", err)
		err = job.Release(GroupDelay)
	}

	if err != nil && !errors.Is(err, ERECORDSTATE) { // the handler has answered, or the commit reports the lost lock
		return err
	}
	return w.Commit(ctx)
}

func (q *Queue) logger() *slog.Logger {
	if own := q.node.events.logger; own != nil {
		return own.With("queue", q.name)
	}
	return slog.Default().With("source", "chronik", "queue", q.name)
}

// Counts counts the unfinished and the dead jobs.
func (q *Queue) Counts(ctx context.Context) (QueueCounts, error) {
	group, err := withRetries(ctx, func() (Description, error) { return q.node.DescribeGroup(ctx, q.name) })
	if err != nil && !errors.Is(err, EGROUPNOTFOUND) {
		return QueueCounts{}, err
	}

	unread, err := q.countUnread(ctx, q.name, group.Partitions)
	if err != nil {
		return QueueCounts{}, err
	}

	dead, err := q.countUnread(ctx, q.settings[letterTopic], nil)
	if err != nil {
		return QueueCounts{}, err
	}
	return QueueCounts{group.figure("waiting") + unread, group.figure("locked"), group.figure("delayed") + group.figure("archiving"),
		dead, group.Values["trouble"]}, nil
}

// countUnread counts the records of the partitions in which a group has not begun.
func (q *Queue) countUnread(ctx context.Context, topic string, group []Partition) (count int64, err error) {
	found, err := q.node.DescribeTopic(ctx, topic)
	for _, p := range found.Partitions {
		if !slices.ContainsFunc(group, func(g Partition) bool { return g.Topic == topic && g.Partition == p.Partition && g.Offset >= 0 }) {
			count += p.End - p.Start
		}
	}
	return count, err
}

// figure returns 0 for a missing value.
func (d Description) figure(name string) int64 {
	value, _ := strconv.ParseInt(d.Values[name], 10, 64)
	return value
}

func hasCode(err error, codes ...Code) bool {
	return slices.ContainsFunc(codes, func(code Code) bool { return errors.Is(err, code) })
}
