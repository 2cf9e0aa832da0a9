//go:build scenarios

package hosting

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var (
	plain        = topology.NewTopic("in", serde.String(), serde.String())
	threeAMinute = topology.Skip.AtMost(3, time.Minute)
)

const neverStops = -1

// backlog begins a day ago. In its records, x is a bad one and a dot a good one.
type backlog struct {
	records string
	gap     time.Duration
	shifts  map[int]time.Duration // of single timestamps
	stopsAt int                   // under threeAMinute
}

func (b backlog) record(now time.Time, i int) (at time.Time, value string) {
	at = now.Add(-24*time.Hour + time.Duration(i)*b.gap + b.shifts[i])
	if b.records[i] == 'x' {
		return at, "bad"
	}
	return at, "good"
}

// stop sends the records, calls then after each, and returns the one that has used up the budget.
func (b backlog) stop(t *testing.T, builder *topology.Builder, then func(d *topologytest.Driver, i int)) int {
	t.Helper()
	f := &failure{T: t}
	d := topologytest.New(f, build(t, builder), topologytest.Partitions(1), topologytest.ManualCommit())
	for i := range b.records {
		at, value := b.record(d.At(0), i)
		d.Input(plain).SendAt(at, "k", value)
		if f.text == "" {
			then(d, i)
		}
		if strings.Contains(f.text, "the failure budget of 3 within 1m0s is used up") {
			return i
		} else if f.text != "" {
			t.Fatal(f.text)
		}
	}
	return neverStops
}

func TestBudgetJudgesABacklogByItsTimestamps(t *testing.T) {
	const hour, year = time.Hour, 365 * 24 * time.Hour
	type shifts = map[int]time.Duration
	check := func(v string) (string, error) { return mustBeGood(v), nil }
	mixed := strings.Repeat(".x", 20)
	for name, c := range map[string]backlog{
		"downtime":             {mixed, 30 * time.Second, nil, neverStops},
		"allowed bursts":       {"xxx.xxx.", time.Second, shifts{4: hour, 5: hour, 6: hour, 7: hour}, neverStops},
		"burst":                {mixed, time.Second, nil, 7},
		"burst of old records": {mixed, time.Second, shifts{1: -4 * hour, 3: -3 * hour, 5: -2 * hour, 7: -hour}, 7},
		"every record fails":   {"xxxxx", hour, nil, 3},
		"fails from now on":    {"x.x.xxxxx", hour, nil, 7},

		"future in a downtime": {mixed, 30 * time.Second, shifts{2: year, 5: year, 7: year, 9: year}, neverStops},
		"future in a burst":    {mixed, time.Second, shifts{2: year, 5: 2 * year, 7: 3 * year}, 7},
		// These dates were in the future when the records were written.
		"former future in a downtime": {mixed, 30 * time.Second, shifts{2: 12 * hour, 21: 12 * hour}, neverStops},
		"former future in a burst":    {mixed, time.Second, shifts{4: 12 * hour}, 7},
	} {
		for stage, topic := range map[string]topology.Topic[string, string]{"decode": in, "process": plain} {
			for ending, end := range map[string]func(*topologytest.Driver, int){
				"commits": func(d *topologytest.Driver, _ int) { d.Commit() },
				"aborts": func(d *topologytest.Driver, i int) {
					if i%10 == 9 {
						d.Abort()
						d.Commit()
					}
				},
			} {
				b, onError := topology.NewUnordered(), topology.OnError(threeAMinute)
				b.Stream(topic, onError).TryMapValues(check, onError).To(flags)
				if got := c.stop(t, b, end); got != c.stopsAt {
					t.Errorf("%s, in %s, with %s: stopped at %d, want %d", name, stage, ending, got, c.stopsAt)
				}
			}
		}
	}
}

// Each record that waits for its partner comes in without a failure.
func TestJoinThatAlwaysFailsStopsInASparseBacklog(t *testing.T) {
	for _, partner := range []string{"stream", "table"} {
		t.Run(partner, func(t *testing.T) {
			apptest.Run(t, map[string]int32{"in": 1, "partners": 1, "flags": 1}, func(w *apptest.World) {
				b, config := topology.NewUnordered(), w.Config("app")
				partners := topology.NewTopic("partners", serde.String(), serde.String())
				join := func(v, _ string) string { return mustBeGood(v) }
				if partner == "stream" {
					b.Stream(plain).Join("pairs", b.Stream(partners), window.Within(time.Minute), join).To(flags)
				} else {
					b.Stream(plain).JoinTableWithin("pairs", b.Table("rows", partners, few), time.Minute, join).To(flags)
				}
				config.OnProcessError = threeAMinute
				r := w.Start(b, config).Ready()
				for i := range 4 {
					at := time.Now().Add(time.Duration(i-24) * time.Hour)
					for _, record := range []string{"partners/alone", "in/k", "in/k", "partners/k"} {
						topic, key, _ := strings.Cut(record, "/")
						w.SendN(1, func(int) *kgo.Record {
							return &kgo.Record{Topic: topic, Key: fmt.Append(nil, key, i), Value: []byte("bad"), Timestamp: at}
						})
						w.Wait(time.Second)
					}
				}
				wantBug(w.T, r.Failed(), "the failure budget of 3 within 1m0s is used up")
			})
		})
	}
}

// A task takes records in long before their calls fail.
func TestBudgetJudgesCallsByTheirOwnRecords(t *testing.T) {
	for name, c := range map[string]struct {
		backlog
		atOnce int // records that are fetched together
	}{
		"downtime":           {backlog{strings.Repeat(".x", 10), time.Hour, nil, neverStops}, 20},
		"burst":              {backlog{strings.Repeat(".x", 10), time.Second, nil, 7}, 20},
		"every record fails": {backlog{"xxxxxxxx", time.Hour, nil, 3}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			apptest.Run(t, topics, func(w *apptest.World) {
				call := func(_ context.Context, _, v string) (string, error) {
					<-time.After(time.Second)
					if v == "bad" {
						return "", errBug
					}
					return v, nil
				}
				b, now := topology.NewUnordered(), time.Now()
				b.Stream(plain).LookUpAsync("calls", topology.Calls{AtOnce: 32, Timeout: time.Minute}, call,
					topology.OnError(threeAMinute)).To(flags)
				r := w.Start(b, w.Config("app")).Ready()
				for first := 0; first < len(c.records); first += c.atOnce {
					w.SendN(c.atOnce, func(i int) *kgo.Record {
						at, value := c.record(now, first+i)
						return &kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte(value), Timestamp: at}
					})
					w.Wait(5 * time.Second)
				}
				if c.stopsAt == neverStops {
					w.OK(r.Stop())
					if results := len(w.Read("flags")); results != 10 {
						w.T.Errorf("%d results, want 10", results)
					}
				} else if e, ok := errors.AsType[*kolk.RecordError](r.Failed()); !ok || e.Offset != int64(c.stopsAt) {
					w.T.Errorf("got %v, want a stop at offset %d", e, c.stopsAt)
				}
			})
		})
	}
}

func TestServiceStartsAfterADowntimeWithBadRecords(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		c := backlog{records: strings.Repeat(strings.Repeat(".", 59)+"x", 12), gap: time.Second}
		w.SendN(len(c.records), func(i int) *kgo.Record {
			at, value := c.record(time.Now(), i)
			return &kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte(value), Timestamp: at}
		})
		b, config := topology.NewUnordered(), w.Config("app")
		b.Stream(in).To(flags)
		config.OnDecodeError = topology.DeadLetter("dead").AtMost(10, time.Minute)
		r := w.Start(b, config)
		w.Wait(10 * time.Second)
		w.OK(r.Stop())
		if results, letters := len(w.Read("flags")), len(w.Read("dead")); results != 708 || letters != 12 {
			w.T.Errorf("%d results and %d dead letters, want 708 and 12", results, letters)
		}
	})
}
