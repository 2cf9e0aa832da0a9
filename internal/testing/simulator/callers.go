//go:build scenarios

package simulator

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/token"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// Callers send records that the oracle does not know, so they come after the verdict, with faults
// of their own. A read with a token must show what the same read shows once all is at rest.

const (
	callsTopic = "calls"
	readWrites = "a read with a token of a store that has changed"
)

// declareAttempts adds a table whose values differ each time that a record is processed. Elsewhere
// an aborted write mostly equals the committed one.
func (s *run) declareAttempts(b *topology.Builder) {
	if s.attempts.Load() == 0 {
		return
	}
	b.Stream(topology.NewTopic(callsTopic, serde.String(), serde.Int64())).Repartition("called").
		MapValues(func(int64) int64 { return s.attempts.Add(1) }).GroupByKey().
		Reduce("attempts", store.FiniteKeys(1), func(_, v int64) int64 { return v }, store.Renamed(""))
}

// call begins when all instances have stopped.
func (s *run) call(r *rand.Rand) {
	s.attempts.Store(1)
	for range 1 + r.IntN(2) {
		s.start(s.application(), "")
	}
	top, err := s.build(s.application())
	if !s.check(err) || !s.check(s.awaitInput()) {
		return
	}
	g := graph.GraphOf(top)
	var from []catalog.Record
	for i := range s.Case.Bursts {
		from = append(from, s.placedAsNow(i)...)
	}
	from = slices.DeleteFunc(from, func(x catalog.Record) bool {
		return x.Key == nil || x.Value != nil && len(x.Value) != 8 || slices.Contains(g.Between(), x.Topic)
	})
	if len(from) == 0 {
		return
	}
	first := pick(r, from...)
	defer s.watchAll(r, g, string(first.Key))()
	names := s.timeless(g)
	before := s.readStores(r, names, "")
	backlogs := rand.New(rand.NewPCG(s.Seed, 1<<32+1))
	for range 2 {
		backlog := s.pileUp(backlogs, from)
		for range 1 + r.IntN(2) {
			kind := pick(r, "kill", "drain", "join", "abort", "abort", "lost response", "cut", "pause", "slow partition")
			s.begin(Move{Kind: kind, After: upTo(r, 5*ms, 200*ms) - ms, Seed: r.Uint64()})
		}
		all := s.send(r, first).And(s.send(r, catalog.Record{Topic: callsTopic, Key: first.Key, Value: make([]byte, 8)}))
		for range r.IntN(6) {
			all = all.And(s.send(r, pick(r, from...)))
		}
		all = all.And(backlog)
		got := s.readStores(r, names, all)
		if s.moving.Wait(); len(s.running(s.application())) == 0 {
			s.start(s.application(), "")
		}
		if !s.check(s.awaitInput()) || !s.endsAt(all) {
			return
		}
		want := s.readStores(r, names, "")
		for name, rows := range got {
			if rows != want[name] && s.ctx.Err() == nil {
				s.check(fmt.Errorf("store %s has shown with the token %s:\n%s\nand at rest:\n%s", name, all, rows, want[name]))
			} else if rows != before[name] {
				s.reached(readWrites)
				if backlog != "" {
					s.reached(readInBacklog)
				}
			}
		}
		before = want
	}
}

// timeless returns the stores that can be queried, and that only records change.
func (s *run) timeless(g *graph.Graph) (names []string) {
	f := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, g.Subs...)
	isTimed := func(n *graph.Node) bool {
		d, inputs := f.StoreOf(n), f.Sub[n].Inputs
		mayBeNudged := slices.ContainsFunc(f.Downstream(nil, n), func(m *graph.Node) bool { return f.Sub[m] != f.Sub[n] })
		hasWatermark := len(inputs) > 1 || inputs[0].HasUpstream() || inputs[0].Pattern != nil
		// Old entries stay while an operator downstream holds results that may still read them.
		expiresAfterHolds := slices.ContainsFunc(f.Downstream(nil, n), holdsByEventTime)
		movesLater := s.Case.CloseIdle > 0 || mayBeNudged || hasWatermark || expiresAfterHolds
		return n.IsProcessor || holdsByEventTime(n) || movesLater && max(d.TTL, d.Retention) > 0
	}
	for _, d := range g.Stores() {
		if d.Read != nil && !d.Derived && !slices.ContainsFunc(f.Upstream(nil, f.Writers[d.Name]...), isTimed) {
			names = append(names, d.Name)
		}
	}
	for _, t := range g.Globals {
		names = append(names, t.Store.Name)
	}
	return names
}

func holdsByEventTime(n *graph.Node) bool { return n.Holds == graph.UntilEventTime }

// withAny calls try with instances of the application until it succeeds.
func (s *run) withAny(r *rand.Rand, try func(*process) error) {
	err := errors.New("no instance runs")
	for end := time.Now().Add(2 * recovery); time.Now().Before(end); {
		if all := s.running(s.application()); len(all) > 0 {
			if err = try(pick(r, all...)); err == nil {
				return
			}
		}
		if !s.sleep(upTo(r, 200*ms)) {
			return
		}
	}
	s.check(fmt.Errorf("a caller has tried for %v: %w", 2*recovery, err))
}

// send writes a record again, at the newest time.
func (s *run) send(r *rand.Rand, x catalog.Record) (t store.Token) {
	topic := topology.NewTopic(x.Topic, serde.String(), serde.Optional(serde.Int64())).
		PartitionedByKey(func(string, int) int { return int(x.Partition) })
	record := processor.Record[string, *int64]{Key: string(x.Key), Time: time.UnixMilli(s.Case.Newest())}
	if x.Value != nil {
		record.Value = new(int64(binary.BigEndian.Uint64(x.Value)) + r.Int64N(3))
	}
	s.withAny(r, func(in *process) (err error) {
		t, err = in.App.SendRecords(s.ctx, topic, record)
		s.tell("%s sends %q: %s, %v", in.name, x.Key, t, err)
		return err
	})
	return t
}

// endsAt reports whether no record has followed those of a token. One whose Send has failed can.
func (s *run) endsAt(t store.Token) bool {
	marks, badToken := token.Parse(string(t))
	ends, err := s.ends(append(s.topics(isInput), callsTopic))
	return s.check(errors.Join(badToken, err)) &&
		!slices.ContainsFunc(marks, func(m state.Mark) bool { return ends[m.Topic][m.Partition].Offset > m.Next })
}

// readStores returns the sorted rows of some stores, which it reads at once over HTTP.
func (s *run) readStores(r *rand.Rand, names []string, after store.Token) map[string]string {
	var all sync.WaitGroup
	found := make(map[string]string)
	for _, name := range names {
		r := rand.New(rand.NewPCG(r.Uint64(), 0))
		all.Go(func() {
			s.withAny(r, func(in *process) error {
				url := fmt.Sprintf("http://%s/stores/%s?limit=all&after_token=%s", in.name, name, after)
				out, q := httptest.NewRecorder(), httptest.NewRequestWithContext(s.ctx, http.MethodGet, url, nil)
				q.Header.Set("Authorization", "Bearer read")
				if in.App.Handler().ServeHTTP(out, q); out.Code == http.StatusBadRequest {
					if strings.Contains(out.Body.String(), "a ToEach may choose") { // so it is not timeless after all
						return nil
					}
					s.check(fmt.Errorf("%s is refused: %s", url, out.Body))
				}
				if out.Code != http.StatusOK || strings.Contains(out.Body.String(), `{"error"`) {
					return fmt.Errorf("read %s: status %d: %s", url, out.Code, out.Body)
				}
				s.mu.Lock()
				defer s.mu.Unlock()
				found[name] = strings.Join(slices.Sorted(strings.Lines(out.Body.String())), "")
				return nil
			})
		})
	}
	all.Wait()
	return found
}
