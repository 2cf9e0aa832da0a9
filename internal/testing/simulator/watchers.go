//go:build scenarios

package simulator

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

const watchedChange = "a watcher that has seen a change"

// watchAll watches a key in all tables of numbers, until judge is called at rest.
func (s *run) watchAll(r *rand.Rand, g *graph.Graph, key string) (judge func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	var all sync.WaitGroup
	for _, d := range g.For(s.application()).Stores() {
		h := store.NewKeyValue(d.Name, serde.String(), serde.Int64(), store.FiniteKeys(1))
		like, r := state.Of(h), rand.New(rand.NewPCG(r.Uint64(), 0))
		if d.Read == nil || d.Derived || d.TTL > 0 || d.Kind != like.Kind || d.Key != like.Key || d.Value != like.Value {
			continue
		}
		all.Go(func() {
			var loops [][]store.Watched[int64] // one for each instance that has run the watcher
			slowness := pick(r, 0, 0, time.Second)
			for sleep(ctx.Done(), 10*ms) {
				s.withAny(r, func(in *process) error {
					var seen []store.Watched[int64]
					for v, err := range store.Watch(ctx, in.App.Store(h), key) {
						if err == nil {
							seen = append(seen, v)
							s.sleep(slowness)
						} else if ctx.Err() == nil && !errors.Is(err, kolk.ErrClosed) {
							s.check(fmt.Errorf("a watcher in %s has ended: %w", in.name, err))
						}
					}
					loops = append(loops, seen)
					return nil
				})
			}
			if s.ctx.Err() == nil {
				s.check(s.judgeWatcher(d, key, loops))
			}
		})
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// judgeWatcher demands that each loop has only committed values, in their order, and that the last
// one has the final value.
func (s *run) judgeWatcher(d *state.Decl, key string, loops [][]store.Watched[int64]) error {
	records, err := s.readAll([]string{graph.LogTopic(s.application(), d)})
	committed, partitions := []store.Watched[int64]{{}}, make(map[int32]bool)
	for _, r := range records {
		if string(r.Key) != key {
			continue
		}
		v := store.Watched[int64]{Exists: r.Value != nil}
		if partitions[r.Partition] = true; v.Exists {
			v.Value = int64(binary.BigEndian.Uint64(r.Value))
		}
		committed = append(committed, v)
	}
	if err != nil || len(partitions) > 1 { // then the key has several entries
		return err
	}
	for n, seen := range loops {
		rest := committed
		for _, v := range seen {
			i := slices.Index(rest, v)
			if rest = rest[i+1:]; i < 0 {
				return fmt.Errorf("a watcher of %q in %s has seen %v, but the commits are %v", key, d.Name, seen, committed)
			}
		}
		if n == len(loops)-1 && (len(seen) == 0 || seen[len(seen)-1] != committed[len(committed)-1]) {
			return fmt.Errorf("a watcher of %q in %s has stopped after %v of the commits %v", key, d.Name, seen, committed)
		}
		if len(seen) > 1 {
			s.reached(watchedChange)
		}
	}
	return nil
}
