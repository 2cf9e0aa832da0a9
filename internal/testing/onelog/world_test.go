//go:build scenarios

package onelog

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	ms     = time.Millisecond
	second = time.Second
	minute = time.Minute
	hour   = time.Hour
	day    = 24 * hour
)

// event is the value of all inputs.
type event struct {
	ID, Kind, Ref string
	N             int64
	At            time.Time
}

type (
	topic  = topology.Topic[string, event]
	stream = topology.Stream[string, event]
	job    = func(*topology.Builder)
)

func timed(name string) topic {
	return topology.JSONTopic[event](name).TimedBy(func(_ string, e event) time.Time { return e.At })
}

var (
	in, other, rows = timed("in"), timed("other"), timed("rows")
	out             = topology.NewTopic("out", serde.String(), serde.String())
)

func byRef(_ string, e event) string { return e.Ref }

func is(kind string) func(event) bool { return func(e event) bool { return e.Kind == kind } }

func text(n int64) string { return fmt.Sprint(n) }

// record has the event's ID as its key. Its Kafka timestamp is the moment at which it is sent.
func record(to topic, e event) *kgo.Record {
	r, err := to.Record(e.ID, e)
	if err != nil {
		panic(err)
	}
	r.Timestamp = time.Time{}
	return r
}

func tombstone(to topic, key string) *kgo.Record {
	return &kgo.Record{Topic: to.Name(), Key: []byte(key)}
}

var partitioner = kgo.StickyKeyPartitioner(nil).ForTopic("")

// keyIn returns a key that begins with prefix, and belongs to partition p of n.
func keyIn(prefix string, p, n int) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint(prefix, ".", i); partitioner.Partition(&kgo.Record{Key: []byte(key)}, n) == p {
			return key
		}
	}
}

func builder(declare job) *topology.Builder {
	b := topology.NewUnordered()
	b.DefaultJSON()
	declare(b)
	return b
}

func build(t testing.TB, declare job) *topology.Topology {
	t.Helper()
	top, err := builder(declare).Build()
	if err != nil {
		t.Fatal(err)
	}
	return top
}

func ordered(declare job) job {
	return func(b *topology.Builder) {
		apptest.Strict(b)
		declare(b)
	}
}

// world is a broker in virtual time. Its clock begins at midnight.
type world struct {
	*apptest.World
	began time.Time
	last  *apptest.Instance
}

func inWorld(t *testing.T, partitions int32, body func(w *world)) {
	t.Helper()
	topics := map[string]int32{"in": partitions, "other": partitions, "rows": partitions, "out": 1}
	apptest.Run(t, topics, func(w *apptest.World) { body(&world{World: w, began: time.Now().UTC()}) })
}

func (w *world) at(d time.Duration) time.Time { return w.began.Add(d) }

func (w *world) until(d time.Duration) { w.Wait(time.Until(w.at(d))) }

func (w *world) produce(records ...*kgo.Record) {
	w.T.Helper()
	w.OK(w.Client.ProduceSync(context.Background(), records...).FirstErr())
}

// send gives events without a time that of the clock.
func (w *world) send(to topic, events ...event) {
	w.T.Helper()
	var records []*kgo.Record
	for _, e := range events {
		e.At = cmp.Or(e.At, time.Now())
		records = append(records, record(to, e))
	}
	w.produce(records...)
}

// lines returns the output so far as "key=value", without deletes.
func (w *world) lines() (all []string) {
	for _, r := range w.Read("out") {
		if r.Value != nil {
			all = append(all, string(r.Key)+"="+string(r.Value))
		}
	}
	return all
}

// expect compares the output so far, in any order.
func (w *world) expect(want ...string) {
	w.T.Helper()
	if d := differences(w.lines(), want); d != "" {
		w.T.Errorf("%s\n%s", d, signs(w.last))
	}
}

func differences(got, want []string) string {
	left := map[string]int{}
	var missing, extra []string
	for _, line := range want {
		left[line]++
	}
	for _, line := range got {
		if left[line]--; left[line] < 0 {
			extra = append(extra, line)
		}
	}
	for _, line := range want {
		if left[line]--; left[line] >= 0 {
			missing = append(missing, line)
		}
	}
	if len(missing)+len(extra) == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d results are missing %q, and %d are wrong %q",
		len(missing), len(want), missing[:min(3, len(missing))], len(extra), extra[:min(3, len(extra))])
}

// start runs an instance with an empty disk. It fills in the settings that all tests share.
func (w *world) start(c kolk.Config, declare job) *apptest.Instance {
	w.T.Helper()
	shared := w.Config("app")
	c.Application, c.Brokers, c.StateDir, c.Logger = shared.Application, shared.Brokers, shared.StateDir, shared.Logger
	c.Workers, c.Memory = max(c.Workers, 1), cmp.Or(c.Memory, shared.Memory)
	c.MinFreeDisk, c.InternalTopics = shared.MinFreeDisk, shared.InternalTopics
	w.last = w.Start(builder(declare), c).Ready()
	return w.last
}

// signs tells what Health shows of trouble.
func signs(r *apptest.Instance) string {
	h, dropped, held := r.App.Health(), map[string]int64{}, 0
	for _, t := range h.Tasks {
		held += len(t.Held)
		for why, n := range t.Dropped {
			if n > 0 {
				dropped[why] += n
			}
		}
	}
	var subjects []string
	for _, n := range h.Notices {
		subjects = append(subjects, n.Subject)
	}
	return fmt.Sprintf("dropped: %v; held clocks: %d; notices: %q", dropped, held, subjects)
}
