//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// An instance that is alone and has no network for a while, longer than everything that times out,
// goes on when it is back.
func TestNetworkOutage(t *testing.T) {
	t.Parallel()
	for _, g := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		for _, d := range []time.Duration{5 * time.Second, 40 * time.Second, 3 * time.Minute} {
			t.Run(fmt.Sprint(g, " ", d), func(t *testing.T) {
				Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
					c := w.Config("app")
					c.Guarantee, c.CommitEvery = g, 100*time.Millisecond
					r := w.Start(counting(), c).Ready()
					w.Send("words", "a=", "d=")
					w.Settled("app", "words")
					w.Send("words", "a=", "d=")
					r.Cable.Unplug()
					w.Send("words", "a=", "d=")
					w.Wait(d)
					r.Cable.Plug()
					w.Send("words", "a=", "d=")
					w.Settled("app", "words")
					if err := r.Stop(); err != nil {
						t.Error(err)
					}
					got := w.Counts("app-counts-changelog")
					if g == kolk.ExactlyOnce {
						w.Same("counts", got, map[string]int64{"a": 4, "d": 4})
					} else if got["a"] < 4 || got["d"] < 4 {
						t.Errorf("counts: %v", got)
					}
				})
			})
		}
	}
}

// A broker is down just when tasks are opened for the first time: for longer than the client
// repeats a request, or than a start would wait for it.
func TestTasksOpenWhenABrokerIsBack(t *testing.T) {
	t.Parallel()
	for _, outage := range []time.Duration{50 * time.Second, 5 * time.Minute} {
		t.Run(outage.String(), func(t *testing.T) {
			Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
				var downUntil time.Time
				w.Fake.Control(func(q kmsg.Request) (kmsg.Response, error, bool) {
					w.Fake.KeepControl()
					if q.Key() == int16(kmsg.JoinGroup) && downUntil.IsZero() {
						downUntil = time.Now().Add(outage)
					}
					if q.Key() == int16(kmsg.ListOffsets) && time.Now().Before(downUntil) {
						return nil, errors.New("the broker is down"), true
					}
					return nil, nil, false
				})
				r := w.Start(counting(), w.Config("app"))
				w.Send("words", "a=", "d=")
				w.Wait(outage - time.Second)
				if h := r.App.Health(); h.State != kolk.Restoring || outage > 2*time.Minute && !h.Degraded() {
					t.Errorf("Health before the end of the outage: %+v", h)
				}
				w.Wait(10 * time.Second)
				r.Ready()
				w.Settled("app", "words")
				w.Same("counts", w.Counts("totals"), map[string]int64{"a": 1, "d": 1})
				if h := r.App.Health(); h.Degraded() {
					t.Errorf("Health after the outage: %+v", h)
				}
			})
		})
	}
}

// One of two inputs has no leader while a task is opened. The task waits for the records of that
// input. Else it would go on with the other one, and send records whose partners it has not read.
func TestTaskWaitsForInputWithoutLeader(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"left": 1, "right": 1, "pairs": 1}, func(w *World) {
		c := w.Config("app")
		w.produce("left", []byte("a"), nil, eventTime)
		w.produce("right", []byte("a"), nil, eventTime)
		r := w.Start(countingPairs(), c).Ready()
		w.Settled("app", "left", "right") // from now on both inputs have a committed offset
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		w.produce("left", []byte("a"), []byte("l"), eventTime)
		w.produce("right", []byte("a"), []byte("r"), eventTime)
		w.produce("right", []byte("b"), []byte("later"), eventTime+3600_000)
		refuse := func(key kmsg.Key, times int) *kfake.FaultHandle {
			return w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{key}, Topic: "left", Err: kerr.NotLeaderForPartition, Count: times})
		}
		refuse(kmsg.Fetch, 100)
		away := refuse(kmsg.ListOffsets, -1)
		r = w.Start(countingPairs(), c)
		w.Wait(10 * time.Minute)
		if h := r.App.Health(); h.State != kolk.Restoring || !h.Degraded() {
			t.Errorf("Health during the outage: %+v", h)
		}
		away.Remove()
		r.Ready()
		w.Settled("app", "left", "right")
		if got := w.Read("pairs"); len(got) != 1 || string(got[0].Value) != "l+r" {
			t.Errorf("pairs: %v, want only l+r", got)
		}
	})
}

// A record names a topic that no record has named before, and no broker says anything about this
// topic. The record waits, whatever the policy for records that cannot be written.
func TestRecordWaitsUntilItsTopicIsLookedUp(t *testing.T) {
	t.Parallel()
	for name, policy := range map[string]topology.Policy{"stop": topology.Stop, "skip": topology.Skip} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
				b := topology.NewUnordered()
				b.Stream(words).ToEach(words, func(_, v string) string { return v }, topology.OnError(policy))
				r := w.Start(b, w.Config("app")).Ready()
				away := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata}, Topic: "texts", Err: kerr.LeaderNotAvailable,
					Count: -1})
				w.Send("words", "a=texts")
				w.Wait(2 * time.Minute)
				if n := r.notices("serdes of task 0_0"); len(n) != 1 {
					t.Errorf("notices during the outage: %q", n)
				}
				away.Remove()
				w.Settled("app", "words")
				if err := r.Stop(); err != nil {
					t.Error(err)
				}
				if n := len(w.Read("texts")); n != 1 {
					t.Errorf("%d records, want 1", n)
				}
			})
		})
	}
}

// The leader of a changelog is away for long while a task restores its store.
func TestRestoreGoesOnWhenABrokerIsBack(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		w.version(counting(), c, "a=", "b=", "a=")
		away := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "app-counts-changelog",
			Err: kerr.NotLeaderForPartition, Count: -1})
		c.StateDir = t.TempDir()
		r := w.Start(counting(), c)
		w.Wait(10 * time.Minute)
		if h := r.App.Health(); h.State != kolk.Restoring || !h.Degraded() {
			t.Errorf("Health during the outage: %+v", h)
		}
		away.Remove()
		r.Ready()
		w.Send("words", "a=")
		w.Settled("app", "words")
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3, "b": 1})
	})
}

// A stop without network ends within Config.CloseTimeout, and a little for the farewell.
func TestStopWithoutNetwork(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		c.CloseTimeout = 10 * time.Second
		r := w.Start(counting(), c).Ready()
		w.Send("words", "a=")
		r.Cable.Unplug()
		began := time.Now()
		_ = r.Stop() // that not all was committed may be reported or not
		if took := time.Since(began); took > c.CloseTimeout+10*time.Second {
			t.Errorf("took %v", took)
		}
		// And another one in the same process, with the same folder.
		r = w.Start(counting(), c).Ready()
		w.Settled("app", "words")
		if err := r.Stop(); err != nil {
			t.Error(err)
		}
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 1})
	})
}

// An instance is killed at each request of a commit; its heir goes on, and nothing shows.
func TestKilledAtRequest(t *testing.T) {
	t.Parallel()
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.AddPartitionsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn} {
		for _, arrives := range []bool{false, true} {
			t.Run(fmt.Sprint(key.Name(), " arrives ", arrives), func(t *testing.T) {
				Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
					first := w.Start(counting(), w.Config("app")).Ready()
					w.Wait(time.Second)
					sent := int64(2)
					if key != kmsg.AddPartitionsToTxn { // only a client's first transaction is sure to send it
						sent++
						w.Send("words", "a=", "d=")
						w.Settled("app", "words")
					}
					w.Fake.ControlKey(int16(key), func(r kmsg.Request) (kmsg.Response, error, bool) {
						if p, ok := r.(*kmsg.ProduceRequest); ok && p.TransactionID == nil {
							w.Fake.KeepControl()
							return nil, nil, false
						}
						w.Fake.DropControl()
						first.Cable.Unplug()
						return nil, errors.New("killed"), !arrives
					})
					w.Send("words", "a=", "d=")
					w.Wait(time.Second)
					heir := w.Start(counting(), w.Config("app"))
					w.Send("words", "a=", "d=")
					w.Settled("app", "words")
					if err := heir.Stop(); err != nil {
						t.Error(err)
					}
					w.Same("counts", w.Counts("totals"), map[string]int64{"a": sent, "d": sent})
					if n := int64(len(w.Read("totals"))); n != 2*sent {
						t.Errorf("%d records in the output, want %d", n, 2*sent)
					}
				})
			})
		}
	}
}

// One refused request of every kind that a running instance, a rebalance and a start need.
func TestBrokerFaults(t *testing.T) {
	t.Parallel()
	for _, f := range []struct {
		key  kmsg.Key
		errs []*kerr.Error
	}{
		{kmsg.OffsetFetch, []*kerr.Error{kerr.CoordinatorNotAvailable, kerr.NotCoordinator, kerr.UnknownServerError}},
		{kmsg.ListOffsets, []*kerr.Error{kerr.NotLeaderForPartition, kerr.UnknownServerError}},
		{kmsg.Fetch, []*kerr.Error{kerr.NotLeaderForPartition, kerr.UnknownServerError}},
		{kmsg.Produce, []*kerr.Error{kerr.NotLeaderForPartition, kerr.NotEnoughReplicas}},
		{kmsg.AddPartitionsToTxn, []*kerr.Error{kerr.ConcurrentTransactions, kerr.CoordinatorNotAvailable}},
		{kmsg.TxnOffsetCommit, []*kerr.Error{kerr.CoordinatorLoadInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID,
			kerr.RebalanceInProgress}},
		{kmsg.EndTxn, []*kerr.Error{kerr.ConcurrentTransactions, kerr.NotCoordinator, kerr.InvalidTxnState,
			kerr.UnknownServerError}},
		{kmsg.InitProducerID, []*kerr.Error{kerr.ConcurrentTransactions, kerr.CoordinatorNotAvailable}},
		{kmsg.JoinGroup, []*kerr.Error{kerr.CoordinatorNotAvailable, kerr.UnknownMemberID}},
		{kmsg.SyncGroup, []*kerr.Error{kerr.RebalanceInProgress, kerr.UnknownMemberID, kerr.NotCoordinator}},
		{kmsg.Heartbeat, []*kerr.Error{kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.NotCoordinator}},
		{kmsg.Metadata, []*kerr.Error{kerr.UnknownTopicOrPartition, kerr.LeaderNotAvailable}},
		{kmsg.FindCoordinator, []*kerr.Error{kerr.CoordinatorNotAvailable}},
	} {
		for _, e := range f.errs {
			t.Run(f.key.Name()+" "+e.Message, func(t *testing.T) {
				Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
					fail := func() *kfake.FaultHandle {
						ours := func(r kmsg.Request) bool {
							p, ok := r.(*kmsg.ProduceRequest)
							return !ok || p.TransactionID != nil
						}
						return w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{f.key}, Err: e, Count: 3, When: ours},
							kfake.Fault{Keys: []kmsg.Key{f.key}, Err: e, Count: 3, TopLevel: true, When: ours})
					}
					one := w.Start(counting(), w.Config("app")).Ready()
					h := fail()
					w.Send("words", "a=", "d=")
					w.Wait(4 * time.Second)
					two := w.Start(counting(), w.Config("app"))
					w.Wait(10 * time.Second)
					w.Send("words", "a=", "d=")
					w.Wait(time.Minute)
					h.Remove()
					w.Send("words", "a=", "d=")
					w.Settled("app", "words")
					for _, r := range []*Instance{one, two} {
						if h := r.App.Health(); h.State != kolk.Running {
							t.Errorf("%v: %v", h.State, h.Err)
						}
						if err := r.Stop(); err != nil {
							t.Error(err)
						}
					}
					w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3, "d": 3})
					if n := len(w.Read("totals")); n != 6 {
						t.Errorf("%d records in the output, want 6", n)
					}
				})
			})
		}
	}
}
