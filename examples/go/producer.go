package chronik

import binding "chronik/internal/binding"

const (
	// NoPosition: Start has found none; Commit keeps the stored one.
	NoPosition = -1
	// DeletePosition makes Commit delete the stored one.
	DeletePosition = -2
)

// ProduceAt appends only if the first record gets the offset expected, so it may be repeated.
// It returns the partition's end, also with the error ECONFLICT.
func (n *Node) ProduceAt(topic string, partition int, expected int64, records ...Record) (int64, error) {
	end, err := n.node.ProduceAt(background, topic, partition, expected, batchOf(records)...)
	return end, convert(err)
}

// Producer writes in transactions. chronik_producer.h(3) has the errors.
type Producer struct{ producer *binding.Producer }

// Producer makes one; call Start next. If consumer is not nil, each commit includes its offsets, and an abort moves it back.
func (n *Node) Producer(transactionalID string, consumer *Consumer, options map[string]string) (*Producer, error) {
	o := &binding.ProducerOptions{Settings: options}
	if consumer != nil {
		o.Consumer = consumer.consumer
	}
	producer, err := n.node.NewProducer(transactionalID, o)
	if err != nil {
		return nil, convert(err)
	}
	return &Producer{producer}, nil
}

// Close aborts an open transaction.
func (p *Producer) Close() { _ = p.producer.Close() }

// Start fences earlier producers with this id. It returns the last committed position, or NoPosition.
func (p *Producer) Start() (int64, error) { return number(p.producer.Start(background)) }

// Send is Produce within the transaction. The first one begins it.
func (p *Producer) Send(topic string, partition int, records ...Record) (int64, error) {
	return number(p.producer.Send(background, topic, partition, batchOf(records)...))
}

// Commit stores the records with the position. After ETXNABORTABLE, call Abort. After ETIMEDOUT, call Commit or Start.
func (p *Producer) Commit(position int64) error {
	return convert(p.producer.Commit(background, position))
}

// Abort discards the transaction.
func (p *Producer) Abort() error { return convert(p.producer.Abort(background)) }
