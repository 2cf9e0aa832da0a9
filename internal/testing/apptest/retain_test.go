//go:build scenarios

package apptest

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The world's clock begins in 2000.
var longAgo = time.Date(1987, 10, 1, 0, 0, 0, 0, time.UTC).UnixMilli()

var hourly = window.Tumbling(time.Hour).Grace(time.Hour)

func countingHours() *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).GroupByKey().Windowed(hourly).Count("hours").
		To(topology.NewTopic("totals", window.KeySerde(serde.String(), hourly), serde.Int64()))
	return b
}

func keepingPrices() *topology.Builder {
	b := topology.NewUnordered()
	b.VersionedTable("prices", words, store.FiniteKeys(10), time.Hour).Stream().
		MapValues(func(string) int64 { return 1 }).To(totals)
	return b
}

func (w *World) setting(topic, key string) string {
	w.T.Helper()
	configs, err := w.Admin.DescribeTopicConfigs(w.T.Context(), topic)
	if err != nil {
		w.T.Fatal(err)
	}
	for _, c := range configs[0].Configs {
		if c.Key == key {
			return c.MaybeValue()
		}
	}
	return ""
}

func (w *World) set(topic, key, value string) {
	w.T.Helper()
	change := []kadm.AlterConfig{{Name: key, Value: &value}}
	if _, err := w.Admin.AlterTopicConfigs(w.T.Context(), change, topic); err != nil {
		w.T.Fatal(err)
	}
}

// denyAlterConfigs makes the broker refuse all changes of configurations.
func (w *World) denyAlterConfigs() {
	w.Fake.ControlKey(int16(kmsg.IncrementalAlterConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		w.Fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
		for _, r := range req.(*kmsg.IncrementalAlterConfigsRequest).Resources {
			res := kmsg.NewIncrementalAlterConfigsResponseResource()
			res.ResourceName, res.ResourceType, res.ErrorCode = r.ResourceName, r.ResourceType, 29
			resp.Resources = append(resp.Resources, res)
		}
		return resp, nil, true
	})
}

// lag returns the age from which on a broker compacts the records of a topic.
func (w *World) lag(topic string) time.Duration {
	ms, err := strconv.ParseInt(w.setting(topic, "min.compaction.lag.ms"), 10, 64)
	if err != nil {
		w.T.Fatal(err)
	}
	return time.Duration(ms) * time.Millisecond
}

func (w *World) starts(topic string) int64 {
	w.T.Helper()
	starts, err := w.Admin.ListStartOffsets(w.T.Context(), topic)
	if err != nil {
		w.T.Fatal(err)
	}
	s, _ := starts.Lookup(topic, 0)
	return s.Offset
}

// Brokers delete by record time against their own clock, which would take the state of a replay of
// old events away. With the limit taken off, a store that is lost is restored whole, and counts go
// on.
func TestChangelogKeepsWindowsOfLongAgo(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		at := func(minute int64, key string) {
			w.produce("words", []byte(key), []byte("v"), longAgo+60_000*minute)
		}
		c := w.Config("app")
		c.InternalTopics.Config = nil
		r := w.Start(countingHours(), c).Ready()
		if got := w.setting("app-hours-changelog", "retention.ms"); got != "93600000" {
			t.Errorf("created with retention.ms=%s, want two hours and a day", got)
		}
		for i := range int64(50) {
			at(i, "a")
		}
		w.Settled("app", "words")
		if got := w.setting("app-hours-changelog", "retention.ms"); got != "-1" {
			t.Errorf("retention.ms is %s after events of 1987", got)
		}
		w.Fake.ApplyRetention()
		w.Compact()
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		c.StateDir = t.TempDir() // the disk is lost
		r = w.Start(countingHours(), c).Ready()
		at(55, "a")
		w.Settled("app", "words")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		all := w.Read("totals")
		if got := binary.BigEndian.Uint64(all[len(all)-1].Value); got != 51 {
			t.Errorf("the last count is %d, want 51: the state was deleted", got)
		}
	})
}

// A changelog without a limit of age stays bounded: the owner deletes what has expired by event
// time, and a store that is behind what was deleted is still used.
func TestExpiredChangelog(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		r := w.Start(countingHours(), c).Ready()
		hours := func(from, to int64) {
			for i := from; i < to; i++ {
				w.produce("words", []byte("a"), []byte("v"), longAgo+3_600_000*i)
				w.Wait(time.Second)
			}
			w.Settled("app", "words")
			w.Wait(retention.Interval + c.CheckpointEvery + 15*time.Second)
		}
		hours(0, 20)
		w.produce("words", []byte("a"), []byte("v"), longAgo+3_600_000*20)
		w.Settled("app", "words")
		w.Wait(2*retention.Interval + time.Second)
		start, end := w.starts("app-hours-changelog"), int64(0)
		ends, err := w.Admin.ListEndOffsets(w.T.Context(), "app-hours-changelog")
		if err != nil {
			t.Fatal(err)
		}
		if e, ok := ends.Lookup("app-hours-changelog", 0); ok {
			end = e.Offset
		}
		// A commit is a record and a marker. Two hours are kept, and up to an hour more for the
		// marks and the checkpoint.
		if start < 30 || start > end-4 {
			t.Errorf("the changelog goes from %d to %d after 21 windows, and only the last 2 are needed", start, end)
		}
		old := c.StateDir
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		c.StateDir = t.TempDir() // another instance goes on
		r = w.Start(countingHours(), c).Ready()
		hours(20, 40)
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		if moved := w.starts("app-hours-changelog"); moved <= end {
			t.Fatalf("the changelog still begins at %d, what the first instance has goes to %d", moved, end)
		}
		c.StateDir = old // and the first one again
		log := new(logtest.Buffer)
		c.Logger = slog.New(slog.NewTextHandler(log, nil))
		r = w.Start(countingHours(), c).Ready()
		w.produce("words", []byte("a"), []byte("v"), longAgo+3_600_000*39)
		w.Settled("app", "words")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(log.String(), "the local store is not used") {
			t.Errorf("a store was wiped because of what had expired anyhow: %s", log)
		}
		all := w.Read("totals")
		if got := binary.BigEndian.Uint64(all[len(all)-1].Value); got != 2 {
			t.Errorf("the last count is %d, want 2", got)
		}
	})
}

// Whoever may not alter the topic is told what to run, before anything is written that would be
// lost.
func TestProtectDenied(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		w.denyAlterConfigs()
		c := w.Config("app")
		c.InternalTopics.Config = nil
		r := w.Start(countingHours(), c).Ready()
		w.produce("words", []byte("a"), []byte("v"), longAgo)
		err := r.Failed()
		e, ok := errors.AsType[*kolk.TopicError](err)
		if !ok || e.Topic != "app-hours-changelog" || !strings.Contains(e.Problem, `"hours"`) ||
			!strings.Contains(e.Problem, "1987-10-01") || !strings.Contains(e.Remedy, "--add-config 'retention.ms=-1'") {
			t.Errorf("got %v", err)
		}
		if n := len(w.Read("app-hours-changelog")); n != 0 {
			t.Errorf("%d records were written", n)
		}
	})
}

// An input that stands still for long is a case of it too: nothing is written, and the clock goes
// on.
func TestProtectIdle(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		c.InternalTopics.Config = nil
		w.Start(countingHours(), c).Ready()
		w.produce("words", []byte("a"), []byte("v"), time.Now().Add(-11*time.Hour).UnixMilli())
		w.Settled("app", "words")
		w.Wait(2 * retention.Interval)
		if got := w.setting("app-hours-changelog", "retention.ms"); got == "-1" {
			t.Error("the limit was taken off without need")
		}
		w.Wait(time.Hour)
		if got := w.setting("app-hours-changelog", "retention.ms"); got != "-1" {
			t.Errorf("retention.ms is %s after 12 hours", got)
		}
		w.set("app-hours-changelog", "retention.ms", "93600000") // by whoever looks after the topics
		w.Wait(6 * time.Minute)
		if got := w.setting("app-hours-changelog", "retention.ms"); got != "-1" {
			t.Errorf("somebody has put the limit back, and retention.ms is still %s", got)
		}
	})
}

// The history of a versioned table would not be deleted but compacted away.
func TestChangelogKeepsVersionsOfLongAgo(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		c.InternalTopics.Config = nil
		r := w.Start(keepingPrices(), c).Ready()
		if got := w.setting("app-prices-changelog", "min.compaction.lag.ms"); got != "90000000" {
			t.Errorf("created with min.compaction.lag.ms=%s, want an hour and a day", got)
		}
		w.produce("words", []byte("a"), []byte("1"), longAgo)
		w.Settled("app", "words")
		if got := w.lag("app-prices-changelog"); got < 13*365*24*time.Hour {
			t.Errorf("versions may be compacted after %v, and there is an event of 1987", got)
		}
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		r = w.Start(keepingPrices(), c).Ready() // what kolk has altered is as good as what it has created
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
	})
}

// The time of a versioned table is behind the clock if the table gets no updates for days, or in a
// replay. The broker must not compact versions that the store still has, but older ones.
func TestChangelogOfVersionsIsCompacted(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		c.InternalTopics.Config = nil
		w.Start(keepingPrices(), c).Ready()
		const topic, week = "app-prices-changelog", 7 * 24 * time.Hour
		w.produce("words", []byte("a"), []byte("1"), time.Now().Add(-week).UnixMilli())
		w.Settled("app", "words")
		lag := w.lag(topic)
		if lag < week+time.Hour || lag > 5*week {
			t.Errorf("a week behind the clock, versions may be compacted after %v", lag)
		}
		// Another instance may raise the limit at the same moment, but not as much.
		w.set(topic, "min.compaction.lag.ms", "90000000")
		w.Wait(6 * time.Minute)
		if got := w.lag(topic); got != lag {
			t.Errorf("the limit is %v, and was %v", got, lag)
		}
		// Whoever lowers the limit after a replay gets no more than a quiet table needs.
		w.produce("words", []byte("a"), []byte("2"), time.Now().Add(time.Minute-12*time.Hour).UnixMilli())
		w.Settled("app", "words")
		w.set(topic, "min.compaction.lag.ms", "90000000")
		w.Wait(6 * time.Minute)
		if got := w.lag(topic); got != 49*time.Hour {
			t.Errorf("half a day behind the clock, the limit is %v, want two days and an hour", got)
		}
	})
}

// fares keeps the values of its records in a versioned store.
type fares struct {
	rows store.Versioned[string, string]
}

var fareRows = store.NewVersioned("fares", serde.String(), serde.String(), store.FiniteKeys(10), time.Hour)

func (f *fares) Init(ctx *processor.Context[string, string]) error {
	f.rows = ctx.Store(fareRows)
	return nil
}

func (f *fares) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	f.rows.Put(r.Key, r.Value, r.Time)
	return nil
}

// With live records, every limit stays as it is. The window of the day began long ago, one side of
// the join has only an old record, and no watermark is known at first behind a repartition topic.
func TestLiveRecordsNeedNoOtherLimit(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "texts": 2, "pairs": 1}, func(w *World) {
		limits := func() map[string]string {
			topics, err := w.Admin.ListTopics(w.T.Context())
			if err != nil {
				t.Fatal(err)
			}
			out := make(map[string]string)
			for _, name := range topics.Names() {
				if strings.HasSuffix(name, "-changelog") {
					out[name] = w.setting(name, "retention.ms") + ", " + w.setting(name, "min.compaction.lag.ms")
				}
			}
			return out
		}
		b := topology.NewUnordered()
		live, pairs := b.Stream(words), topology.NewTopic("pairs", serde.String(), serde.String())
		live.GroupByKey().Windowed(window.Tumbling(24 * time.Hour)).Count("days")
		live.GroupBy(func(_, v string) string { return v }).Windowed(hourly).Count("values")
		live.Repartition("all").Process("fares", func() *fares { return new(fares) }, fareRows).To(pairs)
		live.Join("near", b.Stream(texts), window.Within(time.Hour).Grace(24*time.Hour),
			func(l, r string) string { return l + r }).To(pairs)
		w.Wait(13 * time.Hour) // the day began at the start
		c := w.Config("app")
		c.InternalTopics.Config = nil
		w.Start(b, c).Ready()
		before := limits()
		for range 2 {
			for _, key := range []string{"a", "b", "c", "d"} {
				w.produce("words", []byte(key), []byte(key+key), time.Now().UnixMilli())
			}
			w.Settled("app", "words")
			w.produce("texts", []byte("a"), []byte("late"), time.Now().Add(-13*time.Hour).UnixMilli())
			w.Settled("app", "words", "texts", "app-values-repartition", "app-all-repartition")
			w.Wait(2 * retention.Interval)
		}
		if after := limits(); len(after) != 5 || !maps.Equal(after, before) {
			t.Errorf("limits of age were %v, and are %v", before, after)
		}
	})
}

// A table without updates does not end an application that may not alter its changelog. Health says
// that history may be lost, until the table is up to date again.
func TestQuietTableWithoutPermission(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1, "pairs": 1}, func(w *World) {
		w.denyAlterConfigs()
		b := topology.NewUnordered()
		prices := b.VersionedTable("prices", texts, store.FiniteKeys(10), time.Hour)
		b.Stream(words).JoinAsOf(prices, func(ride, price string) string { return ride + price }).
			To(topology.NewTopic("pairs", serde.String(), serde.String()))
		c := w.Config("app")
		c.InternalTopics.Config = nil
		r := w.Start(b, c).Ready()
		w.produce("texts", []byte("a"), []byte("1"), time.Now().Add(time.Minute-12*time.Hour).UnixMilli())
		w.Settled("app", "texts")
		w.Wait(2 * time.Minute)
		w.produce("words", []byte("a"), []byte("ride"), time.Now().UnixMilli())
		w.Settled("app", "words")
		w.Wait(retention.Interval + time.Second)
		if h := r.App.Health(); h.State != kolk.Running || len(h.Notices) != 1 ||
			h.Notices[0].Subject != "changelog app-prices-changelog" {
			t.Errorf("the state is %v, with the notices %+v", h.State, h.Notices)
		}
		w.produce("texts", []byte("a"), []byte("2"), time.Now().UnixMilli())
		w.Settled("app", "texts")
		w.Wait(retention.Interval + time.Second)
		if h := r.App.Health(); len(h.Notices) != 0 {
			t.Errorf("the table is up to date, with the notices %+v", h.Notices)
		}
	})
}

// A changelog without a limit of age stays bounded, too, if no instance runs for as long as its
// windows are kept.
func TestExpiredChangelogOverRestarts(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		c := w.Config("app")
		for range 10 {
			b := topology.NewUnordered()
			b.Stream(words).GroupByKey().Windowed(window.Tumbling(time.Hour).Retain(24 * time.Hour)).Count("hours")
			r := w.Start(b, c).Ready()
			for range 2 {
				w.produce("words", []byte("a"), []byte("v"), time.Now().UnixMilli())
				w.Settled("app", "words")
				w.Wait(retention.Interval + time.Second)
			}
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
			w.Wait(12 * time.Hour)
		}
		// Another day goes by until the next owner deletes what has expired.
		if age := time.Since(w.Read("app-hours-changelog")[0].Timestamp); age < 48*time.Hour || age > 75*time.Hour {
			t.Errorf("the oldest record of the changelog is from %v ago", age)
		}
	})
}
