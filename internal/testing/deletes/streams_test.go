//go:build scenarios

package deletes_test

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type stream = topology.Stream[string, string]

var (
	users = topic("users")
	out   = topic("out")
	many  = store.FiniteKeys(1000)
	// timedUsers has values such as "oslo 2026-01-01T00:00:00Z".
	timedUsers = users.TimedBy(func(_, v string) time.Time {
		at, _ := time.Parse(time.RFC3339, strings.Fields(v)[1])
		return at
	})
)

func topic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func dated(city string, at time.Time) string { return city + " " + at.Format(time.RFC3339Nano) }

// isPublic panics on the empty value, as which a tombstone would arrive.
func isPublic(v string) bool { return v[0] != '-' }

func same(v string) string { return v[:1] + v[1:] }

func equal(t *testing.T, what string, got any, want string) {
	t.Helper()
	if text := fmt.Sprint(got); text != want {
		t.Errorf("%s: got %s, want %s", what, text, want)
	}
}

// steps are the operators that a tombstone passes. Those that filter keep what isPublic.
var steps = []struct {
	filters bool
	add     func(s stream, name string) stream
}{
	{false, func(s stream, _ string) stream { return s.MapValues(same) }},
	{false, func(s stream, _ string) stream { return s.Peek(func(_, v string) { _ = same(v) }) }},
	{false, func(s stream, name string) stream { return s.Repartition(name) }},
	{false, func(s stream, _ string) stream { return s.Merge(s.FilterValues(func(string) bool { return false })) }},
	{true, func(s stream, _ string) stream { return s.FilterValues(isPublic) }},
	{true, func(s stream, name string) stream {
		return s.Split().Branch(name, func(_, v string) bool { return isPublic(v) })
	}},
	{true, func(s stream, _ string) stream {
		return s.FlatMapValues(func(v string) iter.Seq[string] {
			return slices.Values(slices.DeleteFunc([]string{v}, func(v string) bool { return !isPublic(v) }))
		})
	}},
}

func TestToTableFollowsTheTombstonesOfItsTopic(t *testing.T) {
	sources := []topology.Topic[string, string]{users, timedUsers, users.Repartitioned(), timedUsers.Repartitioned()}
	for seed := range uint64(48) {
		r, b := rand.New(rand.NewPCG(seed, 0)), topology.New()
		s, isFiltered := b.Stream(sources[seed%4]), false
		for i := range r.IntN(4) {
			step := steps[r.IntN(len(steps))]
			s, isFiltered = step.add(s, fmt.Sprint("step-", i)), isFiltered || step.filters
		}
		s.ToTable("rows", many).To(out)
		top, err := b.Build()
		d := topologytest.Must(top, err, topologytest.Partitions(2))
		in, want := d.Input(users), make(map[string]string)
		for i := range 40 {
			key, at := fmt.Sprint(r.IntN(5)), d.At(time.Duration(i-40)*time.Second)
			switch value := dated([]string{"oslo", "-secret"}[r.IntN(2)], at); r.IntN(8) {
			case 0, 1:
				in.SendNullAt(at, key)
				delete(want, key)
			case 2:
				d.Restart()
			default:
				in.SendAt(at, key, value)
				if !isFiltered || isPublic(value) {
					want[key] = value
				}
			}
		}
		got := make(map[string]string)
		for _, x := range d.Records("out") {
			if _, had := got[string(x.Key)]; x.Value == nil && !had && isFiltered {
				t.Fatalf("seed %d: the output learns the key %s from a tombstone", seed, x.Key)
			}
			if got[string(x.Key)] = string(x.Value); x.Value == nil {
				delete(got, string(x.Key))
			}
		}
		if drops := d.Drops(processor.NullValue); !maps.Equal(got, want) || len(drops) > 0 {
			t.Fatalf("seed %d: got %v, want %v; drops: %v", seed, got, want, drops)
		}
	}
}

func TestTombstonesThatDeleteNothing(t *testing.T) {
	for name, c := range map[string]struct {
		b    *topology.Builder
		step func(stream) stream
	}{
		"unordered":   {topology.NewUnordered(), func(s stream) stream { return s }},
		"another key": {topology.New(), func(s stream) stream { return s.SelectKey(func(k, _ string) string { return k }) }},
		"held":        {topology.New(), func(s stream) stream { return s.InOrder("wait", time.Second) }},
	} {
		c.step(c.b.Stream(users)).ToTable("rows", many).To(out)
		d := topologytest.Must(c.b.Build())
		d.Input(users).Send("ann", "oslo")
		d.Input(users).SendNull("ann")
		d.Input(users).SendAt(d.At(time.Minute), "bo", "rome")
		equal(t, name, d.Output(out).Map()["ann"], "oslo")
		equal(t, name+", drops", len(d.Drops(processor.NullValue)), "1")
	}
}

// The time of a tombstone is a guess, which may be later than that of the row behind it.
func TestRowThatFollowsItsTombstoneStays(t *testing.T) {
	b := topology.New()
	b.Stream(timedUsers).ToTable("rows", many).To(out)
	d := topologytest.Must(b.Build())
	in := d.Input(users)
	in.SendAt(d.At(0), "ann", dated("oslo", d.At(0)))
	in.SendNullAt(d.At(time.Second), "ann")
	in.SendAt(d.At(time.Second), "ann", dated("rome", d.At(900*time.Millisecond)))
	equal(t, "row", d.Output(out).Map()["ann"], dated("rome", d.At(900*time.Millisecond)))
}

// In an import, a tombstone has today's timestamp among the events of last week.
func TestImportedTombstoneClosesNoWindow(t *testing.T) {
	for name, read := range map[string]func(*topology.Builder) stream{
		"sorted":        func(b *topology.Builder) stream { return b.Stream(timedUsers) },
		"Repartitioned": func(b *topology.Builder) stream { return b.Stream(timedUsers.Repartitioned()) },
		"Repartition":   func(b *topology.Builder) stream { return b.Stream(timedUsers).Repartition("again") },
	} {
		b := topology.New()
		s := read(b)
		s.ToTable("rows", many).To(out)
		s.GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("moves")
		d := topologytest.Must(b.Build())
		in, lastWeek := d.Input(users), d.At(-7*24*time.Hour)
		in.SendAt(d.At(0), "ann", dated("oslo", lastWeek))
		in.SendNullAt(d.At(0), "ann")
		d.CatchUp()
		in.SendAt(d.At(0), "bo", dated("rome", lastWeek.Add(time.Minute)))
		equal(t, name, slices.Collect(maps.Keys(d.Output(out).Map())), "[bo]")
		equal(t, name+", drops", d.Drops(), "[]")
	}
}
