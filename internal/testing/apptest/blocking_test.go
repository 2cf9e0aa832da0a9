//go:build scenarios

package apptest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var (
	blockingTopics = map[string]int32{"payments": 1, "scored": 1}
	blockingIn     = topology.NewTopic("payments", serde.String(), serde.String())
	blockingOut    = topology.NewTopic("scored", serde.String(), serde.String())
)

// scoredPayments sends each answer with the number of earlier payments. They are counted after the
// call, in another branch. Without isJoined that number is left out, and the calls need not block.
func scoredPayments(isJoined bool, f func(v string) (string, error)) *topology.Builder {
	b := topology.NewUnordered()
	payments := b.Stream(blockingIn)
	scored := payments.LookUpAsync("score", topology.Calls{AtOnce: 8, Timeout: time.Minute, Retries: 2},
		func(_ context.Context, _, v string) (string, error) { return f(v) }, topology.OnError(topology.Skip))
	earlier := payments.GroupByKey().Count("earlier", store.FiniteKeys(10))
	if isJoined {
		scored = scored.LeftJoinTable(earlier, func(v string, n *int64) string {
			if n == nil {
				return v + "0"
			}
			return fmt.Sprint(v, *n)
		})
	}
	scored.To(blockingOut)
	return b
}

func (w *World) wantScored(want string) {
	w.T.Helper()
	w.Wait(time.Minute)
	var got []string
	for _, r := range w.Read("scored") {
		got = append(got, string(r.Value))
	}
	if strings.Join(got, " ") != want {
		w.T.Errorf("got %v, want [%s]", got, want)
	}
}

func TestResultOfALookUpFindsTheTableOfItsRecord(t *testing.T) {
	t.Parallel()
	Run(t, blockingTopics, func(w *World) {
		w.Send("payments", "ada=a", "ada=b", "ada=c")
		w.Start(scoredPayments(true, func(v string) (string, error) {
			<-time.After(50 * time.Millisecond)
			return v, nil
		}), w.Config("app")).Ready()
		w.wantScored("a0 b1 c2")
	})
}

func TestBlockingCallPausesBetweenRetriesAndOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	Run(t, blockingTopics, func(w *World) {
		var isUp atomic.Bool
		attempts := make(chan time.Time, 100)
		w.Send("payments", "ada=a", "ada=down", "ada=bad", "ada=d")
		r := w.Start(scoredPayments(true, func(v string) (string, error) {
			switch {
			case v == "down" && !isUp.Load():
				return "", &serde.Outage{Err: errors.New("no service")}
			case v == "bad":
				attempts <- time.Now()
				return "", errors.New("no such payment")
			}
			return v, nil
		}), w.Config("app")).Ready()
		w.Wait(10 * time.Minute)
		if all := r.App.Health().Notices; len(all) != 1 ||
			!slices.ContainsFunc(all, func(n kolk.Notice) bool { return strings.Contains(n.Problem, "no service") }) {
			t.Errorf("want only the notice of the outage: %v", all)
		}
		isUp.Store(true)
		w.wantScored("a0 down1 d3")
		if len(attempts) != 3 {
			t.Fatalf("%d attempts, want 3", len(attempts))
		}
		if a, b, c := <-attempts, <-attempts, <-attempts; b.Sub(a) != 100*time.Millisecond || c.Sub(b) != 2*b.Sub(a) {
			t.Errorf("the pauses are %v and %v", b.Sub(a), c.Sub(b))
		}
	})
}

// Earlier releases stored calls in each topology. Those may take longer than a transaction.
func TestStoredCallsGoBeforeTheFirstBlockingCall(t *testing.T) {
	t.Parallel()
	Run(t, blockingTopics, func(w *World) {
		w.Send("payments", "ada=a", "ada=b")
		r := w.Start(scoredPayments(false, func(string) (string, error) {
			return "", &serde.Outage{Err: errors.New("no service")}
		}), w.Config("app")).Ready()
		w.Settled("app", "payments")
		w.OK(r.Stop())
		w.Send("payments", "ada=c")
		w.Start(scoredPayments(true, func(v string) (string, error) {
			if v != "c" {
				<-time.After(25 * time.Second)
			}
			return v, nil
		}), w.Config("app")).Ready()
		w.wantScored("a2 b2 c2")
	})
}

// A call that blocked for so long would let its transaction time out.
func TestBranchesOfASplitKeepTheirOrderWithoutBlocking(t *testing.T) {
	t.Parallel()
	Run(t, blockingTopics, func(w *World) {
		w.Send("payments", "ada=a", "ada=b", "ada=c")
		b := topology.NewUnordered()
		split := b.Stream(blockingIn).Split()
		split.Branch("unknown", func(_, v string) bool { return v == "b" }).
			LookUpAsync("score", topology.Calls{AtOnce: 8, Timeout: time.Minute},
				func(_ context.Context, _, v string) (string, error) {
					<-time.After(25 * time.Second)
					return v, nil
				}).Merge(split.Rest()).GroupByKey().
			Reduce("all", store.FiniteKeys(10), func(all, v string) string { return all + v }).To(blockingOut)
		w.Start(b, w.Config("app")).Ready()
		w.wantScored("a ab abc")
	})
}
