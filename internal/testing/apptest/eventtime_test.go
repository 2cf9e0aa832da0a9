//go:build scenarios

package apptest

import (
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// pageView returns a record for a partition of words. Its value is the page.
func pageView(partition int, page string, at time.Time) *kgo.Record {
	return &kgo.Record{Topic: "words", Partition: int32(partition), Key: []byte("k"), Value: []byte(page), Timestamp: at}
}

func pageOf(_, page string) string { return page }

// countViews sends the final counts of windows to totals, by page and number of the window.
func countViews(g topology.Grouped[string, string], from time.Time, size time.Duration) {
	g.Windowed(window.Tumbling(size)).Count("views").Final().Map(func(k window.Key[string], n int64) (string, int64) {
		return k.Key + strconv.Itoa(int(k.Start().Sub(from)/size)), n
	}).To(totals)
}

// viewCounts returns what countViews sends for the page "p" if all windows have the same count.
func viewCounts(windows int, each int64) map[string]int64 {
	want := make(map[string]int64)
	for i := range windows {
		want["p"+strconv.Itoa(i)] = each
	}
	return want
}

// sendViews sends a view of "p" for each second of half an hour, and one that closes the last
// minute.
func (w *World) sendViews(from time.Time) {
	w.SendN(1801, func(i int) *kgo.Record { return pageView(i%2, "p", from.Add(time.Duration(i)*time.Second)) })
}

// wantNotice fails the test unless a notice has all parts, in its subject, problem or remedy.
func (r *Instance) wantNotice(parts ...string) {
	r.w.T.Helper()
	all := r.App.Health().Notices
	for _, n := range all {
		hasAll := true
		for _, part := range parts {
			hasAll = hasAll && strings.Contains(n.Subject+": "+n.Problem+"; "+n.Remedy, part)
		}
		if hasAll {
			return
		}
	}
	r.w.T.Errorf("no notice has %q: %v", parts, all)
}

// wantNoNoticeOf fails the test if the subject of a notice begins with a prefix.
func (r *Instance) wantNoNoticeOf(prefix string) {
	r.w.T.Helper()
	for _, n := range r.App.Health().Notices {
		if strings.HasPrefix(n.Subject, prefix) {
			r.w.T.Errorf("unexpected notice: %v", n)
		}
	}
}

// One producer sends each record at once, the other every five seconds. MaxIdle is three times as
// long, so no record is late.
func TestMaxIdleWaitsForProducersInTurns(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		b, c, began := topology.NewUnordered(), w.Config("app"), time.Now()
		c.MaxIdle = 15 * time.Second
		countViews(b.Stream(words).GroupBy(pageOf), began, time.Second)
		w.Start(b, c).Ready()
		for s := range 60 {
			at := began.Add(time.Duration(s) * time.Second)
			w.SendN(1, func(int) *kgo.Record { return pageView(0, "p", at) })
			w.Wait(400 * time.Millisecond)
			if s%5 == 4 {
				w.SendN(5, func(i int) *kgo.Record { return pageView(1, "p", at.Add(time.Duration(i-4)*time.Second)) })
			}
			w.Wait(600 * time.Millisecond)
		}
		w.Wait(20 * time.Second)
		w.Same("windows", w.Counts("totals"), viewCounts(59, 2))
	})
}

// sortingViews counts views by minute, slowly. Those of the page "wrong" go to texts instead.
func sortingViews(from time.Time) *topology.Builder {
	b := topology.NewUnordered()
	views := b.Stream(words).Peek(func(_, _ string) { <-time.After(100 * time.Microsecond) })
	views.Filter(func(_, page string) bool { return page == "wrong" }).To(texts)
	countViews(views.Filter(func(_, page string) bool { return page != "wrong" }).GroupBy(pageOf), from, time.Minute)
	return b
}

// A record of next year that never reaches the repartition topic does not move the watermark.
func TestFilteredFutureRecordLeavesTheWatermark(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		Run(t, map[string]int32{"words": 2, "totals": 1, "texts": 1}, func(w *World) {
			c, began := w.Config("app"), time.Now().Add(-3*time.Hour)
			r := w.Start(sortingViews(began), c).Ready()
			w.SendN(1, func(int) *kgo.Record { return pageView(0, "wrong", began.AddDate(1, 0, 0)) })
			w.Wait(time.Second)
			if restarts {
				w.OK(r.Stop())
				r = w.Start(sortingViews(began), c).Ready()
			}
			w.SendN(2, func(i int) *kgo.Record { return pageView(i, "p", began) })
			w.Wait(10 * time.Second)
			w.sendViews(began)
			w.Wait(10 * time.Second)
			want := viewCounts(30, 60)
			want["p0"] += 2
			w.Same("windows", w.Counts("totals"), want)
			r.wantNoNoticeOf("event time")
		})
	}
}

// A record of next year was sent on, to another task than that of the page "p". The notice names
// the partition, and its remedy brings the watermark back.
func TestMaxAheadBringsTheWatermarkBack(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1, "texts": 1}, func(w *World) {
		c, began := w.Config("app"), time.Now().Add(-3*time.Hour)
		r := w.Start(sortingViews(began), c).Ready()
		other := "q"
		for graph.Partition([]byte(other), 2) == graph.Partition([]byte("p"), 2) {
			other += "q"
		}
		w.SendN(1, func(int) *kgo.Record { return pageView(0, other, began.AddDate(1, 0, 0)) })
		w.SendN(1, func(int) *kgo.Record { return pageView(0, "p", began) })
		w.Wait(10 * time.Second)
		r.wantNotice("event time of words/0", "2000-12-31", "Config.MaxAhead")
		w.OK(r.Stop())

		c.MaxAhead = time.Hour
		r = w.Start(sortingViews(began), c).Ready()
		w.SendN(1, func(int) *kgo.Record { return pageView(1, "p", began.Add(time.Second)) })
		w.Wait(10 * time.Second)
		w.sendViews(began)
		w.Wait(10 * time.Second)
		want := viewCounts(30, 60)
		want["p0"] += 2
		w.Same("windows", w.Counts("totals"), want)
		r.wantNoNoticeOf("event time of words")
	})
}

// History goes through a topic of the user, and comes back. The windows are as behind Repartition.
// Records that others write to the topic move them on, too.
func TestHistoryThroughOwnTopic(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "texts": 2, "totals": 1}, func(w *World) {
		b, began := topology.NewUnordered(), time.Now().Add(-3*time.Hour)
		w.sendViews(began)
		b.Stream(words).SelectKey(pageOf).To(texts)
		countViews(b.Stream(texts).GroupByKey(), began, time.Minute)
		w.Start(b, w.Config("app")).Ready()
		w.Wait(10 * time.Second)
		want := viewCounts(30, 60)
		w.Same("windows", w.Counts("totals"), want)

		foreign := &kgo.Record{Topic: "texts", Key: []byte("p"), Value: []byte("p"), Timestamp: began.Add(time.Hour)}
		w.OK(w.Client.ProduceSync(w.T.Context(), foreign).FirstErr())
		w.Wait(2 * time.Second)
		want["p30"] = 1
		w.Same("windows after a record of another producer", w.Counts("totals"), want)
	})
}

// pastTheLimit is more records than a source reads ahead of the others.
const pastTheLimit = 11_000

// sampledViews counts its records in read, and keeps one in a hundred.
func sampledViews(b *topology.Builder, read *atomic.Int64) topology.Grouped[string, string] {
	return b.Stream(words).Filter(func(_, _ string) bool { return read.Add(1)%100 == 0 }).GroupBy(pageOf)
}

// An instance is down for a restart, and the group keeps its tasks for it. The other source waits
// only if windows downstream cannot close, and then Health says for whom.
func TestSourceWaitsForAnotherOnlyIfEventTimeMatters(t *testing.T) {
	t.Parallel()
	for _, hasWindows := range []bool{false, true} {
		Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
			var read atomic.Int64
			start := func(id string) *Instance {
				b, c := topology.NewUnordered(), w.Config("app")
				c.InstanceID, c.SessionTimeout = id, 3*time.Minute
				if hasWindows {
					countViews(sampledViews(b, &read), time.Now(), time.Second)
				} else {
					sampledViews(b, &read).Count("counts", store.FiniteKeys(10))
				}
				return w.Start(b, c).Ready()
			}
			stays, leaves := start("a"), start("b")
			var away []kolk.TaskHealth
			if !w.Until(2*time.Minute, func() bool { away = leaves.App.Health().Tasks; return len(away) == 2 }) {
				w.T.Fatalf("the second instance has the tasks %v", away)
			}
			w.OK(leaves.Ready().Stop())
			w.SendN(2*pastTheLimit, func(i int) *kgo.Record { return pageView(i%2, "p", time.Now()) })
			w.Wait(20 * time.Second)
			if hasWindows {
				stays.wantNotice("inputs of task 0_", "far ahead of words/"+strings.TrimPrefix(away[0].Task, "0_"))
				w.Wait(45 * time.Second)
			}
			if n := read.Load(); n != pastTheLimit {
				w.T.Errorf("with windows: %v; the instance that stayed has read %d of %d records", hasWindows, n, pastTheLimit)
			}
			stays.wantNoNoticeOf("inputs of task")
		})
	}
}

// While a partition has no leader, no limit can be looked up. The healthy source goes on, and its
// windows close when the leader is back.
func TestSourcesGoOnWithoutALeader(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		var read atomic.Int64
		b, began := topology.NewUnordered(), time.Now().Add(-time.Hour)
		countViews(sampledViews(b, &read), began, time.Second)
		r := w.Start(b, w.Config("app")).Ready()
		var isBack atomic.Bool
		w.Fake.ControlKey(int16(kmsg.ListOffsets), func(q kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			req := q.(*kmsg.ListOffsetsRequest)
			resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
			for _, topic := range req.Topics {
				out := kmsg.ListOffsetsResponseTopic{Topic: topic.Topic}
				for _, p := range topic.Partitions {
					end := kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Offset: pastTheLimit}
					if topic.Topic == "words" && p.Partition == 1 {
						end.ErrorCode, end.Offset = kerr.LeaderNotAvailable.Code, -1
					}
					out.Partitions = append(out.Partitions, end)
				}
				resp.Topics = append(resp.Topics, out)
			}
			return resp, nil, !isBack.Load()
		})
		w.SendN(pastTheLimit, func(i int) *kgo.Record { return pageView(0, "p", began.Add(time.Duration(i)*time.Millisecond)) })
		w.Wait(20 * time.Second)
		if n := read.Load(); n != pastTheLimit {
			w.T.Errorf("the healthy source has read %d of %d records", n, pastTheLimit)
		}
		w.Wait(70 * time.Second)
		r.wantNotice("watermarks", "words/1", "LEADER_NOT_AVAILABLE")
		r.wantNotice("input words/1", "LEADER_NOT_AVAILABLE")
		r.wantNoNoticeOf("input words/0")
		isBack.Store(true)
		w.Wait(20 * time.Second)
		w.Same("windows", w.Counts("totals"), viewCounts(10, 10))
		r.wantNoNoticeOf("watermarks")
		r.wantNoNoticeOf("input ")
	})
}
