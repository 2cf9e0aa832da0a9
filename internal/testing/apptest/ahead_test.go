//go:build scenarios

package apptest

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A record that is further ahead of the clock than its output topic takes fails at the sink, under
// the policy of the sink. State and dead letters take every time.
func TestRecordAheadOfOutput(t *testing.T) {
	t.Parallel()
	late := strconv.FormatInt(time.Hour.Milliseconds(), 10)
	for name, policy := range map[string]topology.Policy{"stop": topology.Stop,
		"dead letter": topology.DeadLetter("dead")} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1}, func(w *World) {
				w.Create("totals", 1, "message.timestamp.after.max.ms", late)
				w.Create("dead", 1, "message.timestamp.after.max.ms", late)
				b := topology.NewUnordered()
				b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(10)).To(totals, topology.OnError(policy))
				now := time.Now()
				w.produce("words", []byte("a"), []byte("v"), now.UnixMilli())
				w.produce("words", []byte("a"), []byte("v"), now.Add(2*time.Hour).UnixMilli())
				w.produce("words", []byte("b"), []byte("v"), now.UnixMilli())
				r := w.Start(b, w.Config("app"))
				if policy == topology.Stop {
					err := r.Failed()
					if e, ok := errors.AsType[*kolk.RecordError](err); !ok || e.Stage != "produce" || e.Topic != "words" || e.Offset != 1 {
						t.Fatal(err)
					}
					for _, part := range []string{"totals", now.Add(2 * time.Hour).UTC().Format(time.RFC3339), "1h0m0s", "MaxAhead",
						"message.timestamp.after.max.ms"} {
						if !strings.Contains(err.Error(), part) {
							t.Errorf("%q is not in %v", part, err)
						}
					}
					return
				}
				w.Settled("app", "words")
				w.Same("counts", w.Counts("totals"), map[string]int64{"a": 1, "b": 1})
				if dead := w.Read("dead"); len(dead) != 1 || dead[0].Timestamp.After(time.Now()) {
					t.Errorf("dead letters: %v", dead)
				}
				last := make(map[string]*kgo.Record)
				for _, r := range w.Read("app-counts-changelog") {
					last[string(r.Key)] = r
				}
				if a := last["a"]; a == nil || a.Timestamp.UnixMilli() != now.Add(2*time.Hour).UnixMilli() {
					t.Errorf("the state of a: %v", a)
				}
				if got := w.setting("app-counts-changelog", "message.timestamp.after.max.ms"); got != "9223372036854775807" {
					t.Errorf("the changelog takes %s ms ahead of the clock", got)
				}
			})
		})
	}
}
