package chroniktest

import (
	"context"
	"encoding/json"
	"time"
)

// ControlError means that the broker has refused a control, or that a wait has timed out.
type ControlError struct {
	Status int    `json:"-"`     // HTTP's: 408 after a timeout
	Text   string `json:"error"` // names the cause and the remedy
}

// Error returns the text.
func (e *ControlError) Error() string { return "chronik: " + e.Text }

// Members are those of a JSON object.
type Members = map[string]any

// Control posts the members to /_test/VERB, and decodes the response into result unless that is nil.
// It reaches the members that the other methods lack. chronik-controls(7) lists them.
func (b *Broker) Control(ctx context.Context, verb string, members, result any) error {
	if members == nil {
		members = Members{}
	}

	var response json.RawMessage
	if err := b.exchange(ctx, "POST", "/_test/"+verb, members, &response); err != nil {
		return err
	}

	switch verb {
	case "fault":
		b.hasFaults.Store(true)
	case "chaos":
		b.hasFaults.Store(true)
		var chaos struct{ Seed int64 }
		if err := json.Unmarshal(response, &chaos); err != nil {
			return err
		}
		b.seed.Store(&chaos.Seed)
	}

	if result == nil {
		return nil
	}
	return json.Unmarshal(response, result)
}

func (b *Broker) exchange(ctx context.Context, method, path string, body, result any) (err error) {
	var text []byte
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}

	response, err := b.Request(ctx, method, path, string(text))
	if err != nil {
		return err
	}
	if response.Status == 200 {
		return json.Unmarshal(response.Body, result)
	}

	refusal := &ControlError{Status: response.Status}
	if json.Unmarshal(response.Body, refusal) != nil || refusal.Text == "" {
		refusal.Text = string(response.Body)
	}
	return refusal
}

// Rule selects requests, and gives them an error, a delay or a lost response. Only API is required.
type Rule struct {
	API             string `json:"api"` // such as "Produce" or "OffsetCommit"
	Topic           string `json:"topic,omitempty"`
	Partition       *int   `json:"partition,omitempty"`
	Group           string `json:"group,omitempty"`
	TransactionalID string `json:"transactional_id,omitempty"`
	ClientID        string `json:"client_id,omitempty"`
	Skip            int    `json:"skip,omitempty"`  // lets so many matching requests pass first
	Count           int    `json:"count,omitempty"` // fires so many times; by default once
	Error           string `json:"error,omitempty"` // such as "NOT_ENOUGH_REPLICAS"
	DelayMs         int    `json:"delay_ms,omitempty"`
	Drop            bool   `json:"drop,omitempty"` // closes the connection in place of the response
	When            string `json:"when,omitempty"` // "before" the request takes effect, which is the default, or "after"
}

// Fault is a rule that [Broker.Fault] has installed.
type Fault struct {
	broker *Broker
	id     int64
}

// Fault installs a rule. The test fails if it never fires.
func (b *Broker) Fault(ctx context.Context, rule Rule) (*Fault, error) {
	var response struct{ ID int64 }
	if err := b.Control(ctx, "fault", rule, &response); err != nil {
		return nil, err
	}
	return &Fault{b, response.ID}, nil
}

// Wait returns when the rule has fired Count times. It waits as long as [Broker.Wait].
func (f *Fault) Wait(ctx context.Context) error {
	return f.broker.Control(ctx, "faults", Members{"id": f.id, "timeout_ms": timeoutMs(ctx)}, nil)
}

// Fired returns how often the rule has fired so far.
func (f *Fault) Fired(ctx context.Context) (int, error) {
	var response struct{ Faults [1]struct{ Fired int } }
	err := f.broker.Control(ctx, "faults", Members{"id": f.id}, &response)
	return response.Faults[0].Fired, err
}

// Clear removes the rule. It then fails if that was a fault which never fired.
func (f *Fault) Clear(ctx context.Context) error {
	return f.broker.Control(ctx, "clear", Members{"id": f.id}, nil)
}

// Clear removes all faults, and ends chaos. It then fails if one of them never fired.
func (b *Broker) Clear(ctx context.Context) error { return b.Control(ctx, "clear", nil, nil) }

// Chaos injects faults that any Kafka may show, and returns their seed. The seed 0 stands for a random one.
func (b *Broker) Chaos(ctx context.Context, seed int64) (int64, error) {
	var chaos struct {
		Seed int64 `json:"seed,omitempty"`
	}
	chaos.Seed = seed
	err := b.Control(ctx, "chaos", chaos, &chaos)
	return chaos.Seed, err
}

// Report has the faults that have fired, and their effects. chronik-controls(7) lists the members of the entries.
type Report struct {
	Faults      []Members
	Redelivered []Members // the offsets that were delivered again
	Duplicates  []Members // the records that are stored more than once
	Spared      []string  // always empty: a group without a redelivery fails the report
}

// Report looks for duplicates in a topic, or with "" in all. It compares keys and values, unless a header is named.
// It fails if no fault has fired.
func (b *Broker) Report(ctx context.Context, topic, header string) (report Report, err error) {
	members := struct {
		Topic  string `json:"topic,omitempty"`
		Header string `json:"header,omitempty"`
	}{topic, header}
	err = b.Control(ctx, "report", members, &report)
	return report, err
}

// Until is a state of a consumer group.
type Until string

// The states for [Broker.Wait].
const (
	Stable  Until = "stable"  // it has members, and no rebalance is under way
	Ready   Until = "ready"   // its members fetch all partitions, so they will get a new record
	Drained Until = "drained" // it has committed the offsets of all records
)

// Wait waits for a consumer group: until shortly before the context's deadline, or for ten seconds without one.
func (b *Broker) Wait(ctx context.Context, group string, until Until) error {
	return b.Control(ctx, "wait", Members{"group": group, "until": until, "timeout_ms": timeoutMs(ctx)}, nil)
}

// timeoutMs leaves time for the response, which says what was missing. The broker waits five minutes at most.
func timeoutMs(ctx context.Context) int64 {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 10000
	}
	return min(max(time.Until(deadline).Milliseconds()*9/10, 1), 300000)
}

// Reset empties all topics under running clients, and removes all faults. It returns the groups that were lagging.
func (b *Broker) Reset(ctx context.Context) ([]string, error) {
	var response struct{ Lagging []string }
	err := b.Control(ctx, "reset", nil, &response)
	return response.Lagging, err
}

// Rebalance makes the members of a classic group join again.
func (b *Broker) Rebalance(ctx context.Context, group string) error {
	return b.Control(ctx, "rebalance", Members{"group": group}, nil)
}

// Evict removes a member from its group, and returns its id.
func (b *Broker) Evict(ctx context.Context, group string) (string, error) {
	var response struct{ Member string }
	err := b.Control(ctx, "evict", Members{"group": group}, &response)
	return response.Member, err
}
