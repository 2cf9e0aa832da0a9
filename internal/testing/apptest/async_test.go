//go:build scenarios

package apptest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type lookUp = func(ctx context.Context, key, value string) (string, error)

func lookingUp(calls topology.Calls, f lookUp) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).LookUpAsync("ask", calls, f).To(texts)
	return b
}

// answerAfter is a service that takes some time to return the value.
func answerAfter(takes func(value string) time.Duration) lookUp {
	return func(ctx context.Context, _, v string) (string, error) {
		select {
		case <-time.After(takes(v)):
			return v, nil
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
}

// sendNumbered sends the numbers below n to two partitions, a second apart. Half of them have one key.
func (w *World) sendNumbered(n int) {
	w.SendN(n, func(i int) *kgo.Record {
		return &kgo.Record{Topic: "words", Partition: int32(i % 2), Key: fmt.Append(nil, i%2*(i%10)),
			Value: fmt.Append(nil, i), Timestamp: time.Unix(int64(i+1000), 0)}
	})
}

// hasNumbered waits for each number of sendNumbered, which must come once and in the order of its key.
func (w *World) hasNumbered(n int) {
	w.T.Helper()
	for i := 0; i < 100 && len(w.Read("texts")) < n; i++ {
		w.Wait(5 * time.Second)
	}
	w.Wait(time.Minute)
	got, last := w.Read("texts"), make(map[string]int)
	for _, r := range got {
		i, _ := strconv.Atoi(string(r.Value))
		if before, ok := last[string(r.Key)]; ok && before >= i {
			w.T.Fatalf("key %s has %d after %d", r.Key, i, before)
		}
		last[string(r.Key)] = i
	}
	if len(got) != n {
		w.T.Fatalf("%d results, want %d", len(got), n)
	}
}

func (r *Instance) hasCallNotice(text string) bool {
	return slices.ContainsFunc(r.App.Health().Notices, func(n kolk.Notice) bool {
		return strings.HasPrefix(n.Subject, "calls of ask") && strings.Contains(n.Problem, text)
	})
}

var asyncTopics = map[string]int32{"words": 2, "texts": 2}

func TestLookUpsSurviveAbortsMovesStopsAndCrashes(t *testing.T) {
	t.Parallel()
	Run(t, asyncTopics, func(w *World) {
		start := func() *Instance {
			c := w.Config("app")
			c.Standbys = 1
			// Some calls take longer than a transaction may.
			return w.Start(lookingUp(topology.Calls{AtOnce: 8, Timeout: time.Minute}, answerAfter(func(v string) time.Duration {
				i, _ := strconv.Atoi(v)
				return time.Duration(i*i%17) * time.Second
			})), c).Ready()
		}
		w.sendNumbered(600)
		a := start()
		w.Wait(20 * time.Second)
		var aborts atomic.Int64
		w.Fake.ControlKey(int16(kmsg.TxnOffsetCommit), func(r kmsg.Request) (kmsg.Response, error, bool) {
			resp := r.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
			for _, topic := range r.(*kmsg.TxnOffsetCommitRequest).Topics {
				refused := kmsg.TxnOffsetCommitResponseTopic{Topic: topic.Topic}
				for _, p := range topic.Partitions {
					refused.Partitions = append(refused.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{
						Partition: p.Partition, ErrorCode: kerr.TransactionAbortable.Code})
				}
				resp.Topics = append(resp.Topics, refused)
			}
			aborts.Add(1)
			return resp, nil, true
		})
		w.Wait(30 * time.Second)
		b := start()
		w.Wait(40 * time.Second)
		w.OK(a.Stop())
		start()
		w.Wait(40 * time.Second)
		b.Cable.Unplug()
		if n := len(w.Read("texts")); n == 0 || n > 500 || aborts.Load() != 1 {
			w.T.Fatalf("%d results and %d aborts before the crash", n, aborts.Load())
		}
		w.hasNumbered(600)
	})
}

func TestOutageOfALookUpHoldsRecordsBackAndSaysSo(t *testing.T) {
	t.Parallel()
	Run(t, asyncTopics, func(w *World) {
		var isUp atomic.Bool
		r := w.Start(lookingUp(topology.Calls{AtOnce: 5, Timeout: time.Second},
			func(_ context.Context, _, v string) (string, error) {
				if !isUp.Load() {
					return "", &serde.Outage{Err: errors.New("connection refused")}
				}
				return v, nil
			}), w.Config("app")).Ready()
		w.sendNumbered(200)
		w.Wait(time.Minute)
		offsets, err := w.Admin.FetchOffsets(w.T.Context(), "app")
		w.OK(err)
		if at, stored := offsets["words"][0].At, len(w.Read("app-ask-changelog")); at != 20 || stored != 40 ||
			!r.hasCallNotice("20 records wait for the end of an outage") {
			w.T.Fatalf("offset %d, %d stored records, notices %v", at, stored, r.App.Health().Notices)
		}
		isUp.Store(true)
		w.hasNumbered(200)
		if r.hasCallNotice("") {
			w.T.Errorf("notices %v", r.App.Health().Notices)
		}
	})
}

func TestHangingLookUpHoldsUpNeitherOtherKeysNorAStop(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		hang := make(chan struct{})
		defer close(hang)
		calls := topology.Calls{AtOnce: 4, Timeout: 20 * time.Second, Retries: 1}
		b := lookingUp(calls, func(_ context.Context, _, v string) (string, error) {
			if v == "hangs" {
				<-hang
			}
			return v, nil
		})
		r := w.Start(b, w.Config("app")).Ready()
		w.Send("words", "a=hangs", "a=behind", "b=other")
		w.Wait(25 * time.Second)
		if got := w.Read("texts"); len(got) != 1 || string(got[0].Value) != "other" || !r.hasCallNotice("1 calls have not") {
			w.T.Fatalf("results %v, notices %v", got, r.App.Health().Notices)
		}
		began := time.Now()
		if w.OK(r.Stop()); time.Since(began) > 5*time.Second {
			w.T.Errorf("the stop took %v", time.Since(began))
		}

		// The stored record fails under its own name, by which it can be skipped.
		failed, ok := errors.AsType[*kolk.RecordError](w.Start(b, w.Config("app")).Failed())
		if !ok || failed.Offset != 0 || failed.Topic != "words" || !errors.Is(failed, context.DeadlineExceeded) {
			w.T.Fatalf("error %v", failed)
		}
		c := w.Config("app")
		c.SkipRecords = []string{failed.Skip}
		w.Start(b, c).Ready()
		w.Wait(5 * time.Second)
		if got := w.Read("texts"); len(got) != 2 || string(got[1].Value) != "behind" {
			w.T.Fatalf("results %v", got)
		}
	})
}

// One partition has read all its records while their calls are under way, for longer than CloseIdle.
func TestWindowsWaitForLookUps(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		b := topology.NewUnordered()
		b.Stream(words).
			LookUpAsync("ask", topology.Calls{AtOnce: 50, Timeout: time.Hour}, answerAfter(func(v string) time.Duration {
				return map[bool]time.Duration{true: time.Minute}[v == "10"]
			})).
			GroupBy(func(_, _ string) string { return "all" }).Windowed(window.Tumbling(20 * time.Second)).
			Count("counts").Final().ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(totals)
		w.sendNumbered(60)
		c := w.Config("app")
		c.CloseIdle = time.Second
		w.Start(b, c).Ready()
		w.Wait(3 * time.Minute)
		var got []int64
		for _, r := range w.Read("totals") {
			n, _ := serde.Int64().Decode(r.Value)
			got = append(got, n)
		}
		if !slices.Equal(got, []int64{20, 20, 20}) {
			w.T.Errorf("counts %v", got)
		}
	})
}

func TestPauseWaitsForLookUpsOrLeavesThemStored(t *testing.T) {
	t.Parallel()
	for takes, want := range map[time.Duration]int{6 * time.Second: 10, 17 * time.Second: 0} {
		Run(t, asyncTopics, func(w *World) {
			r := w.Start(lookingUp(topology.Calls{AtOnce: 8, Timeout: time.Minute},
				answerAfter(func(string) time.Duration { return takes })), w.Config("app")).Ready()
			w.sendNumbered(10)
			w.Wait(time.Second)
			w.OK(r.App.Pause(w.T.Context(), "test"))
			for range 2 {
				if n := len(w.Read("texts")); n != want {
					w.T.Fatalf("calls of %v: %d results during the pause, want %d", takes, n, want)
				}
				w.Wait(25 * time.Second)
			}
			w.OK(r.App.Resume(w.T.Context()))
			w.hasNumbered(10)
		})
	}
}

func TestWaitingRecordsMoveToAStandby(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "rows": 2, "texts": 2}, func(w *World) {
		start := func() *Instance {
			b, c := topology.NewUnordered(), w.Config("app")
			rows := b.Table("rows", topology.NewTopic("rows", serde.String(), serde.String()), store.FiniteKeys(10))
			b.Stream(words).JoinTableWithin("early", rows, time.Hour, func(v, _ string) string { return v }).To(texts)
			c.Standbys = 1
			return w.Start(b, c).Ready()
		}
		a := start()
		w.sendNumbered(300)
		w.Settled("app", "words")
		start()
		w.Wait(30 * time.Second)
		a.Cable.Unplug()
		w.SendN(10, func(i int) *kgo.Record {
			return &kgo.Record{Topic: "rows", Partition: int32(i % 2), Key: fmt.Append(nil, i), Value: []byte("row"),
				Timestamp: time.Unix(2000, 0)}
		})
		w.hasNumbered(300)
	})
}
