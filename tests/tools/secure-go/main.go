// sarama, kafka-go and franz-go over SASL_SSL, for ci_security: with each mechanism a record goes there and back, and a wrong password is refused.
//
//	secure-go CA-FILE USER PASSWORD ADDRESS TOPIC
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	kafkaplain "github.com/segmentio/kafka-go/sasl/plain"
	kafkascram "github.com/segmentio/kafka-go/sasl/scram"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	franzplain "github.com/twmb/franz-go/pkg/sasl/plain"
	franzscram "github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/xdg-go/scram"
)

const sha256, sha512 = "SCRAM-SHA-256", "SCRAM-SHA-512"

var user, address, topic = os.Args[2], os.Args[4], os.Args[5]
var trust = &tls.Config{RootCAs: x509.NewCertPool()}

type client func(ctx context.Context, mechanism, password string, value []byte) []byte

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// sarama leaves SCRAM to its user.
type conversation struct {
	*scram.ClientConversation
	hash scram.HashGeneratorFcn
}

func (c *conversation) Begin(name, password, as string) error {
	c.ClientConversation = must(c.hash.NewClient(name, password, as)).NewConversation()
	return nil
}

func withSarama(_ context.Context, mechanism, password string, value []byte) []byte {
	c := sarama.NewConfig()
	c.Producer.Return.Successes, c.Metadata.Retry.Max = true, 0
	c.Net.TLS.Enable, c.Net.TLS.Config = true, trust
	c.Net.SASL.Enable, c.Net.SASL.User, c.Net.SASL.Password, c.Net.SASL.Mechanism = true, user, password, sarama.SASLMechanism(mechanism)
	c.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
		return &conversation{hash: map[string]scram.HashGeneratorFcn{sha256: scram.SHA256, sha512: scram.SHA512}[mechanism]}
	}
	message := &sarama.ProducerMessage{Topic: topic, Value: sarama.ByteEncoder(value)}
	_, offset, err := must(sarama.NewSyncProducer([]string{address}, c)).SendMessage(message)
	return (<-must(must(sarama.NewConsumer([]string{address}, c)).ConsumePartition(topic, 0, must(offset, err))).Messages()).Value
}

func withKafkaGo(ctx context.Context, mechanism, password string, value []byte) []byte {
	d := kafka.Dialer{TLS: trust, SASLMechanism: kafkaplain.Mechanism{Username: user, Password: password}}
	if hash, ok := map[string]kafkascram.Algorithm{sha256: kafkascram.SHA256, sha512: kafkascram.SHA512}[mechanism]; ok {
		d.SASLMechanism = must(kafkascram.Mechanism(hash, user, password))
	}
	c := must(d.DialLeader(ctx, "tcp", address, topic, 0))
	defer c.Close()
	must(c.WriteMessages(kafka.Message{Value: value}))
	must(c.Seek(1, kafka.SeekEnd))
	return must(c.ReadMessage(1 << 20)).Value
}

func withFranz(ctx context.Context, mechanism, password string, value []byte) []byte {
	auth := franzscram.Auth{User: user, Pass: password}
	ways := map[string]sasl.Mechanism{"PLAIN": franzplain.Auth{User: user, Pass: password}.AsMechanism(),
		sha256: auth.AsSha256Mechanism(), sha512: auth.AsSha512Mechanism()}
	c := must(kgo.NewClient(kgo.SeedBrokers(address), kgo.DialTLSConfig(trust), kgo.SASL(ways[mechanism]),
		kgo.MetadataMinAge(100*time.Millisecond)))
	defer c.Close()
	sent := must(must(c, c.Ping(ctx)).ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value}).First())
	c.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(sent.Offset)}})
	fetches := c.PollFetches(ctx)
	return must(fetches.Records(), fetches.Err())[0].Value
}

// The value that came back, or the error.
func attempt(c client, mechanism, password, value string) (said string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	defer func() {
		if err := recover(); err != nil {
			said = fmt.Sprint(err)
		}
	}()
	return string(c(ctx, mechanism, password, []byte(value)))
}

func main() {
	verdict := map[bool]string{true: "ok", false: "FAIL"}
	trust.RootCAs.AppendCertsFromPEM(must(os.ReadFile(os.Args[1])))
	for name, c := range map[string]client{"sarama": withSarama, "kafka-go": withKafkaGo, "franz-go": withFranz} {
		for _, mechanism := range []string{"PLAIN", sha256, sha512} {
			said := attempt(c, mechanism, os.Args[3], name+mechanism)
			fmt.Println(verdict[said == name+mechanism], name, mechanism, said)
		}
		said := attempt(c, "PLAIN", "wrong", "it is taken")
		fmt.Println(verdict[strings.Contains(strings.ToLower(said), "authentication failed")], name, "a wrong password:", said)
	}
}
