//go:build scenarios

package verbs_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// placeKeys sends 40 keys to the partitions that a function chooses of n.
func placeKeys(w *apptest.World, topic string, n int32, by func([]byte, int32) int32) {
	w.SendN(40, func(i int) *kgo.Record {
		key := []byte(fmt.Sprint("parcel", i))
		return &kgo.Record{Topic: topic, Key: key, Value: []byte("v"), Partition: by(key, n)}
	})
}

func TestPlanAndDoctorSampleTheKeysOfInputs(t *testing.T) {
	t.Parallel()
	topics := map[string]int32{"java": 4, "python": 4, "grown": 4, "empty": 4, "out": 1}
	apptest.Run(t, topics, func(w *apptest.World) {
		placeKeys(w, "java", 4, graph.Partition)
		placeKeys(w, "python", 4, graph.Librdkafka.Partition)
		placeKeys(w, "grown", 2, graph.Partition)
		reading := func(in topology.Topic[string, string], use func(*topology.Builder, topology.Stream[string, string])) binary {
			return binaryOf(w, "shop", func() *topology.Builder {
				b := topology.NewUnordered()
				use(b, b.Stream(in))
				return b
			}).provenReadOnly()
		}
		copies := func(_ *topology.Builder, s topology.Stream[string, string]) { s.To(tallyTopic("out")) }
		reduces := func(_ *topology.Builder, s topology.Stream[string, string]) {
			s.GroupByKey().Reduce("all", store.FiniteKeys(99), func(a, b string) string { return a + b })
		}
		joins := func(b *topology.Builder, s topology.Stream[string, string]) {
			s.JoinTable(b.Table("rows", tallyTopic("java"), store.FiniteKeys(99)), func(a, b string) string { return a + b }).
				To(tallyTopic("out"))
		}
		python := tallyTopic("python")
		reading(python, joins).exits(3, "plan").says("topic python:", "cannot meet the equal keys of java",
			"add .Repartitioned() to the Topic of python").lacks("PartitionedAs")
		reading(python, joins).exits(3, "doctor").says("keys problem", "where: topic python")
		looksUpPython := func(b *topology.Builder, s topology.Stream[string, string]) {
			s.JoinTable(b.Table("rows", python, store.FiniteKeys(99)), func(a, b string) string { return a + b }).
				To(tallyTopic("out"))
		}
		reading(tallyTopic("java"), looksUpPython).exits(3, "plan").
			says("PartitionedAs(topology.Librdkafka) to the Topic of python, and add .Repartitioned() to the Topic of java")
		reading(tallyTopic("grown"), reduces).ok("doctor").says("keys warning of 40 sampled keys", "where: topic grown")
		reading(tallyTopic("grown"), reduces).ok("plan").says("topic grown: of 40", "probably got more partitions")
		reading(tallyTopic("java"), reduces).ok("doctor").says("keys ok none of 40 sampled keys")
		for _, in := range []topology.Topic[string, string]{tallyTopic("empty"),
			python.PartitionedBy(func(string, string, int) int { return 0 })} {
			reading(in, reduces).ok("plan").lacks("Notice")
			reading(in, reduces).ok("doctor").says("keys unchecked", "where: topic").lacks("keys ok")
		}
		for _, right := range []binary{reading(tallyTopic("java"), reduces), reading(python, reduces),
			reading(python, copies), reading(python.PartitionedAs(topology.Librdkafka), reduces),
			reading(python.Repartitioned(), joins)} {
			right.ok("plan").lacks("Notice")
			right.ok("doctor").says("keys ok")
		}
	})
}

var overdueTimers = store.NewTimers("overdue", serde.String())

// overdue sends each key a minute after its record.
type overdue struct {
	timers *store.Timers[string]
	suffix string
}

func (p *overdue) Init(c *processor.FixedKeyContext[string, string]) error {
	p.timers = c.Timers(overdueTimers, processor.WallTime, func(key, _ string, at time.Time) error {
		c.Forward(c.Record(key+p.suffix, "overdue", at))
		return nil
	})
	return nil
}

func (p *overdue) Process(c *processor.FixedKeyContext[string, string], r processor.FixedKeyRecord[string, string]) error {
	p.timers.Set(r.Key(), "", c.WallTime().Add(time.Minute))
	return nil
}

func TestTimerOnAKeyOfAnotherPartitionerDoesNotStopTheApplication(t *testing.T) {
	t.Parallel()
	byLastDigit := func(key []byte, n int32) int32 { return int32(key[len(key)-1]) % n }
	for _, c := range []struct {
		by             func([]byte, int32) int32
		suffix, notice string
		restarts       bool // so that the tasks have no sample when the timers fire
	}{
		{graph.Librdkafka.Partition, "", "", false},
		{byLastDigit, "", "keys of operator track", true},
		{graph.Partition, "-made-up", "keys of operator track", false},
	} {
		apptest.Run(t, map[string]int32{"in": 4, "out": 1}, func(w *apptest.World) {
			start := func() *apptest.Instance {
				b := topology.NewUnordered()
				b.Stream(tallyTopic("in")).ProcessValues("track", func() *overdue { return &overdue{suffix: c.suffix} },
					overdueTimers).To(tallyTopic("out"))
				return w.Start(b, w.Config("shop")).Ready()
			}
			placeKeys(w, "in", 4, c.by)
			r := start()
			if w.Settled("shop", "in"); c.restarts {
				w.OK(r.Stop())
				r = start()
			}
			w.Wait(70 * time.Second)
			h := r.App.Health()
			hasNotice := len(h.Notices) > 0 && strings.HasPrefix(h.Notices[0].Subject, c.notice)
			if n := len(w.Read("out")); n != 40 || hasNotice != (c.notice != "") {
				t.Errorf("%d of 40 time-outs; error %v; notices %v, want %q", n, h.Err, h.Notices, c.notice)
			}
		})
	}
}

func TestTotalsOfDroppedRecordsOutliveTheirTasks(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		build := tally{name: "a"}.declare
		var last time.Time
		for range 2 {
			w.Wait(time.Hour)
			w.SendN(6, func(i int) *kgo.Record { return &kgo.Record{Topic: "in", Value: []byte("v"), Partition: int32(i % 2)} })
			last = time.Now().UTC()
			w.OK(tallyRun(w, w.Config("shop"), build))
		}
		w.Wait(time.Hour)
		w.Send("in", "k=v")
		w.OK(tallyRun(w, w.Config("shop"), build))
		want := "dropped records, reason null_key: 12 in all, the last at " + last.Format("2006-01-02T15:04:")
		binaryOf(w, "shop", nil).exits(verbs.Negative, "status").says(want)
		b := binaryOf(w, "shop", build)
		b.exits(verbs.Negative, "status").says(want)
		var s struct {
			Tasks []struct {
				Lost map[string]struct{ Records int64 }
			}
		}
		if b.exits(verbs.Negative, "status", "-o", "json").decode(&s); s.Tasks[1].Lost["null_key"].Records != 6 {
			t.Errorf("tasks: %+v", s.Tasks)
		}
	})
}
