package chronik

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	letterTopic        = "errors.deadletterqueue.topic.name"
	attemptLimit       = "share.delivery.count.limit"
	storedPrefix       = "retention.group." // of the group's options among the topic's settings
	letterHeadersBytes = 128 << 10
	retryTime          = 30 * time.Second
	retryPause         = 50 * time.Millisecond
	outagePause        = time.Second
)

// Queue is a job queue with safe defaults, which chronik-queues(7) lists. It needs no closing.
//
// A job may take any time. It gets ten attempts with growing delays, and then stays in the topic dlq.NAME for ever.
// Retention deletes only finished jobs. A job that is running at a crash runs again.
// During a job's last two attempts, Work takes no other job. So a job that crashes the process spares its neighbours.
type Queue struct {
	node     *Node
	name     string // of the topic and of the share group
	settings Settings
	atOpen   Description // of the topic
}

// QueueCounts counts the jobs of a [Queue].
type QueueCounts struct {
	Waiting, Running int64
	Delayed          int64  // they wait for their next attempt, or for their dead letter
	Dead             int64  // the dead letters since the last `chronik-ctl group retry`
	Trouble          string // why the queue stalls, or ""
}

// Queue opens a job queue, and creates its topics if they are missing. The settings are those of its workers, and may be nil.
// Work stores the given attempts, delays and dead-letter topic for all processes. An unknown setting is [EINVAL].
// An existing topic whose options could lose jobs is [EINVAL], which names the options to set.
func (n *Node) Queue(ctx context.Context, name string, settings Settings) (*Queue, error) {
	q := &Queue{node: n, name: name, settings: Settings{
		"lock.renew.ms":                             "-1",
		"max.poll.interval.ms":                      "2147483647",
		"max.poll.records":                          "1",
		"share.auto.offset.reset":                   "earliest",
		"share.renew.acknowledge.enable":            "true",
		"errors.deadletterqueue.copy.record.enable": "true",
	}}
	maps.Copy(q.settings, settings)
	if letters, given := settings[letterTopic]; name == "" || (given && letters == "") {
		return nil, invalid("a queue and its dead-letter topic need names")
	}

	if len(settings) > 0 {
		w, err := withRetries(ctx, func() (*Worker, error) { return n.NewWorker(name, q.settings, name) }) // checks the names, and stores nothing
		if err != nil {
			return nil, err
		}
		_ = w.Close()
	}

	jobs, err := q.setUp(ctx, name, q.jobSettings(), Settings{})
	if err != nil {
		return nil, err
	}
	q.atOpen = jobs
	q.settings[letterTopic] = cmp.Or(settings[letterTopic], jobs.Values[storedPrefix+letterTopic], "dlq."+name)

	needed, initial := q.letterSettings()
	if _, err := q.setUp(ctx, q.settings[letterTopic], needed, initial); err != nil {
		return nil, err
	}
	return q, nil
}

func (q *Queue) jobSettings() Settings {
	return Settings{"cleanup.policy": "delete", "retention.group": q.name}
}

func (q *Queue) letterSettings() (needed, initial Settings) {
	bytes := min(2*q.atOpen.figure("max.message.bytes")+letterHeadersBytes, math.MaxInt32)
	needed = Settings{"cleanup.policy": "delete", "errors.deadletterqueue.group.enable": "true", "retention.bytes": "-1", "retention.ms": "-1"}
	return needed, Settings{"max.message.bytes": strconv.FormatInt(bytes, 10)}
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
func withRetries[T any](ctx context.Context, call func() (T, error)) (T, error) {
	for began := time.Now(); ; time.Sleep(retryPause) {
		found, err := call()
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
	offset, err := q.node.Produce(ctx, q.name, AnyPartition, jobs...)
	if err == nil && offset == 0 {
		if err := q.protect(ctx); err != nil {
			return offset, errors.Join(err, ErrUncertain)
		}
	}
	return offset, err
}

// protect sets up a shared directory that was replaced. The broker itself protects the successor of a deleted topic.
func (q *Queue) protect(ctx context.Context) error {
	found, err := q.node.DescribeTopic(ctx, q.name)
	if err != nil || found.Values["retention.group"] == q.name {
		return err
	}
	if err := q.node.AlterTopic(ctx, q.name, &TopicOptions{Settings: q.jobSettings()}); err != nil {
		return err
	}

	needed, all := q.letterSettings()
	maps.Copy(all, needed)
	if err := q.node.CreateTopic(ctx, q.settings[letterTopic], &TopicOptions{Settings: all}); !errors.Is(err, ETOPICEXISTS) {
		return err
	}
	return q.node.AlterTopic(ctx, q.settings[letterTopic], &TopicOptions{Settings: all})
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

	var turn sync.Mutex
	results := make(chan error)
	for range goroutines {
		go func() { results <- q.workThroughOutages(ctx, &turn, handler) }()
	}
	for range goroutines {
		if err := <-results; first == nil {
			first = err
		}
		cancel()
	}
	return first
}

func (q *Queue) workThroughOutages(ctx context.Context, turn *sync.Mutex, handler func(*Job) error) error {
	for ctx.Err() == nil {
		err := q.work(ctx, turn, handler)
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
func (q *Queue) work(ctx context.Context, turn *sync.Mutex, handler func(*Job) error) error {
	settings, attempts := q.workerSettings(ctx)
	if settings["max.poll.records"] != "1" {
		turn = new(sync.Mutex) // the rest of a larger poll must not wait
	}

	w, err := q.node.NewWorker(q.name, settings, q.name)
	if err != nil {
		return err
	}
	defer w.Close()

	for err == nil && ctx.Err() == nil {
		err = q.runNext(ctx, w, turn, attempts, handler)
	}
	return err
}

// workerSettings returns the settings of a new worker, and the number of attempts. No default replaces a stored option.
func (q *Queue) workerSettings(ctx context.Context) (Settings, int) {
	found, err := q.node.DescribeTopic(ctx, q.name)
	if err != nil { // the worker reports an outage, and creates a deleted topic
		found = q.atOpen
	}

	settings := Settings{attemptLimit: "10", "share.redelivery.delay.ms": "10000", "share.redelivery.delay.max.ms": "3600000"}
	maps.DeleteFunc(settings, func(name, _ string) bool { return found.Values[storedPrefix+name] != "" })
	maps.Copy(settings, q.settings)

	attempts, _ := strconv.Atoi(cmp.Or(settings[attemptLimit], found.Values[storedPrefix+attemptLimit]))
	return settings, attempts
}

// runNext polls in its turn, since an attempt counts from the poll on. A job that is near its last attempt keeps the turn.
func (q *Queue) runNext(ctx context.Context, w *Worker, turn *sync.Mutex, attempts int, handler func(*Job) error) error {
	turn.Lock()
	endTurn := sync.OnceFunc(turn.Unlock)
	defer endTurn()

	job, err := w.Next(ctx)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}

	if job.Deliveries < max(2, attempts-1) {
		endTurn()
	}
	return q.run(context.WithoutCancel(ctx), w, job, handler)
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
	group, err := q.describeGroup(ctx, q.name)
	if err != nil {
		return QueueCounts{}, err
	}

	unread, err := q.countUnread(ctx, q.name, group.Partitions)
	if err != nil {
		return QueueCounts{}, err
	}

	dead, err := q.countDead(ctx)
	if err != nil {
		return QueueCounts{}, err
	}
	return QueueCounts{group.figure("waiting") + unread, group.figure("locked"), group.figure("delayed") + group.figure("archiving"),
		dead, group.Values["trouble"]}, nil
}

// describeGroup returns an empty description for a missing group.
func (q *Queue) describeGroup(ctx context.Context, name string) (Description, error) {
	group, err := withRetries(ctx, func() (Description, error) { return q.node.DescribeGroup(ctx, name) })
	if errors.Is(err, EGROUPNOTFOUND) {
		return Description{}, nil
	}
	return group, err
}

func (q *Queue) countDead(ctx context.Context) (count int64, err error) {
	retries, err := q.describeGroup(ctx, q.name+".retry")
	if err != nil {
		return 0, err
	}

	letters, err := q.node.DescribeTopic(ctx, q.settings[letterTopic])
	for _, p := range letters.Partitions {
		for _, r := range retries.Partitions {
			if r.Topic == p.Topic && r.Partition == p.Partition && r.Offset <= p.End {
				p.Start = max(p.Start, r.Offset)
			}
		}
		count += p.End - p.Start
	}
	return count, err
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
