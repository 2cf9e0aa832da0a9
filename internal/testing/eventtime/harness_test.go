//go:build scenarios

package eventtime

import (
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type (
	stream = topology.Stream[string, string]
	counts = topology.WindowStream[string, int64]
)

var (
	in    = topic("in")
	other = topic("other")
	out   = topic("out")

	many       = store.FiniteKeys(1_000_000)
	tenSeconds = window.Tumbling(10 * time.Second)
	past       = time.Date(1999, 12, 1, 0, 0, 0, 0, time.UTC) // virtual time begins in 2000
)

func topic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func byValue(_, v string) string { return v }
func byKey(k, _ string) string   { return k }
func asOne(_, _ string) string   { return "all" }
func isRefund(_, v string) bool  { return v == "refund" }

// keyIn returns a key of partition p of two.
func keyIn(p int32) string {
	for i := 0; ; i++ {
		if key := strconv.Itoa(i); graph.Partition([]byte(key), 2) == p {
			return key
		}
	}
}

// show writes the counts of windows to the topic out.
func show(s counts) {
	s.Map(func(k window.Key[string], n int64) (string, string) {
		return k.Key + k.Start().Format(" 2 15:04:05"), strconv.FormatInt(n, 10)
	}).To(out)
}

// sumUp adds up the final counts of all keys.
func sumUp(s counts) counts {
	return s.Regroup(func(_ window.Key[string], n int64) (string, int64) { return "all", n }).
		Reduce("sums", func(a, b int64) int64 { return a + b }).Final()
}

// total adds up the values.
func total(last map[string]string) (sum int) {
	for _, v := range last {
		n, _ := strconv.Atoi(v)
		sum += n
	}
	return sum
}

func record(topic, key, value string, at time.Time) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Timestamp: at}
}

func builder(declare func(*topology.Builder)) *topology.Builder {
	b := topology.NewUnordered()
	declare(b)
	return b
}

func build(t *testing.T, declare func(*topology.Builder)) *topology.Topology {
	t.Helper()
	top, err := builder(declare).Build()
	if err != nil {
		t.Fatal(err)
	}
	return top
}

// feed sends records to a driver, and lets it read them.
func feed(d *topologytest.Driver, all ...*kgo.Record) {
	for _, r := range all {
		d.Input(topic(r.Topic)).SendAt(r.Timestamp, string(r.Key), string(r.Value))
	}
	d.CatchUp()
}

// world is a broker with the topics in, other and out.
type world struct{ *apptest.World }

func inWorld(t *testing.T, partitions int32, body func(w world)) {
	t.Helper()
	apptest.Run(t, map[string]int32{"in": partitions, "other": partitions, "out": partitions},
		func(w *apptest.World) { body(world{w}) })
}

func (w world) start(closeIdle time.Duration, declare func(*topology.Builder)) *apptest.Instance {
	w.T.Helper()
	c := w.Config("app")
	c.CloseIdle = closeIdle
	return w.Start(builder(declare), c).Ready()
}

// live sends ten records each second, in order and to all partitions. It returns the number of
// refunds.
func (w world) live(seconds int, isRefund func(i int) bool) (refunds int) {
	for i := 0; i < 10*seconds; w.Wait(time.Second) {
		var all []*kgo.Record
		for range 10 {
			value := "sale"
			if isRefund(i) {
				value, refunds = "refund", refunds+1
			}
			all, i = append(all, record("in", "u"+strconv.Itoa(i*31%101), value, time.Now())), i+1
		}
		w.SendAtOnce(all...)
	}
	return refunds
}

// results waits, and returns the last committed value of each key in the topic out.
func (w world) results(wait time.Duration) map[string]string {
	w.Wait(wait)
	last := make(map[string]string)
	for _, r := range w.Read("out") {
		last[string(r.Key)] = string(r.Value)
	}
	return last
}

// wantTotal waits, and checks the sum of the results.
func (w world) wantTotal(r *apptest.Instance, wait time.Duration, want int) {
	w.T.Helper()
	if got := total(w.results(wait)); got != want {
		w.T.Errorf("the results add up to %d, want %d; dropped: %v", got, want, dropped(r))
	}
}

// dropped returns the numbers of dropped records, by reason.
func dropped(r *apptest.Instance) map[string]int64 {
	all := make(map[string]int64)
	for _, t := range r.App.Health().Tasks {
		for why, n := range t.Dropped {
			if n > 0 {
				all[why] += n
			}
		}
	}
	return all
}

var deadlines = store.NewTimers("deadlines", serde.String())

// timeouts sends "1" for a key and value that have not come again for a while.
type timeouts struct {
	after  time.Duration
	timers *store.Timers[string]
}

func timeOut(s stream, after time.Duration) stream {
	return s.ProcessValues("timeouts", func() *timeouts { return &timeouts{after: after} }, deadlines).Stream
}

func (p *timeouts) Init(ctx *processor.FixedKeyContext[string, string]) error {
	p.timers = ctx.Timers(deadlines, processor.StreamTime, func(key, _ string, at time.Time) error {
		ctx.Forward(ctx.Record(key, "1", at))
		return nil
	})
	return nil
}

func (p *timeouts) Process(
	_ *processor.FixedKeyContext[string, string], r processor.FixedKeyRecord[string, string],
) error {
	p.timers.Set(r.Key(), r.Value, r.Time.Add(p.after))
	return nil
}
