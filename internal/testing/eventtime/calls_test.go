package eventtime

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
)

// service answers after the duration that a value begins with, and counts its calls.
type service struct {
	mu    sync.Mutex
	calls map[string]int
}

func (s *service) ask(ctx context.Context, _, v string) ([]string, error) {
	s.mu.Lock()
	s.calls[v]++
	s.mu.Unlock()
	text, _, _ := strings.Cut(v, "#")
	takes, _ := time.ParseDuration(text)
	select {
	case <-time.After(takes):
	case <-ctx.Done():
	}
	return []string{text}, ctx.Err()
}

// declare sends each answer with the number of earlier values, which another branch counts after
// the call. So the calls block. The operator behind them changes the answer in place.
func (s *service) declare(mark func(string) string) func(*topology.Builder) {
	s.calls = make(map[string]int)
	return func(b *topology.Builder) {
		values := b.Stream(in).FlatMapValues(func(v string) iter.Seq[string] { return strings.SplitSeq(mark(v), ",") })
		values.LookUpAsync("ask", topology.Calls{AtOnce: 1, Timeout: 3 * time.Minute}, s.ask,
			topology.OnError(topology.Skip)).
			MapValues(func(answer []string) string {
				answer[0] += "/"
				return answer[0]
			}).
			LeftJoinTable(values.GroupByKey().Count("earlier", many), func(v string, n *int64) string {
				if n == nil {
					return v + "0"
				}
				return fmt.Sprint(v, *n)
			}).To(out)
		b.Stream(other).To(out)
	}
}

func asItIs(v string) string { return v }

// valuesOf returns the committed values of a key in the topic out.
func (w world) valuesOf(key string) string {
	var all []string
	for _, r := range w.Read("out") {
		if string(r.Key) == key {
			all = append(all, string(r.Value))
		}
	}
	return strings.Join(all, " ")
}

// One call times out, and the calls of one record take longer than a transaction together.
func TestSlowBlockingCallsKeepTheirOrder(t *testing.T) {
	inWorld(t, 2, func(w world) {
		var s service
		for _, v := range []string{"1ms", "1h", "2ms", "3s,3s,4s,20s,3s", "7s"} {
			w.SendAtOnce(record("in", keyIn(0), v, past), record("in", keyIn(1), "6s", past))
		}
		c := w.Config("app")
		c.Workers = 1
		r := w.Start(builder(s.declare(asItIs)), c).Ready()
		w.Wait(time.Minute)
		w.SendAtOnce(record("other", "other task", "commits", past))
		if w.Wait(5 * time.Second); w.valuesOf("other task") != "commits" || !strings.HasSuffix(w.valuesOf(keyIn(1)), "/4") {
			t.Errorf("during the long call, the output has %v", w.results(0))
		}
		w.Wait(5 * time.Minute)
		for p, want := range []string{"1ms/0 2ms/2 3s/3 3s/4 4s/5 20s/6 3s/7 7s/8", "6s/0 6s/1 6s/2 6s/3 6s/4"} {
			if got := w.valuesOf(keyIn(int32(p))); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		for v, want := range map[string]int{"1h": 1, "3s": 3, "4s": 1, "20s": 1, "7s": 1, "6s": 5} {
			if got := s.calls[v]; got != want {
				t.Errorf("%d calls for %s, want %d", got, v, want)
			}
		}
		if all := r.App.Health().Notices; len(all) > 0 {
			t.Errorf("notices: %v", all)
		}
	})
}

// Only the call of two minutes causes an abort, and nothing is uncommitted then.
func TestSlowBlockingCallsKeepTheirOrderAtLeastOnce(t *testing.T) {
	inWorld(t, 1, func(w world) {
		var s service
		c := w.Config("app")
		c.Guarantee = kolk.AtLeastOnce
		w.SendAtOnce(record("in", "ada", "1ms", past), record("in", "ada", "40s", past), record("in", "ada", "2m", past))
		w.Start(builder(s.declare(asItIs)), c).Ready()
		if w.Wait(5 * time.Minute); w.valuesOf("ada") != "1ms/0 40s/1 2m/2" {
			t.Errorf("got %s", w.valuesOf("ada"))
		}
	})
}

func TestSlowCallThatIsNeverTheSameGivesUpItsOrder(t *testing.T) {
	inWorld(t, 1, func(w world) {
		var s service
		w.SendAtOnce(record("in", "ada", "20s", past), record("in", "ada", "1ms", past))
		r := w.start(0, s.declare(func(v string) string { return fmt.Sprint(v, "#", time.Now().UnixNano()) }))
		if w.Wait(2 * time.Minute); w.valuesOf("ada") != "20s/1 1ms/1" {
			t.Errorf("got %s", w.valuesOf("ada"))
		}
		hasCount := func(n kolk.Notice) bool { return strings.HasPrefix(n.Problem, "1 calls took too long to block") }
		if all := r.App.Health().Notices; !slices.ContainsFunc(all, hasCount) {
			t.Errorf("no notice counts the calls: %v", all)
		}
		if w.Wait(11 * time.Minute); len(r.App.Health().Notices) > 0 {
			t.Errorf("notices stay: %v", r.App.Health().Notices)
		}
	})
}
