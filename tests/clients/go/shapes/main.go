// The readers with Sarama and kafka-go of tests/clients/test_shapes.py, which describes their arguments and output.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
)

func show(topic string, offset int64, key, value []byte) {
	fmt.Printf("%s %d %x %d\n", topic, offset, key, len(value))
}

func withKafkaGo(address, level string, topics []string) error {
	config := kafka.ReaderConfig{Brokers: []string{address}, GroupID: level, GroupTopics: topics}
	if level == "read_committed" {
		config.IsolationLevel = kafka.ReadCommitted
	}

	reader := kafka.NewReader(config)
	for {
		m, err := reader.ReadMessage(context.Background())
		if err != nil {
			return err
		}
		show(m.Topic, m.Offset, m.Key, m.Value)
	}
}

type handler struct{}

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		show(m.Topic, m.Offset, m.Key, m.Value)
		session.MarkMessage(m, "")
	}
	return nil
}

func withSarama(version sarama.KafkaVersion, address, level string, topics []string) error {
	config := sarama.NewConfig()
	config.Version = version
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	if level == "read_committed" {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}

	group, err := sarama.NewConsumerGroup([]string{address}, level, config)
	if err != nil {
		return err
	}
	return group.Consume(context.Background(), topics, handler{})
}

func main() {
	address, level, topics := os.Args[2], os.Args[3], os.Args[4:]
	switch os.Args[1] {
	case "kafka-go":
		log.Fatal(withKafkaGo(address, level, topics))
	case "sarama":
		log.Fatal(withSarama(sarama.MaxVersion, address, level, topics))
	case "sarama-fetch-10":
		log.Fatal(withSarama(sarama.V2_1_0_0, address, level, topics))
	}
}
