//go:build scenarios

package apptest

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// truncated makes the broker say, until the result is called, that a log has lost what lies behind
// an offset. The records that are there now count as new.
func (w *World) truncated(topic string, end int64) (stop func()) {
	var stopped atomic.Bool
	w.Fake.ControlKey(int16(kmsg.OffsetForLeaderEpoch), func(q kmsg.Request) (kmsg.Response, error, bool) {
		req := q.(*kmsg.OffsetForLeaderEpochRequest)
		if stopped.Load() {
			return nil, nil, false
		}
		w.Fake.KeepControl()
		if req.Topics[0].Topic != topic {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
		for _, t := range req.Topics {
			rt := kmsg.NewOffsetForLeaderEpochResponseTopic()
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
				rp.Partition, rp.LeaderEpoch, rp.EndOffset = p.Partition, 0, end
				rt.Partitions = append(rt.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, rt)
		}
		return resp, nil, true
	})
	return func() { stopped.Store(true) }
}

// lead moves a partition to another broker, upon which clients ask whether its log is the one that
// they know.
func (w *World) lead(topic string) {
	w.T.Helper()
	if _, _, err := w.Fake.AddNode(1, 9093); err != nil {
		w.T.Fatal(err)
	}
	if err := w.Fake.MoveTopicPartition(topic, 0, 1); err != nil {
		w.T.Fatal(err)
	}
	w.Wait(2 * time.Minute)
}

func (r *Instance) notices(subject string) (out []string) {
	for _, n := range r.App.Health().Notices {
		if strings.HasPrefix(n.Subject, subject) {
			out = append(out, n.Problem)
		}
	}
	return out
}

// An input loses its end in an unclean election. The records that take the lost offsets are
// processed, whether the application runs meanwhile or not.
func TestNewRecordsOnLostOffsetsAreRead(t *testing.T) {
	t.Parallel()
	for _, runs := range []bool{true, false} {
		for _, guarantee := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
			name := fmt.Sprintf("running %v, guarantee %v", runs, guarantee)
			Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
				c := w.Config("app")
				c.Guarantee = guarantee
				r := w.Start(counting(), c).Ready()
				w.Send("words", "a=", "a=", "a=")
				w.Settled("app", "words")
				if !runs {
					if err := r.Stop(); err != nil {
						t.Fatal(err)
					}
				}
				stop := w.truncated("words", 1)
				if runs {
					w.lead("words")
				} else {
					r = w.Start(counting(), c).Ready()
				}
				w.Wait(time.Second)
				stop()
				w.Send("words", "a=")
				w.Wait(time.Minute)
				w.Same(name+": 3 before, 2 on the lost offsets, 1 behind them", w.Counts("totals"), map[string]int64{"a": 6})
				want := "the broker lost the records from offset 1 on, and other records take their offsets; " +
					"task 0_0 has processed those before offset 3, and they stay in state and results"
				if got := r.notices("input words/0"); len(got) != 1 || got[0] != want {
					t.Errorf("%s: notices %q", name, got)
				}
				if err := r.Stop(); err != nil {
					t.Fatal(err)
				}
				r = w.Start(counting(), c).Ready() // nothing is read again
				w.Send("words", "a=")
				w.Settled("app", "words")
				w.Same(name+", after a restart", w.Counts("totals"), map[string]int64{"a": 7})
				if got := r.notices("input"); len(got) != 0 {
					t.Errorf("%s: notices after a restart: %q", name, got)
				}
			})
		}
	}
}

// The same for a repartition topic.
func TestNewRecordsOnLostOffsetsOfARepartitionTopicAreRead(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		r := w.Start(countingValues(), c).Ready()
		w.Send("words", "k=a", "k=a", "k=a")
		w.Settled("app", "words", "app-counts-repartition")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		stop := w.truncated("app-counts-repartition", 1)
		r = w.Start(countingValues(), c).Ready()
		w.Wait(time.Second)
		stop()
		w.Settled("app", "app-counts-repartition")
		if got := w.Counts("totals")["a"]; got <= 3 {
			t.Errorf("count %d", got)
		}
		if got := r.notices("input app-counts-repartition/0"); len(got) != 1 {
			t.Errorf("notices %q", got)
		}
	})
}

// A global table takes the new rows, and the next start makes the copy anew.
func TestGlobalTableWhoseTopicLostRecords(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "colors": 1, "painted": 1}, func(w *World) {
		w.Send("colors", "c0=old") // is copied before the table follows its topic
		c := w.Config("paint")
		r := w.Start(painting(), c).Ready()
		w.Send("colors", "c1=lost", "c2=lost")
		w.Wait(time.Second)
		stop := w.truncated("colors", 1)
		w.lead("colors")
		stop()
		if got := r.notices("global table palette, colors/0, offset 1"); len(got) != 1 {
			t.Errorf("notices %q", got)
		}
		w.Send("colors", "c3=new")
		w.Wait(time.Minute)
		w.Send("words", "a=c0", "a=c3")
		w.paints("c0 is old", "c3 is new")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		r = w.Start(painting(), c).Ready()
		if got := r.App.Health().Globals[0].Restores; len(got) != 1 || got[0].Records != 4 {
			t.Errorf("%+v: want a copy of all records", got)
		}
	})
}

// A changelog that lost its end shows in Health as soon as the next change is written.
func TestChangelogThatLostRecords(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		r := w.Start(counting(), w.Config("app")).Ready()
		w.Send("words", "a=", "b=")
		w.Settled("app", "words")
		logs, err := w.Admin.ListTopics(w.T.Context(), "app-counts-changelog")
		if err != nil {
			t.Fatal(err)
		}
		w.Fake.ControlKey(int16(kmsg.Produce), func(q kmsg.Request) (kmsg.Response, error, bool) {
			req := q.(*kmsg.ProduceRequest)
			isLog := func(t kmsg.ProduceRequestTopic) bool { return t.TopicID == logs["app-counts-changelog"].ID }
			if !slices.ContainsFunc(req.Topics, isLog) {
				w.Fake.KeepControl()
				return nil, nil, false
			}
			resp := req.ResponseKind().(*kmsg.ProduceResponse)
			for _, topic := range req.Topics { // the output may share the request
				rt := kmsg.NewProduceResponseTopic()
				rt.TopicID = topic.TopicID
				rt.Partitions = append(rt.Partitions, kmsg.NewProduceResponseTopicPartition()) // at offset 0
				resp.Topics = append(resp.Topics, rt)
			}
			return resp, nil, true
		})
		w.Send("words", "a=")
		w.Settled("app", "words")
		if got := r.notices("changelog app-counts-changelog/0, offset 0"); len(got) != 1 {
			t.Errorf("notices %q of %+v", got, r.App.Health().Notices)
		}
	})
}

func TestLostCommitsHaveANotice(t *testing.T) {
	t.Parallel()
	loseCommits(t, kolk.ExactlyOnce, "offsets of task 0_0")
	loseCommits(t, kolk.AtLeastOnce, "commit of words/0")
}

// loseCommits expects a notice with a subject only if the offset went back or is gone.
func loseCommits(t *testing.T, guarantee kolk.Guarantee, subject string) {
	for _, found := range []string{"offset 1", "no offset", ""} {
		Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
			c := w.Config("app")
			c.Guarantee = guarantee
			r := w.Start(counting(), c).Ready()
			w.Send("words", "a=")
			w.Settled("app", "words")
			old, err := w.Admin.FetchOffsets(w.T.Context(), "app")
			w.OK(err)
			w.Send("words", "a=", "a=")
			w.Settled("app", "words")
			r.Cable.Unplug()
			switch w.Wait(2 * time.Minute); found {
			case "offset 1":
				w.OK(w.Admin.CommitAllOffsets(w.T.Context(), "app", old.Offsets()))
			case "no offset":
				_, err := w.Admin.DeleteGroup(w.T.Context(), "app")
				w.OK(err)
			}
			r.Cable.Plug()
			w.Wait(time.Minute)
			got := strings.Join(r.notices(subject), "\n")
			if found == "" && got != "" || found != "" && !strings.Contains(got, "offset 3, but found "+found) {
				t.Errorf("%v, %q: notices %q; counts %v", guarantee, found, got, w.Counts("totals"))
			}
		})
	}
}

func TestTokenOnALostOffsetWaitsForTheNewRecord(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1}, func(w *World) {
		b, c := topology.NewUnordered(), w.Config("app")
		counts := b.Stream(words).Repartition("one").GroupByKey().Count("counts", few).Store()
		c.CommitEvery, c.Workers = 3*time.Second, 2
		r := w.Start(b, c).Ready()
		w.Send("words", "a=", "a=", "a=")
		w.reads(store.After(w.T.Context(), "words::0:2"), r.App.Store(counts), "a", 3)
		w.Wait(10 * time.Second)
		stop := w.truncated("words", 1)
		_, _, err := w.Fake.AddNode(1, 9093)
		w.OK(err)
		w.OK(w.Fake.MoveTopicPartition("words", 0, 1))
		if !w.Until(10*time.Minute, func() bool { return len(r.notices("input words/0")) > 0 }) {
			w.T.Fatal("the loss was not seen")
		}
		stop()
		w.Wait(time.Second) // the client may have been told of the loss more than once
		w.reads(w.T.Context(), r.App.Store(counts), "a", 3)
		got, _, err := r.App.Store(counts).Get(store.After(w.T.Context(), "words::0:2"), "a")
		if w.OK(err); got < 5 {
			w.T.Errorf("the count is %d, without the records on the lost offsets", got)
		}
		w.Wait(time.Minute)
		w.reads(w.T.Context(), r.App.Store(counts), "a", int(got))
	})
}
