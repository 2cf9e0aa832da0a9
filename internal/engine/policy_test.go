//go:build scenarios

package engine_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
)

// failing drops records with the value "drop", and fails records with the value "fail".
func failing(w *world, r *engine.Rec, key, value string) {
	switch value {
	case "drop":
		w.context().Drops().Of(w.operator(), "late").Drop(r)
		w.context().Drops().Of(w.operator(), "late").Drop(r) // as if two windows had closed
	case "fail":
		w.context().Drops().Fail("process", w.operator(), r, errBad)
	default:
		w.Emit("out", -1, r.RawKey, r.RawValue, r.Time, r.Headers)
	}
}

func TestPolicies(t *testing.T) {
	stop, skip, dead := graph.Policy{Kind: graph.Stop}, graph.Policy{Kind: graph.Skip},
		graph.Policy{Kind: graph.DeadLetter, Topic: "dead"}
	for _, c := range []struct {
		name  string
		value string
		set   func(w *world)
		sent  []string
		drops []string
		err   bool
	}{
		{"unset stops", "fail", func(*world) {}, nil, nil, true},
		{"the application's", "fail", func(w *world) { w.env.OnProcess = skip }, nil, []string{"skipped"}, false},
		{"the node's wins", "fail", func(w *world) { w.env.OnProcess = skip; w.operator().OnError = stop }, nil, nil, true},
		{"dead letter", "fail", func(w *world) { w.operator().OnError = dead }, []string{"dead/0 k=fail@7"}, []string{"skipped"}, false},
		{"decode stops", "bad", func(w *world) { w.env.OnProcess = skip }, nil, nil, true},
		{"decode skips", "bad", func(w *world) { w.env.OnDecode = skip }, nil, []string{"skipped"}, false},
		{"decode to dead letters", "bad", func(w *world) { w.nodes[0].OnError = dead }, []string{"dead/0 k=bad@7"}, []string{"skipped"}, false},
		{"drops pass", "drop", func(*world) {}, nil, []string{"late", "late"}, false},
		{"a drop to dead letters goes once", "drop",
			func(w *world) { w.operator().OnDrop = []graph.DropRule{{Policy: dead}} }, []string{"dead/0 k=drop@7"},
			[]string{"late", "late"}, false},
		{"a drop for another reason", "drop", func(w *world) {
			w.operator().OnDrop = []graph.DropRule{{Policy: stop,
				Reasons: []string{"expired"}}}
		}, nil, []string{"late", "late"}, false},
		{"a drop stops", "drop", func(w *world) {
			w.operator().OnDrop = []graph.DropRule{{Policy: stop, Reasons: []string{"expired", "late"}}}
		}, nil, []string{"late"}, true},
		{"the last rule wins", "drop", func(w *world) {
			w.operator().OnDrop = []graph.DropRule{{Policy: stop}, {Policy: skip, Reasons: []string{"late"}}}
		}, nil, []string{"late", "late"}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t, 1, func(w *world) { w.process = failing; c.set(w) })
			w.add(0, 0, "k="+c.value+"@7")
			_, err := w.Process(0)
			if c.err != (err != nil) {
				t.Fatalf("error %v", err)
			}
			if c.err {
				failed, ok := errors.AsType[*current.RecordError](err)
				if !ok || failed.Topic != "topic0" || failed.Partition != 3 || failed.Offset != 0 || failed.Task != "2_3" {
					t.Errorf("error %v", err)
				}
			}
			equal(t, "sent", w.took(), c.sent)
			var reasons []string
			for _, d := range w.drops {
				reasons = append(reasons, d.Reason)
				if d.Task != "2_3" || d.Topic != "topic0" || d.Partition != 3 || string(d.Key) != "k" || string(d.Value) != c.value || d.Time != 7 {
					t.Errorf("drop %+v", d)
				}
			}
			equal(t, "drops", reasons, c.drops)
			var count int64
			for _, n := range w.Drops().Dropped() {
				count += n
			}
			if count != int64(len(c.drops)) {
				t.Errorf("%d counted", count)
			}
		})
	}
}

// While the server of a serde does not answer, a record is neither skipped nor lost, whatever the
// policy.
func TestRecordWaitsForAnOutage(t *testing.T) {
	w := newWorld(t, 1, func(w *world) {
		w.env.OnDecode, w.env.OnProcess = graph.Policy{Kind: graph.Skip}, graph.Policy{Kind: graph.Skip}
		w.away = true
		w.process = func(w *world, r *engine.Rec, key, value string) {
			if value == "half" && w.away {
				w.context().Drops().Fail("process", w.operator(), r, fmt.Errorf("look it up: %w", &serde.Outage{Err: errBad}))
			}
			w.Emit("out", -1, r.RawKey, r.RawValue, r.Time, r.Headers)
		}
	})
	w.add(0, 0, "k=a@1", "k=unknown@2", "k=half@3")
	w.run1()
	for range 2 {
		if did, err := w.Process(0); did || !current.IsOutage(err) || w.Failed() {
			t.Fatalf("did %v, %v, failed %v", did, err, w.Failed())
		}
	}
	w.away = false
	w.run1()
	w.away = true
	if _, err := w.Process(0); !current.IsOutage(err) || !w.Failed() {
		t.Fatalf("half-way: error %v, failed %v", err, w.Failed())
	}
	equal(t, "sent", w.took(), []string{"out/-1 k=a@1", "out/-1 k=unknown@2"})
	if len(w.drops) > 0 {
		t.Errorf("dropped %v", w.drops)
	}
}

// An outage while an operator runs must fail the task, even if a decoder has failed before the last
// rollback.
func TestOutageAfterAFailedDecoder(t *testing.T) {
	w := newWorld(t, 1, func(w *world) {
		w.process = func(w *world, r *engine.Rec, _, _ string) {
			w.context().Drops().Fail("process", w.operator(), r, &serde.Outage{Err: errBad})
		}
	})
	w.add(0, 0, "k=bad@1")
	if _, err := w.Process(0); !errors.Is(err, errBad) || !w.Failed() {
		t.Fatalf("error %v, failed %v", err, w.Failed())
	}
	if err := w.Rollback(); err != nil {
		t.Fatal(err)
	}
	w.add(0, 0, "k=half@1")
	if _, err := w.Process(0); !current.IsOutage(err) || !w.Failed() {
		t.Errorf("error %v, failed %v", err, w.Failed())
	}
}

// run1 processes one record.
func (w *world) run1() {
	w.t.Helper()
	if did, err := w.Process(0); !did || err != nil {
		w.t.Fatalf("did %v, %v", did, err)
	}
}

func TestDeadLetterHeaders(t *testing.T) {
	var told []string
	w := newWorld(t, 1, func(w *world) {
		w.process = failing
		w.operator().OnError = graph.Policy{Kind: graph.DeadLetter, Topic: "dead"}
		w.env.DeadLettered = func(node string, err error) { told = append(told, node+": "+err.Error()) }
	})
	r := rec(12, "k=fail@7")
	r.Headers = []engine.Header{{Key: "mine", Value: []byte("1")}}
	w.Add(0, []engine.Record{r}, 13, 13)
	w.run()
	var got []string
	for _, h := range w.last {
		got = append(got, h.Key+"="+string(h.Value))
	}
	equal(t, "headers", got, []string{"mine=1", "__streams.errors.exception=*errors.errorString", "__streams.errors.message=cannot be decoded",
		"__streams.errors.topic=topic0", "__streams.errors.partition=3", "__streams.errors.offset=12",
		"kolk.application=app", "kolk.node=operator", "kolk.reason=skipped"})
	equal(t, "told", told, []string{"operator: cannot be decoded"})
}

// Dead letters of an aborted transaction must be sent again.
func TestDeadLettersAfterRollback(t *testing.T) {
	w := newWorld(t, 1, func(w *world) {
		w.process = failing
		w.operator().OnDrop = []graph.DropRule{{Policy: graph.Policy{Kind: graph.DeadLetter, Topic: "dead"}}}
	})
	for range 2 {
		w.add(0, 0, "k=drop@7")
		w.run()
		equal(t, "sent", w.took(), []string{"dead/0 k=drop@7"})
		if err := w.Rollback(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRecordsThatCannotBeWritten(t *testing.T) {
	dead := graph.Policy{Kind: graph.DeadLetter, Topic: "dead"}
	open := func(set func(*world)) *world {
		w := newWorld(t, 1, set)
		w.refuse = func(topic, value string) bool { return topic == "out" || value == "never" }
		return w
	}
	w := open(nil)
	w.add(0, 0, "k=v@1")
	if _, err := w.Process(0); !errors.Is(err, errBad) {
		t.Errorf("error %v", err)
	}
	w = open(func(w *world) { w.env.OnProduce = dead })
	w.add(0, 0, "k=v@1")
	w.run()
	equal(t, "sent", w.took(), []string{"dead/0 k=v@1"})
	w.add(0, 1, "k=never@1") // the dead letter topic rejects the record, too
	_, err := w.Process(0)
	if failed, ok := errors.AsType[*current.RecordError](err); !ok || failed.Stage != "produce" || !errors.Is(err, errBad) {
		t.Errorf("error %v", err)
	}
}
