//go:build scenarios

package eventtime

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var guarantees = map[string]kolk.Guarantee{"exactly once": kolk.ExactlyOnce, "at least once": kolk.AtLeastOnce}

// pairs sends a record to both topics for each of these seconds. Its key is the second.
func (w world) pairs(from, to int) {
	var all []*kgo.Record
	for i := from; i < to; i++ {
		at := past.Add(time.Duration(i) * time.Second)
		all = append(all, record("in", strconv.Itoa(i), "x", at), record("other", strconv.Itoa(i), "x", at))
	}
	w.SendAtOnce(all...)
}

// withDelayedPartition runs a topology on 100 pairs. Both topics are read to their ends after ten.
// Then the topic other cannot be fetched for a while, and 80 more are written meanwhile.
func withDelayedPartition(t *testing.T, declare func(*topology.Builder), check func(world, *apptest.Instance)) {
	for name, keys := range map[string][]kmsg.Key{"fetch": {kmsg.Fetch}, "leader": {kmsg.Fetch, kmsg.ListOffsets}} {
		for _, delay := range []time.Duration{3 * time.Second, 40 * time.Second} {
			for promise, guarantee := range guarantees {
				t.Run(fmt.Sprint("no ", name, " for ", delay, ", ", promise), func(t *testing.T) {
					inWorld(t, 1, func(w world) {
						c := w.Config("app")
						c.Guarantee = guarantee
						w.pairs(0, 10)
						r := w.Start(builder(declare), c).Ready()
						w.Wait(2 * time.Second)
						away := w.Fake.Fault(kfake.Fault{Keys: keys, Topic: "other", Err: kerr.NotLeaderForPartition, Count: -1})
						w.Wait(time.Second) // the fetch that was waiting ends
						w.pairs(10, 90)
						w.Wait(delay)
						away.Remove()
						w.Wait(15 * time.Second)
						w.pairs(90, 100)
						w.Wait(15 * time.Second)
						check(w, r)
					})
				})
			}
		}
	}
}

func TestJoinWaitsForAPartitionThatCannotBeFetched(t *testing.T) {
	withDelayedPartition(t, func(b *topology.Builder) {
		b.Stream(in).OuterJoin("pairs", b.Stream(other), window.Within(time.Second).Grace(8*time.Second),
			func(left, right *string) string { return fmt.Sprint(left != nil && right != nil) }).To(out)
	}, func(w world, r *apptest.Instance) {
		paired, unmatched := make(map[string]bool), 0
		for _, x := range w.Read("out") {
			if string(x.Value) == "true" {
				paired[string(x.Key)] = true
			} else {
				unmatched++
			}
		}
		if len(paired) != 100 || unmatched > 0 {
			w.T.Errorf("%d of 100 pairs, and %d unmatched records; dropped: %v", len(paired), unmatched, dropped(r))
		}
	})
}

func TestWindowWaitsForAMergedPartitionThatCannotBeFetched(t *testing.T) {
	withDelayedPartition(t, func(b *topology.Builder) {
		show(b.Stream(in).Merge(b.Stream(other)).GroupByKey().Windowed(tenSeconds.Grace(8 * time.Second)).Count("n").Final())
	}, func(w world, r *apptest.Instance) { w.wantTotal(r, 0, 2*90) })
}

// After the outage, the producer of one partition is back ten seconds before that of the other.
func TestOutageDoesNotCountTowardsMaxIdle(t *testing.T) {
	for _, away := range []time.Duration{30 * time.Second, 90 * time.Second} {
		inWorld(t, 2, func(w world) {
			c := w.Config("app")
			c.MaxIdle = 20 * time.Second
			r := w.Start(builder(func(b *topology.Builder) { countAll(b.Stream(in)) }), c).Ready()
			w.SendAtOnce(record("in", keyIn(0), "x", second(1)), record("in", keyIn(1), "x", second(12)))
			w.Wait(time.Second)
			fault := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetFetch}, Err: kerr.CoordinatorNotAvailable, Count: -1})
			w.Wait(away)
			fault.Remove()
			w.Wait(10 * time.Second)
			w.SendAtOnce(record("in", keyIn(0), "x", second(2)), record("in", keyIn(0), "x", second(12)))
			w.wantTotal(r, 5*time.Second, 2)
		})
	}
}

// The group drops the first instance, which hears nothing of it. When it can fetch again, the other
// one has purged the repartition topic.
func TestInstanceThatWasCutOffGoesOnAfterAPurge(t *testing.T) {
	inWorld(t, 1, func(w world) {
		declare := func(b *topology.Builder) { countAll(b.Stream(in)) }
		c := w.Config("app")
		c.Kafka = append(c.Kafka, kgo.Rack("first"))
		first := w.Start(builder(declare), c).Ready()
		w.SendAtOnce(record("in", "k", "x", second(1)))
		w.Wait(5 * time.Second)
		groups, err := w.Admin.DescribeGroups(w.T.Context(), "app")
		w.OK(err)
		var isDeaf atomic.Bool
		isDeaf.Store(true)
		w.Fake.ControlKey(int16(kmsg.Heartbeat), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			isFirst := r.(*kmsg.HeartbeatRequest).MemberID == groups["app"].Members[0].MemberID
			return r.ResponseKind(), nil, isFirst && isDeaf.Load()
		})
		blind := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Err: kerr.NotLeaderForPartition, Count: -1,
			When: func(r kmsg.Request) bool { return r.(*kmsg.FetchRequest).Rack == "first" }})
		w.Wait(time.Second)
		w.SendAtOnce(record("in", "k", "x", second(2)))
		w.Start(builder(declare), w.Config("app"))
		w.Wait(2 * time.Minute)
		blind.Remove()
		w.Wait(10 * time.Second)
		isDeaf.Store(false)
		w.SendAtOnce(record("in", "k", "x", second(11)))
		w.wantTotal(first, time.Minute, 2)
		w.OK(first.Stop())
	})
}

func TestInstanceEndsIfItsNextRecordIsDeleted(t *testing.T) {
	inWorld(t, 1, func(w world) {
		r := w.start(0, func(b *topology.Builder) { b.Stream(in).To(out) })
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "in", Err: kerr.OffsetOutOfRange, Count: -1})
		if err := r.Failed(); err == nil || !hasAll(err.Error(), "in/0", "does not exist on the broker") {
			t.Errorf("got %v", err)
		}
	})
}

func TestInstanceEndsIfItsNextRecordIsDeletedAndItMayNotReadTheOffsets(t *testing.T) {
	inWorld(t, 1, func(w world) {
		r := w.start(0, func(b *topology.Builder) { b.Stream(in).To(out) })
		w.Wait(time.Second) // the group's client reads the offsets too, maybe after the task is ready
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetFetch}, Err: kerr.GroupAuthorizationFailed, Count: -1})
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "in", Err: kerr.OffsetOutOfRange, Count: -1})
		err := r.Failed()
		if err == nil || !hasAll(err.Error(), "in/0", "does not exist on the broker", "GROUP_AUTHORIZATION_FAILED") {
			t.Errorf("got %v", err)
		}
	})
}

// The first instance has written the repartition topics, and committed nothing.
func TestSecondCopyOfARecordFindsItsPartnerAtLeastOnce(t *testing.T) {
	t.Run("a topic for each side", func(t *testing.T) { joinSecondCopies(t, func(s stream) stream { return s }) })
	t.Run("one topic", func(t *testing.T) { joinSecondCopies(t, func(s stream) stream { return s.Repartition("both") }) })
}

func joinSecondCopies(t *testing.T, before func(stream) stream) {
	declare := func(b *topology.Builder) {
		b.Default(serde.String())
		s := before(b.Stream(in).SelectKey(byValue))
		s.LeftJoin("pairs", s, window.Within(5*time.Second), func(_ string, partner *string) string {
			return strconv.FormatBool(partner != nil)
		}).Map(func(k, v string) (string, string) { return k + " " + v, "1" }).To(out)
	}
	inWorld(t, 1, func(w world) {
		start := func() *apptest.Instance {
			c := w.Config("app")
			c.Guarantee = kolk.AtLeastOnce
			return w.Start(builder(declare), c)
		}
		first := start().Ready()
		w.Wait(5 * time.Second)
		refused := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetCommit}, Err: kerr.CoordinatorNotAvailable,
			Count: -1})
		w.SendAtOnce(record("in", "k", "a", second(28)), record("in", "k", "b", second(40)),
			record("in", "k", "c", second(41)))
		w.Wait(500 * time.Millisecond)
		first.Cable.Unplug()
		refused.Remove()
		start()
		got, n := w.results(2*time.Minute), len(w.Read("out"))
		if len(got) != 3 || got["a true"] == "" || n <= 3 {
			w.T.Errorf("%d results: %v; want only the three pairs, and some of them again", n, got)
		}
	})
}

// Only the join waits for the commits of the topic's writer.
func TestTimerBeforeAJoinFiresBeforeALaterRecordAtLeastOnce(t *testing.T) {
	t.Run("at once", func(t *testing.T) { fireBeforeAJoin(t, func(s stream) stream { return s }) })
	t.Run("behind a call", func(t *testing.T) {
		fireBeforeAJoin(t, func(s stream) stream {
			return s.LookUpAsync("ask", topology.Calls{AtOnce: 4, Timeout: time.Minute}, slowCall)
		})
	})
}

func fireBeforeAJoin(t *testing.T, before func(stream) stream) {
	inWorld(t, 1, func(w world) {
		c := w.Config("app")
		c.Guarantee = kolk.AtLeastOnce
		w.Start(builder(func(b *topology.Builder) {
			b.Default(serde.String())
			s := timeOut(before(b.Stream(in).SelectKey(byValue).Repartition("by-value")), 5*time.Second)
			s.To(out)
			s.LeftJoin("pairs", s, window.Within(time.Second), func(v string, _ *string) string { return v })
		}), c).Ready()
		w.SendAtOnce(record("in", "k", "a", second(1)), record("in", "k", "a", second(10)),
			record("in", "k", "b", second(20)))
		if w.Wait(time.Minute); len(w.Read("out")) != 2 {
			w.T.Errorf("%d timers of a have fired, want those of 6 s and 15 s", len(w.Read("out")))
		}
	})
}
