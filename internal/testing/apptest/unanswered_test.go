//go:build scenarios

package apptest

import (
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// At-least-once, the commit of a hand-over arrives, but is not confirmed for longer than the group
// waits. The instance dies in its next commit.
func TestUnansweredCommitInHandOverLosesNothing(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		var calls atomic.Int32
		b := topology.NewUnordered()
		b.Stream(words).Peek(func(_, _ string) {
			if calls.Add(1) > 200 { // a second pass is slower, so a commit comes in the middle
				<-time.After(time.Second)
			}
		}).GroupByKey().Count("counts", store.FiniteKeys(1000)).To(totals)
		word := func(i int) *kgo.Record {
			return &kgo.Record{Topic: "words", Partition: int32(i % 2), Key: []byte(strconv.Itoa(i % 2)), Value: []byte("v")}
		}
		c := w.Config("app")
		c.Guarantee = kolk.AtLeastOnce
		first := w.Start(b, c).Ready()
		w.Wait(time.Second)
		w.SendN(200, word)
		w.Wait(time.Second)
		groups, err := w.Admin.DescribeGroups(w.T.Context(), "app")
		w.OK(err)
		ofFirst := func(req kmsg.Request) bool {
			return req.(*kmsg.OffsetCommitRequest).MemberID == groups["app"].Members[0].MemberID
		}
		// The broker stores the offsets although it answers with this error.
		unconfirmed := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetCommit}, Err: kerr.RequestTimedOut, Count: -1,
			When: ofFirst})
		w.Fake.ControlKey(int16(kmsg.OffsetCommit), func(req kmsg.Request) (kmsg.Response, error, bool) {
			if !ofFirst(req) || calls.Load() <= 200 {
				return nil, nil, false
			}
			first.Cable.Unplug()
			return nil, errors.New("dead"), true
		})
		c.StateDir = t.TempDir()
		w.Start(counting(), c)
		w.Wait(45 * time.Second)
		unconfirmed.Remove()
		w.Wait(time.Minute)
		w.SendN(2, word)
		w.Settled("app", "words")
		if got := w.Counts("totals"); got["0"] < 101 || got["1"] < 101 || calls.Load() != 201 {
			t.Errorf("counts %v, want at least 101 each; the first instance took %d of 201 records", got, calls.Load())
		}
	})
}
