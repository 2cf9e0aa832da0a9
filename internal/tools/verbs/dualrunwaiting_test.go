//go:build scenarios

package verbs_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type declaration = func(*topology.Builder) migrateStream

// both starts two versions, and returns the binary of the new one.
func (w heldShop) both(old, next declaration) binary {
	w.run("shop", old)
	b := migrateBinary(w.World, "shop", next)
	b.ok("dualrun", "start", "v2", "--from", "earliest", "--execute")
	w.run(dualrunName, next)
	return b
}

func TestCutoverChecksAStoreThatOnlyOneVersionHas(t *testing.T) {
	plain := func(b *topology.Builder) migrateStream { return b.Stream(migrateTopic("in")) }
	ordered := func(b *topology.Builder) migrateStream { return plain(b).InOrder("order", time.Minute) }
	aside := func(b *topology.Builder) migrateStream {
		in := plain(b)
		in.InOrder("order", time.Minute).To(migrateTopic("other"))
		return in
	}
	value := func(_ window.Key[string], v string) string { return v }
	windows := func(name string, isFinal bool) declaration {
		return func(b *topology.Builder) migrateStream {
			table := plain(b).GroupByKey().Windowed(window.Tumbling(time.Minute)).Reduce(name, migrateJoin)
			if isFinal {
				return table.Final().ByKey(value)
			}
			return table.Stream().ByKey(value)
		}
	}
	for name, c := range map[string]struct {
		old, next declaration
		refusal   string
	}{
		"a wait is removed":                  {ordered, plain, "store order, partition 0, shop holds"},
		"a wait is added":                    {plain, ordered, "store order, partition 0, " + dualrunName + " holds"},
		"a wait is removed with its output":  {aside, plain, ""},
		"a wait is added with its output":    {plain, aside, ""},
		"windows are renamed":                {windows("a", true), windows("b", true), ""},
		"windows no longer wait for the end": {windows("a", true), windows("a", false), "shop has open windows"},
	} {
		t.Run(name, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "out": 1, "other": 1}, func(w heldShop) {
				next := w.both(c.old, c.next)
				w.send(w.record("in", 1, "k", "x"))
				if w.Wait(5 * time.Second); c.refusal == "" {
					next.ok("dualrun", "cutover", "v2", "--execute")
				} else {
					next.exits(verbs.Negative, "dualrun", "cutover", "v2", "--execute").says(c.refusal)
				}
				w.send(w.record("in", 600, "later", "x"))
				w.Wait(5 * time.Second)
				results := 0
				for _, r := range w.Read("out") {
					if string(r.Key) == "k" {
						results++
					}
				}
				if results != 1 {
					w.T.Errorf("%d results for the record, want 1", results)
				}
			})
		})
	}
}

// alarm sends each key once, after the delay for that key.
type alarm struct {
	clock  processor.Clock
	delays map[string]time.Duration
	timers *store.Timers[string]
}

func (p alarm) declare(b *topology.Builder) migrateStream {
	return p.behind(b.Stream(migrateTopic("in")))
}

func (p alarm) behind(in migrateStream) migrateStream {
	return in.Process("alarm", func() *alarm { return new(p) }, collectedTimers).Stream
}

func (p *alarm) Init(ctx *processor.Context[string, string]) error {
	p.timers = ctx.Timers(collectedTimers, p.clock, func(key, _ string, at time.Time) error {
		ctx.Forward(processor.Record[string, string]{Key: key, Value: "rings", Time: at})
		return nil
	})
	return nil
}

func (p *alarm) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	if p.clock == processor.WallTime {
		r.Time = ctx.WallTime()
	}
	if delay, ok := p.delays[r.Key]; ok {
		p.timers.Set(r.Key, "ring", r.Time.Add(delay))
	}
	return nil
}

// The first timer is the same in both versions. The second may have fired in the new one.
func TestCutoverComparesAllTimers(t *testing.T) {
	for name, c := range map[string]struct {
		clock processor.Clock
		delay time.Duration
		code  int
	}{
		"equal":                   {processor.StreamTime, 5 * time.Minute, 0},
		"fired":                   {processor.StreamTime, time.Second, verbs.Negative},
		"equal by the wall clock": {processor.WallTime, 5 * time.Minute, 0},
		"fired by the wall clock": {processor.WallTime, time.Second, verbs.Negative},
	} {
		t.Run(name, func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
				with := func(delay time.Duration) declaration {
					return alarm{clock: c.clock, delays: map[string]time.Duration{"a": 3 * time.Minute, "b": delay}}.declare
				}
				next := w.both(with(5*time.Minute), with(c.delay))
				w.send(w.record("in", 1, "a", "x"), w.record("in", 1, "b", "x"), w.record("in", 10, "clock", "x"))
				w.Wait(5 * time.Second)
				next.exits(c.code, "dualrun", "cutover", "v2", "--execute")
				w.send(w.record("in", 600, "clock", "x"))
				w.Wait(5 * time.Minute)
				if all := w.want(map[string]string{"a": "rings", "b": "rings"}); len(all) != 2 {
					w.T.Errorf("%d results of 2 timers", len(all))
				}
			})
		})
	}
}

// The old version has read a row of 100 s before the order, which so waits until 160 s. The new one
// finds a backlog, takes the order first, and has given up on it at 70 s.
func TestCutoverOfEqualBuildsLosesNoRecordThatWaitsForARow(t *testing.T) {
	waiting := func(b *topology.Builder) migrateStream {
		return b.Stream(migrateTopic("in")).LeftJoinTableWithin("early", b.Table("rows", migrateTopic("rows"), migrateBound),
			time.Minute, func(v string, _ *string) string { return v })
	}
	heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
		w.run("shop", waiting)
		next := migrateBinary(w.World, "shop", waiting)
		next.ok("dualrun", "start", "v2", "--execute")
		w.send(w.record("rows", 100, "known", "row"))
		w.Wait(5 * time.Second)
		w.send(w.record("in", 10, "unknown", "order"), w.record("in", 120, "known", "order"))
		w.Wait(5 * time.Second)
		w.run(dualrunName, waiting)
		next.exits(verbs.CannotTell, "dualrun", "compare", "v2", "--execute").says("not sent yet")
		next.exits(verbs.Negative, "dualrun", "cutover", "v2", "--execute").says("store early", "the same records")
		w.send(w.record("in", 200, "known", "order"), w.record("in", 201, "next", "order"))
		w.Wait(5 * time.Second)
		next.ok("dualrun", "cutover", "v2", "--execute")
		w.send(w.record("in", 400, "known", "order"))
		if all := w.want(map[string]string{"known": "order", "unknown": "order", "next": "order"}); len(all) != 5 {
			w.T.Errorf("%d results for 5 orders", len(all))
		}
	})
}

// The old version has looked for unmatched records at 12 s, because of a, and does not look again
// before 19 s. The new one has looked at 16 s, and has sent b.
func TestCutoverLosesNoUnmatchedRecordThatIsOverdue(t *testing.T) {
	keepsOverdue(t, func(key string) declaration {
		return func(b *topology.Builder) migrateStream {
			return b.Stream(migrateTopic("in")).Filter(func(k, _ string) bool { return k != key }).
				LeftJoin("pairs", b.Stream(migrateTopic("rows")), window.Within(10*time.Second),
					func(v string, _ *string) string { return v }, topology.UnmatchedLate())
		}
	})
}

func TestCutoverLosesNoOverdueRecordOfTheRightSide(t *testing.T) {
	keepsOverdue(t, func(key string) declaration {
		return func(b *topology.Builder) migrateStream {
			right := b.Stream(migrateTopic("in")).Filter(func(k, _ string) bool { return k != key })
			return b.Stream(migrateTopic("rows")).OuterJoin("pairs", right, window.Within(10*time.Second),
				func(_, v *string) string { return *v }, topology.UnmatchedLate())
		}
	})
}

// keepsOverdue cuts over to a version of a join that drops key a of topic in.
func keepsOverdue(t *testing.T, without func(key string) declaration) {
	heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
		next := w.both(without(""), without("a"))
		for i, second := range []int{0, 4, 9, 12, 16} {
			w.send(w.record("in", second, "abcde"[i:i+1], "x"))
		}
		w.Wait(5 * time.Second)
		next.exits(verbs.Negative, "dualrun", "cutover", "v2", "--execute").says("the same records")
		w.send(w.record("in", 100, "f", "x"))
		w.Wait(5 * time.Second)
		next.ok("dualrun", "cutover", "v2", "--execute")
		if all := w.want(map[string]string{"a": "x", "b": "x", "c": "x", "d": "x", "e": "x"}); len(all) != 5 {
			w.T.Errorf("%d results for 5 records", len(all))
		}
	})
}

// Only the new version sends unmatched records of that side, so none can be lost or repeated.
func TestCutoverToAJoinThatSendsMoreUnmatchedRecords(t *testing.T) {
	within, rows := window.Within(10*time.Second), migrateTopic("rows")
	inner := func(b *topology.Builder) migrateStream {
		return b.Stream(migrateTopic("in")).Join("pairs", b.Stream(rows), within, func(v, _ string) string { return v })
	}
	left := func(b *topology.Builder) migrateStream {
		return b.Stream(migrateTopic("in")).LeftJoin("pairs", b.Stream(rows), within,
			func(v string, _ *string) string { return v }, topology.UnmatchedLate())
	}
	heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
		next := w.both(inner, left)
		for i, second := range []int{0, 4, 9, 12, 16} {
			w.send(w.record("in", second, "abcde"[i:i+1], "x"))
		}
		w.Wait(5 * time.Second)
		next.ok("dualrun", "cutover", "v2", "--execute")
		w.send(w.record("in", 100, "f", "x"))
		w.Wait(5 * time.Second)
		w.want(map[string]string{"b": "x", "c": "x", "d": "x", "e": "x"})
	})
}

// Both versions keep up, but each order waits for the quiet table.
func TestDualRunCatchesUpWithAQuietInput(t *testing.T) {
	for _, c := range []struct{ delay, age time.Duration }{{5 * time.Second, 0}, {time.Hour, 0}, {20 * time.Second, time.Hour}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			heldWorld(t, map[string]int32{"in": 1, "rows": 1, "out": 1}, func(w heldShop) {
				shop := binaryOf(w.World, "shop", func() *topology.Builder {
					b := topology.NewStrict(c.delay)
					judgedIn(b).JoinTable(b.Table("rows", migrateTopic("rows"), migrateBound), migrateJoin).To(migrateTopic("out"))
					return b
				})
				w.send(w.record("rows", 0, "k", "row"))
				_, stop := shop.start()
				defer stop()
				shop.ok("dualrun", "start", "v2", "--execute")
				_, stopNext := shop.start("run", "--application", dualrunName)
				defer stopNext()
				ctx, cancel := context.WithCancel(w.T.Context())
				defer cancel()
				go func() {
					for ; ctx.Err() == nil; <-time.After(500 * time.Millisecond) {
						w.Client.ProduceSync(ctx, &kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte("x"),
							Timestamp: time.Now().Add(-c.age)})
					}
				}()
				w.Wait(10 * time.Second)
				shop.ok("dualrun", "compare", "v2", "--execute", "--wait", "15s").says("out equal")
				shop.ok("dualrun", "cutover", "v2", "--execute", "--wait", "15s")
				cancel()
				w.Wait(time.Second)
			})
		})
	}
}

// By its timestamp, the first record of the backlog seems to have just come.
func TestDualRunSeesTheBacklogBehindAFutureDate(t *testing.T) {
	heldWorld(t, map[string]int32{"in": 1, "out": 1}, func(w heldShop) {
		released := make(chan struct{})
		shop := binaryOf(w.World, "shop", func() *topology.Builder {
			b := topology.New()
			judgedIn(b).MapValues(func(v string) string {
				if v == "held" {
					<-released
				}
				return v
			}).To(migrateTopic("out"))
			return b
		})
		_, stop := shop.start()
		defer stop()
		shop.ok("dualrun", "start", "v2", "--execute")
		_, stopNext := shop.start("run", "--application", dualrunName)
		defer stopNext()
		defer close(released)
		w.SendAtOnce(&kgo.Record{Topic: "in", Value: []byte("x")})
		w.Wait(10 * time.Second)
		w.SendAtOnce(&kgo.Record{Topic: "in", Value: []byte("held"), Timestamp: time.Now().Add(50 * time.Minute)},
			&kgo.Record{Topic: "in", Value: []byte("x")})
		w.Wait(5 * time.Second)
		shop.exits(verbs.Failed, "dualrun", "compare", "v2", "--execute", "--wait", "5s").says("2 offsets behind")
	})
}
