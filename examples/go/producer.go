package chronik

// #include <chronik/producer.h>
import "C"

import "sync"

const (
	// NoPosition: Start has found none; Commit keeps the stored one.
	NoPosition = -1
	// DeletePosition makes Commit delete the stored one.
	DeletePosition = -2
)

// ProduceAt appends only if the first record gets the offset expected, so it may be repeated.
// It returns the partition's end, also with the error ECONFLICT.
func (n *Node) ProduceAt(topic string, partition int, expected int64, records ...Record) (int64, error) {
	var m memory
	defer m.free()
	var err C.chronik_error
	end := C.int64_t(-1)
	code := C.chronik_produce_at_sync(n.node, m.text(topic), C.int32_t(partition), C.int64_t(expected), m.records(records),
		C.size_t(len(records)), &err, &end)
	return int64(end), check(code, &err)
}

// Producer writes in transactions. chronik_producer.h(3) has the errors.
type Producer struct {
	producer *C.chronik_producer
	mutex    sync.RWMutex // Close waits for the calls under way
}

// Producer makes one; call Start next. If consumer is not nil, each commit includes its offsets, and an abort moves it back.
func (n *Node) Producer(transactionalID string, consumer *Consumer, options map[string]string) (*Producer, error) {
	var m memory
	defer m.free()
	var source *C.chronik_consumer
	if consumer != nil {
		consumer.mutex.Lock()
		defer consumer.mutex.Unlock()
		if source = consumer.consumer; source == nil {
			return nil, &Error{"ESHUTDOWN", "the consumer is closed"}
		}
	}
	var err C.chronik_error
	p := &Producer{}
	if err := check(C.chronik_producer_new(n.node, m.text(transactionalID), source, m.options(options), &err, &p.producer), &err); err != nil {
		return nil, err
	}
	return p, nil
}

// Close aborts an open transaction. It is also needed after the node's Close.
func (p *Producer) Close() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	C.chronik_producer_free(p.producer)
	p.producer = nil
}

func (p *Producer) call(f func(err *C.chronik_error) C.int) error {
	p.mutex.RLock()
	defer p.mutex.RUnlock()
	if p.producer == nil {
		return &Error{"ESHUTDOWN", "the producer is closed"}
	}
	var err C.chronik_error
	return check(f(&err), &err)
}

// Start fences earlier producers with this id. It returns the last committed position, or NoPosition.
func (p *Producer) Start() (int64, error) {
	var position C.int64_t
	err := p.call(func(e *C.chronik_error) C.int { return C.chronik_producer_start_sync(p.producer, e, &position) })
	return int64(position), err
}

// Send is Produce within the transaction. The first one begins it.
func (p *Producer) Send(topic string, partition int, records ...Record) (int64, error) {
	var m memory
	defer m.free()
	var offset C.int64_t
	err := p.call(func(e *C.chronik_error) C.int {
		return C.chronik_producer_send_sync(p.producer, m.text(topic), C.int32_t(partition), m.records(records), C.size_t(len(records)), e, &offset)
	})
	return int64(offset), err
}

// Commit stores the records with the position. After ETXNABORTABLE, call Abort. After ETIMEDOUT, call Commit or Start.
func (p *Producer) Commit(position int64) error {
	return p.call(func(e *C.chronik_error) C.int {
		return C.chronik_producer_commit_sync(p.producer, C.int64_t(position), e)
	})
}

// Abort discards the transaction.
func (p *Producer) Abort() error {
	return p.call(func(e *C.chronik_error) C.int { return C.chronik_producer_abort_sync(p.producer, e) })
}
