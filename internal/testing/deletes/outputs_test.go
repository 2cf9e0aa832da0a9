//go:build scenarios

package deletes_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
)

// row returns a record of the topic users. The empty value stands for a tombstone.
func row(key, value string) *kgo.Record {
	r := &kgo.Record{Topic: "users", Key: []byte(key)}
	if value != "" {
		r.Value = []byte(value)
	}
	return r
}

func written(w *apptest.World, topic string) (all []string) {
	for _, r := range w.Read(topic) {
		all = append(all, fmt.Sprintf("%s=%.4s", r.Key, r.Value))
	}
	return all
}

func TestCompactedOutputGetsTombstones(t *testing.T) {
	for name, c := range map[string]struct {
		b    *topology.Builder
		from topology.Topic[string, string]
		copy string
	}{
		"default":   {topology.New(), users, "[ann=oslo bo=-bar ann= bo=]"},
		"timed":     {topology.New(), timedUsers, "[ann=oslo bo=-bar ann= bo=]"},
		"unordered": {topology.NewUnordered(), users, "[ann=oslo bo=-bar]"},
	} {
		t.Run(name, func(t *testing.T) {
			apptest.Run(t, map[string]int32{"users": 1, "events": 1}, func(w *apptest.World) {
				for _, name := range []string{"copy", "public"} {
					w.Create(name, 1, "cleanup.policy", "compact")
				}
				s := c.b.Stream(c.from).MapValues(same)
				s.To(topic("copy"))
				s.To(topic("events"))
				s.FilterValues(isPublic).To(topic("public"))
				w.Start(c.b, w.Config("app")).Ready()
				w.SendAtOnce(row("ann", dated("oslo", time.Now())), row("bo", dated("-bar", time.Now())),
					row("ann", ""), &kgo.Record{Topic: "users"}, row("bo", ""))
				w.Settled("app", "users")
				equal(t, "compacted", written(w, "copy"), c.copy)
				equal(t, "not compacted", written(w, "events"), "[ann=oslo bo=-bar]")
				equal(t, "filtered", written(w, "public"), "[ann=oslo]")
			})
		})
	}
}

// The table had no store while it ignored tombstones.
func TestDeployStoresAFilteredTable(t *testing.T) {
	apptest.Run(t, map[string]int32{"users": 1, "out": 1}, func(w *apptest.World) {
		c := w.Config("app")
		start := func(b *topology.Builder) *apptest.Instance {
			b.Stream(users).FilterValues(isPublic).ToTable("rows", many).To(out)
			return w.Start(b, c)
		}
		run := func(b *topology.Builder, records ...*kgo.Record) {
			r := start(b).Ready()
			w.SendAtOnce(records...)
			w.Settled("app", "users")
			w.OK(r.Stop())
		}
		run(topology.NewUnordered(), row("ann", "oslo"))
		run(topology.New(), row("bo", "rome"), row("cy", "-bar"), row("bo", ""), row("cy", ""))
		run(topology.NewUnordered(), row("di", "bern"))
		equal(t, "output", written(w, "out"), "[ann=oslo bo=rome bo= di=bern]")
		if err := start(topology.New()).Failed(); !strings.Contains(fmt.Sprint(err), "AllowMovedOffsets") {
			t.Errorf("the store lacks a row after the rollback, and the start gives %v", err)
		}
	})
}

// Sorting puts the last row before the tombstone, whose time is a guess.
func TestRowThatFollowsItsTombstoneStaysInAnOutput(t *testing.T) {
	for name, write := range map[string]func(stream){
		"sink":        func(s stream) { s.To(out) },
		"Repartition": func(s stream) { s.Repartition("again").ToTable("rows", many).To(out) },
	} {
		t.Run(name, func(t *testing.T) {
			apptest.Run(t, map[string]int32{"users": 1}, func(w *apptest.World) {
				w.Create("out", 1, "cleanup.policy", "compact")
				b := topology.New()
				s := b.Stream(timedUsers)
				s.GroupByKey().Reduce("last", many, second)
				write(s)
				w.Start(b, w.Config("app")).Ready()
				at := time.Now()
				w.SendAtOnce(row("ann", dated("oslo", at.Add(-time.Second))), row("bo", dated("bern", at)),
					row("ann", ""), row("ann", dated("rome", at.Add(-100*time.Millisecond))), row("bo", ""))
				w.Wait(time.Minute)
				equal(t, "output", written(w, "out"), "[ann=oslo ann= ann=rome bo=bern bo=]")
			})
		})
	}
}

// Each key has records that follow its tombstone in the log, and go before it.
func TestFilteredRecordDoesNotSaveADeletedRow(t *testing.T) {
	apptest.Run(t, map[string]int32{"users": 1, "out": 1}, func(w *apptest.World) {
		b := topology.New()
		s := b.Stream(timedUsers)
		s.GroupByKey().Reduce("last", many, second) // so the filter comes after the sorting
		s.FilterValues(func(v string) bool { return !strings.HasPrefix(v, "secret") }).ToTable("rows", many).To(out)
		w.Start(b, w.Config("app")).Ready()
		at := func(city string, ms time.Duration) string { return dated(city, time.Now().Add(-ms*time.Millisecond)) }
		w.SendAtOnce(row("ann", at("oslo", 1000)), row("bo", at("bern", 900)), row("cy", at("graz", 0)),
			row("ann", ""), row("bo", ""), row("cy", ""), row("cy", at("secret", 50)),
			row("ann", at("secret", 300)), row("bo", at("rome", 200)), row("bo", at("secret", 100)))
		w.Wait(time.Minute)
		equal(t, "output", written(w, "out"), "[ann=oslo bo=bern ann= bo= bo=rome cy=graz cy=]")
	})
}

// In a backlog, the later tombstone is in the queue when the earlier one is overtaken.
func TestLaterTombstoneDoesNotCancelAnOvertakenOne(t *testing.T) {
	apptest.Run(t, map[string]int32{"users": 1, "out": 1}, func(w *apptest.World) {
		b := topology.New()
		s := b.Stream(timedUsers)
		s.GroupByKey().Reduce("last", many, second) // so the filter comes after the sorting
		s.FilterValues(func(v string) bool { return !strings.HasPrefix(v, "secret") }).ToTable("rows", many).To(out)
		at := func(city string, ms time.Duration) string { return dated(city, time.Now().Add(-ms*time.Millisecond)) }
		w.SendAtOnce(row("ann", at("oslo", 1000)), row("cy", at("graz", 0)), row("ann", ""), row("ann", at("secret", 300)))
		w.Wait(time.Minute)
		w.SendAtOnce(row("bo", at("bern", 0)))
		w.Wait(time.Minute)
		w.SendAtOnce(row("ann", ""))
		w.Start(b, w.Config("app")).Ready()
		w.Wait(time.Minute)
		equal(t, "output", written(w, "out")[:4], "[ann=oslo ann= cy=graz bo=bern]")
	})
}

func TestSkippedRecordDoesNotSaveADeletedRow(t *testing.T) {
	apptest.Run(t, map[string]int32{"users": 1, "out": 1}, func(w *apptest.World) {
		b := topology.New()
		s := b.Stream(timedUsers)
		s.GroupByKey().Reduce("last", many, second) // so the function comes after the sorting
		s.MapValues(func(v string) string {
			if strings.HasPrefix(v, "poison") {
				panic(v)
			}
			return v
		}).ToTable("rows", many).To(out)
		at := func(city string, ms time.Duration) string { return dated(city, time.Now().Add(-ms*time.Millisecond)) }
		first := w.Start(b, w.Config("app"))
		first.Ready()
		w.SendAtOnce(row("ann", at("oslo", 1000)), row("cy", at("graz", 0)), row("ann", ""), row("ann", at("poison", 300)))
		failed, ok := errors.AsType[*kolk.RecordError](first.Failed())
		if !ok {
			t.Fatal("the record has not stopped the application")
		}
		c := w.Config("app")
		c.SkipRecords = []string{failed.Skip}
		w.Start(b, c).Ready()
		w.Wait(time.Minute)
		equal(t, "output", written(w, "out"), "[ann=oslo cy=graz ann=]")
	})
}
