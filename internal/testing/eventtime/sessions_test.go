//go:build scenarios

package eventtime

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// The record of 9 s makes a session longer. The delete of the old one has the time 1 s, and comes
// after a record of 8 s. What an operator makes of that delete is not late behind it.
func TestResultOfTheDeleteOfAMergedSessionIsNotLate(t *testing.T) {
	type (
		key      = window.Key[string]
		sessions = topology.WindowTable[string, int64]
	)
	all := func(key, int64) (string, string) { return "all", "" }
	one := func(key, topology.Change[int64]) int64 { return 1 }
	written := topology.NewTopic("written", window.SessionKeySerde(serde.String()), serde.Int64())
	for name, c := range map[string]struct {
		results func(b *topology.Builder, left, right sessions) stream
		want    int
	}{
		"left join": {func(_ *topology.Builder, left, right sessions) stream {
			return left.LeftJoin(right, func(int64, *int64) int64 { return 1 }).Stream().Map(all)
		}, 3},
		"outer join": {func(_ *topology.Builder, left, right sessions) stream {
			return right.OuterJoin(left, func(_, _ *int64) int64 { return 1 }).OnCommit().Stream().Map(all)
		}, 6},
		"changes of a plain table": {func(_ *topology.Builder, _, right sessions) stream {
			return topology.WindowKeyedTable(right).Changes(one).Map(all)
		}, 4},
		"left join by a foreign key": {func(_ *topology.Builder, left, right sessions) stream {
			return topology.WindowKeyedTable(left).LeftJoinForeign("partners", topology.WindowKeyedTable(right),
				func(k key, _ int64) (key, bool) { return k, true }, func(int64, *int64) int64 { return 1 }).Stream().Map(all)
		}, 3},
		"a join that waits for the row": {func(_ *topology.Builder, left, right sessions) stream {
			marks := left.LeftJoin(right, func(_ int64, partner *int64) int64 {
				if partner == nil {
					return 0
				}
				return 1
			})
			alone := topology.WindowKeyedTable(marks.Filter(func(_ key, n int64) bool { return n == 0 }))
			return topology.WindowKeyed(left.Stream()).JoinTableWithin("waits", alone, time.Second,
				func(_, _ int64) int64 { return 1 }).Map(all)
		}, 2},
		"changes of a topic": {func(b *topology.Builder, _, right sessions) stream {
			right.To(written)
			return b.Table("copy", written, many).Changes(one).Map(all)
		}, 4},
	} {
		t.Run(name, func(t *testing.T) {
			apptest.Run(t, map[string]int32{"in": 1, "other": 1, "out": 1, "written": 1}, func(x *apptest.World) {
				w := world{x}
				r := w.start(0, func(b *topology.Builder) {
					b.Default(serde.String())
					b.Default(serde.Int64())
					left := b.Stream(other).GroupByKey().Sessions(window.Sessions(time.Second).Grace(20 * time.Second)).
						Count("left") // closes later, but has the shorter gap
					right := b.Stream(in).GroupByKey().Sessions(window.Sessions(10 * time.Second)).Count("right")
					show(c.results(b, left, right).GroupByKey().Windowed(window.Tumbling(time.Second)).Count("seconds").Stream())
				})
				for _, x := range []struct {
					topic, key string
					at         int
				}{{"in", "a", 1}, {"other", "a", 1}, {"in", "b", 8}, {"other", "c", 8}, {"in", "a", 9}} {
					w.SendAtOnce(record(x.topic, x.key, "", second(x.at)))
					w.Wait(3 * time.Second)
				}
				w.wantTotal(r, time.Second, c.want)
			})
		})
	}
}

// No delete passes these paths, so their results do not wait for a gap.
func TestFinalSessionsDoNotWaitForDeletes(t *testing.T) {
	inWorld(t, 1, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			b.Default(serde.Int64())
			s := b.Stream(in).GroupByKey().Sessions(window.Sessions(10 * time.Second)).Count("visits")
			topology.WindowKeyedTable(s).Changes(func(window.Key[string], topology.Change[int64]) int64 { return 1 })
			closed := s.LeftJoin(s, func(n int64, _ *int64) int64 { return n }).Suppress("closed", topology.UntilWindowCloses())
			show(closed.Stream().Map(func(window.Key[string], int64) (string, string) { return "all", "" }).
				GroupByKey().Windowed(window.Tumbling(time.Second)).Count("seconds").Final())
		})
		w.SendAtOnce(record("in", "a", "", second(1)), record("in", "b", "", second(15)))
		w.wantTotal(r, time.Minute, 1)
	})
}

func TestLeftJoinDoesNotWaitForTheDeletesOfItsLeftSide(t *testing.T) {
	inWorld(t, 1, func(w world) {
		r := w.start(0, func(b *topology.Builder) {
			b.Default(serde.String())
			b.Default(serde.Int64())
			keys := b.Stream(in).GroupByKey()
			long := keys.Sessions(window.Sessions(time.Minute)).Count("long")
			short := keys.Sessions(window.Sessions(time.Second)).Count("short")
			show(long.LeftJoin(short, func(n int64, _ *int64) int64 { return n }).Stream().
				ByKey(func(window.Key[string], int64) string { return "" }).
				GroupByKey().Windowed(tenSeconds).Count("updates").Final())
		})
		w.SendAtOnce(record("in", "a", "", second(1)), record("in", "b", "", second(15)))
		if got := w.results(time.Minute); len(got) != 1 {
			w.T.Errorf("final results: %v; want that of a; dropped: %v", got, dropped(r))
		}
	})
}
