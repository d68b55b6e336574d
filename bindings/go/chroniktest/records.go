package chroniktest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"time"

	chronik "chronik.example/chronik.git/bindings/go"
)

// Send stores a record, and returns its offset. A string or []byte is stored as it is, and other data as JSON.
// If the topic has a schema, that encodes the JSON. The key may be nil.
func (b *Broker) Send(ctx context.Context, topic string, key, value any) (int64, error) {
	envelope := Members{}
	for name, data := range (Members{"key": key, "value": value}) {
		if bytes, ok := data.([]byte); ok && bytes != nil {
			name += "_base64"
		}
		envelope[name] = data
	}

	var response struct{ Partitions [1]struct{ Offset int64 } }
	err := b.exchange(ctx, "POST", recordsPath(topic, url.Values{"envelope": {"true"}}), envelope, &response)
	return response.Partitions[0].Offset, err
}

// Records returns all committed records, each partition's in order. Keys and values with a schema are decoded to JSON.
// It waits for atLeast of them as long as [Broker.Wait], and then gives those that it has.
// It also waits that long while an open transaction hides records, and then fails.
func (b *Broker) Records(ctx context.Context, topic string, atLeast int) ([]chronik.Record, error) {
	var found []chronik.Record
	deadline := time.Now().Add(time.Duration(timeoutMs(ctx)) * time.Millisecond)
	for from, pause := "start", "0ms"; ; {
		query := url.Values{"from": {from}, "wait": {pause}}
		if missing := atLeast - len(found); missing > 0 {
			query.Set("min", strconv.Itoa(missing))
			query.Set("wait", fmt.Sprint(timeoutMs(ctx), "ms"))
		}

		var page struct {
			Records []stored
			Stalled json.RawMessage
			Warning string
			More    bool
			Next    string
		}
		if err := b.exchange(ctx, "GET", recordsPath(topic, query), nil, &page); err != nil {
			return nil, err
		}
		if page.Stalled != nil { // an assertion on a part of the records could pass wrongly
			return nil, &ControlError{503, fmt.Sprintf("%s cannot be read completely: %s", topic, page.Stalled)}
		}

		for _, each := range page.Records {
			found = append(found, each.record(topic))
		}
		if !page.More {
			if page.Warning == "" {
				return found, nil
			}
			if !time.Now().Before(deadline) {
				return nil, &ControlError{408, fmt.Sprintf("%s cannot be read completely: %s", topic, page.Warning)}
			}
			pause = "50ms"
		}
		from = page.Next
	}
}

func recordsPath(topic string, query url.Values) string {
	return "/_topics/" + url.PathEscape(topic) + "/records?" + query.Encode()
}

// stored is a record as the HTTP API shows it.
type stored struct {
	Partition   int
	Offset      int64
	Timestamp   int64
	Key, Value  data
	KeyBase64   []byte `json:"key_base64"`
	ValueBase64 []byte `json:"value_base64"`
	Headers     [][2]data
}

func (s stored) record(topic string) chronik.Record {
	r := chronik.Record{Topic: topic, Partition: s.Partition, Offset: s.Offset, Time: time.UnixMilli(s.Timestamp)}
	r.Key, r.Value = append(s.Key, s.KeyBase64...), append(s.Value, s.ValueBase64...) // at most one of each pair is set
	for _, pair := range s.Headers {
		r.Headers = append(r.Headers, chronik.Header{Name: string(pair[0]), Value: pair[1]})
	}
	return r
}

// data is text, null, or an object with the member base64.
type data []byte

// UnmarshalJSON reads all three forms.
func (d *data) UnmarshalJSON(raw []byte) (err error) {
	switch raw[0] {
	case '"':
		var text string
		err = json.Unmarshal(raw, &text)
		*d = data(text)
	case '{':
		var object struct{ Base64 []byte }
		err = json.Unmarshal(raw, &object)
		*d = object.Base64
	}
	return err
}
