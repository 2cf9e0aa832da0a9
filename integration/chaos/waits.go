package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// waits is count, with words that wait for a row and then for a service. Rows come and go, and Touch
// brings all of them back. So each word is counted in the end.
//
//	in -> by word -> join with rows -> look up -> count -> out
type waits struct{ count }

func newWaits(application string, seed uint64) (Job, error) {
	return &waits{count{app: application, keys: countKeys, random: rand.New(rand.NewPCG(seed, 1)),
		want: make(map[Row]Value)}}, nil
}

func (w *waits) rows() string { return w.app + "-rows" }

func (w *waits) Inputs() []string { return []string{w.in(), w.rows()} }

func (w *waits) Topology(m Meter) (*topology.Topology, error) {
	b := topology.NewUnordered()
	rows := b.Table("rows", topology.NewTopic(w.rows(), serde.String(), serde.String()), store.FiniteKeys(countKeys))
	b.Stream(topology.NewTopic(w.in(), serde.String(), serde.String())).
		SelectKey(func(_, word string) string { return word }).
		Repartition("by-word").
		JoinTableWithin("early", rows, 24*time.Hour, func(word, _ string) string { return word }).
		LookUpAsync("ask", topology.Calls{AtOnce: 256, Timeout: time.Minute, Retries: 1}, unsteadyService).
		ProcessValues("meter", func() *metered { return &metered{m: m, keys: w.keys} }).
		GroupByKey().
		Count("counts", store.FiniteKeys(countKeys)).
		To(topology.NewTopic(w.out(), serde.String(), serde.Int64()))
	return b.Build()
}

func unsteadyService(ctx context.Context, _, word string) (string, error) {
	select {
	case <-time.After(rand.N(20 * time.Millisecond)):
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if rand.IntN(2000) == 0 {
		return "", &serde.Outage{Err: errors.New("the service is down")}
	}
	return word, nil
}

func (w *waits) Next() *kgo.Record {
	if w.random.IntN(5) > 0 {
		return w.count.Next()
	}
	return w.row(w.random.IntN(w.keys), w.random.IntN(2) == 0)
}

func (w *waits) row(n int, exists bool) *kgo.Record {
	w.sent++
	r := &kgo.Record{Topic: w.rows(), Key: []byte(word(n)), Timestamp: time.Now()}
	if exists {
		r.Value = []byte("row")
	}
	return r
}

func (w *waits) Touch() (all []*kgo.Record) {
	for n := range w.keys {
		all = append(all, w.row(n, true))
	}
	return append(all, w.count.Touch()...)
}

func (w *waits) Add(r *kgo.Record) error {
	if r.Topic == w.rows() {
		return nil
	}
	return w.count.Add(r)
}
