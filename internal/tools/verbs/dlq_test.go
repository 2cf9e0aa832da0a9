//go:build scenarios

package verbs_test

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func dlqBinary(w *apptest.World, app string, declare func() *topology.Builder) binary {
	b := binaryOf(w, app, declare)
	b.Config.OnProcessError, b.Config.OnDecodeError = topology.DeadLetter("dead"), topology.DeadLetter("dead")
	return b
}

func dlqRun(w *apptest.World, b binary) {
	_, stop := b.start()
	w.Wait(10 * time.Second)
	stop()
}

// dlqHas checks the state and the warnings of each letter.
func dlqHas(b binary, want ...string) (letters []dlq.Letter) {
	b.t.Helper()
	b.provenReadOnly().ok("dlq", "list", "-o", "json").decode(&letters)
	var got []string
	for _, l := range letters {
		got = append(got, strings.Join(append([]string{l.State}, l.Warnings...), "; "))
	}
	if !slices.Equal(got, want) {
		b.t.Fatalf("letters %q, want %q", got, want)
	}
	return letters
}

func dlqLetter(app string, offset int, value string, more ...string) *kgo.Record {
	r := &kgo.Record{Topic: "dead", Key: []byte("k"), Value: []byte(value)}
	for pair := range slices.Chunk(append([]string{"kolk.application", app, "__streams.errors.topic", "in",
		"__streams.errors.partition", "1", "__streams.errors.offset", fmt.Sprint(offset)}, more...), 2) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: pair[0], Value: []byte(pair[1])})
	}
	return r
}

func TestDLQReplayEndsEqualToTheBatchAndNamesLateLetters(t *testing.T) {
	t.Parallel()
	s, fixed := shoptest.Shop{}, shoptest.Shop{Refunds: true}
	apptest.Run(t, s.Topics(2), func(w *apptest.World) {
		w.Create("dead", 1, "retention.ms", "-1")
		refund := func(i int) []*kgo.Record {
			return []*kgo.Record{s.Record(shoptest.Event{ID: fmt.Sprint("r", i), Customer: "c1", Cents: -5}, shoptest.At(i))}
		}
		input := produce(w, s.Plans(), s.Events(0, 119), refund(119))
		b := dlqBinary(w, "shop", s.Builder)
		dlqRun(w, b)
		first := dlqHas(b, "waiting")[0]
		input = append(input, produce(w, refund(120), s.Events(120, 200))...)
		dlqRun(w, b)
		dlqHas(b, `waiting; late for "hourly"`, "waiting")
		b.provenReadOnly().ok("dlq", "replay").says("refunds have no price", `"cents":-5`,
			"Send 2 to shop-by-customer-repartition", `1 of them: late for "hourly"`)

		b.ok("dlq", "replay", first.ID, "--execute").says("sent: 1.")
		dlqRun(w, b)
		if again := dlqHas(b, "replayed", "waiting", `waiting; late for "hourly"`)[2]; again.ReplayOf != first.ID {
			w.T.Errorf("the letter that failed again: %+v", again)
		}
		b = dlqBinary(w, "shop", fixed.Builder)
		var dropped atomic.Int64
		b.Config.Hooks = &kolk.Hooks{OnDrop: func(kolk.Drop) { dropped.Add(1) }}
		_, stop := b.start()
		defer stop()
		b.ok("dlq", "replay", "--execute").says("sent: 2.")
		b.ok("dlq", "replay", "--execute").says("sent: 0.")
		totalsBecome(w, fixed, input)
		if n := dropped.Load(); n != 1 {
			w.T.Errorf("one letter was to be late, and %d were dropped", n)
		}

		w.Send("events", "x=\x1b[2Jno JSON")
		w.Wait(5 * time.Second)
		if o := b.ok("dlq", "list", "--state", "Waiting").says("no JSON"); strings.Contains(o.stdout, "\x1b") {
			w.T.Errorf("an escape reaches the terminal: %q", o.stdout)
		}
	})
}

func TestDLQHoldsBackLettersWhoseRecordsWerePartlyProcessed(t *testing.T) {
	t.Parallel()
	type stream = topology.Stream[string, string]
	fail := func(s stream) { s.Filter(func(_, _ string) bool { panic("no") }).To(tallyTopic("out")) }
	for want, declare := range map[string]func(stream){
		"waiting":                              fail,
		`risky; may count twice in "out"`:      func(s stream) { s.To(tallyTopic("out")); fail(s) },
		`risky; may count twice in "out"|twin`: func(s stream) { fail(s.FlatMapValues(strings.FieldsSeq)) },
		`risky; may count twice in "parts"`: func(s stream) {
			s.FlatMapValues(func(v string) iter.Seq[string] {
				return func(yield func(string) bool) { yield(v); panic("no") }
			}).To(tallyTopic("parts"))
		},
		`waiting; enters at "last"`: func(s stream) {
			s.Deduplicate("seen", time.Hour, func(k, _ string) string { return k }).
				Filter(func(_, _ string) bool { panic("no") }, topology.Named("last"))
		},
		`risky; may replace a newer row of "rows"`: func(s stream) {
			fail(s.ToTable("rows", store.FiniteKeys(9)).Stream())
		},
	} {
		apptest.Run(t, map[string]int32{"in": 1, "out": 1, "parts": 1, "dead": 1}, func(w *apptest.World) {
			b := dlqBinary(w, "shop", func() *topology.Builder {
				b := topology.NewUnordered()
				declare(b.Stream(tallyTopic("in")))
				return b
			})
			w.Send("in", "k=a b")
			dlqRun(w, b)
			if dlqHas(b, strings.Split(want, "|")...)[0].State == dlq.Risky {
				dlqBinary(w, "shop", nil).ok("dlq", "replay", "--execute").says("sent: 0.", "--state risky", "own binary")
				b.ok("dlq", "replay", "--execute").says("sent: 0.", "--state risky")
				b.ok("dlq", "replay", "--execute", "--state", "risky").says("sent: 1.")
			}
		})
	}
}

func TestDLQNamesExactlyTheLettersThatWindowsWillDrop(t *testing.T) {
	t.Parallel()
	const ms, start = time.Millisecond, 1_700_000_000_000
	apptest.Run(t, map[string]int32{"in": 1, "rows": 1, "dead": 1}, func(w *apptest.World) {
		var isFixed atomic.Bool
		passes := func(_, v string) bool {
			if v == "bad" && !isFixed.Load() {
				panic("no")
			}
			return true
		}
		last := func(_, v string) string { return v }
		b := dlqBinary(w, "shop", func() *topology.Builder {
			b := topology.NewUnordered()
			s := b.Stream(tallyTopic("in")).Filter(passes)
			s.Deduplicate("seen", 7*ms, func(k, _ string) string { return k })
			s.GroupByKey().Windowed(window.Hopping(10*ms, 5*ms).Grace(2*ms)).Reduce("hopping", last)
			s.GroupByKey().Windowed(window.Sliding(4*ms).Grace(ms)).Reduce("sliding", last)
			s.GroupByKey().Sessions(window.Sessions(6*ms).Grace(3*ms)).Reduce("session", last)
			s.Repartition("moved").GroupByKey().Windowed(window.Tumbling(10*ms).Grace(2*ms)).Reduce("far", last).Final().
				Filter(func(window.Key[string], string) bool { panic("no") })
			b.Table("rows", tallyTopic("rows"), store.FiniteKeys(9)).Stream().Filter(passes)
			return b
		})
		w.SendN(23, func(i int) *kgo.Record {
			return &kgo.Record{Topic: "in", Key: fmt.Append(nil, i), Timestamp: time.UnixMilli(start + int64(i)),
				Value: []byte(map[bool]string{true: "good", false: "bad"}[i%22 == 0])}
		})
		w.Send("rows", "k=bad")
		dlqRun(w, b)
		b.ok("dlq", "list").says("21 waiting", "1 no-source", "1 risky", `may replace a newer row of "rows"`)
		var letters []dlq.Letter
		b.ok("dlq", "list", "--state", "waiting", "-o", "json").decode(&letters)
		var said, dropped []string
		for _, l := range letters {
			for _, warning := range l.Warnings {
				said = append(said, fmt.Sprint(l.Time.UnixMilli()-start, " ", warning))
			}
		}
		isFixed.Store(true)
		b.Config.Hooks = &kolk.Hooks{OnDrop: func(d kolk.Drop) {
			dropped = append(dropped, fmt.Sprintf("%d %s for %q", d.Time.UnixMilli()-start, d.Reason, d.Node))
		}}
		b.ok("dlq", "replay", "--execute")
		dlqRun(w, b)
		slices.Sort(said)
		slices.Sort(dropped)
		if diff := cmp.Diff(said, slices.Compact(dropped)); diff != "" || len(said) == 0 {
			w.T.Errorf("(-said +dropped):\n%s", diff)
		}
	})
}

const dlqUnjudged = "; may count twice: only the application's own binary can tell"

// dlqWorld has the application shop, which has read the topic "in". body gets cmd/kolk.
func dlqWorld(t *testing.T, body func(*apptest.World, binary)) {
	apptest.Run(t, map[string]int32{"in": 2, "out": 1, "dead": 1}, func(w *apptest.World) {
		w.OK(tallyRun(w, w.Config("shop"), tally{}.declare))
		body(w, dlqBinary(w, "shop", nil))
	})
}

func TestDLQReplaysOnlyItsOwnLettersAsTheyWereRead(t *testing.T) {
	t.Parallel()
	dlqWorld(t, func(w *apptest.World, b binary) {
		w.OK(tallyRun(w, w.Config("audit"), tally{}.declare))
		tombstone := dlqLetter("shop", 0, "", "trace", "7", "kolk.combined", "\x02")
		tombstone.Key, tombstone.Value, tombstone.Timestamp = []byte{}, nil, time.UnixMilli(1_700_000_000_123)
		produce(w, []*kgo.Record{tombstone, dlqLetter("audit", 1, "a"), dlqLetter("", 2, "b"),
			dlqLetter("shop", 3, "c", "__streams.errors.topic", "out"),
			dlqLetter("shop", 4, "d", "__streams.errors.topic", "", "kolk.sender", "hourly"),
			dlqLetter("shop", 5, "e", "__streams.errors.partition", "2"), {Topic: "dead"}})
		dlqHas(b, "risky"+dlqUnjudged, "foreign", "unnamed"+dlqUnjudged, "no-source", "no-source",
			"no-source", "foreign")
		b.exits(2, "dlq", "replay", "--state", "foreign")
		b.exits(3, "dlq", "replay", "dead/0@99").says("no such dead letter")
		b.ok("dlq", "replay", "--state=", "--execute").says("sent: 0.")
		b.ok("dlq", "replay", "--except", "dead/0@0", "--state=risky", "--execute").says("sent: 0.")
		b.ok("dlq", "replay", "--state=risky", "--execute").says("sent: 1.", `read them again too: ["audit"]`)
		r := w.Read("in")[0]
		got := fmt.Sprintf("%d %#v %#v %d %s", r.Partition, r.Key, r.Value, r.Timestamp.UnixMilli(), r.Headers)
		const want = "1 []byte{} []byte(nil) 1700000000123 [{trace 7} {kolk.combined \x02} {kolk.replay dead/0@0} "
		if !strings.HasPrefix(got, want+"{kolk.replay.of in ") || len(r.Headers) != 4 {
			w.T.Errorf("the replayed record: %q", got)
		}
		b.ok("dlq", "replay", "--state", "unnamed", "--execute").says("sent: 0.", "add --state risky")
		b.ok("dlq", "replay", "--state", "unnamed", "--state", "risky", "--execute").says("sent: 1.")

		c, err := admin.Open(w.T.Context(), admin.Config{DeadLetters: []string{"dead", "missing"}, Config: cluster.Config{
			Application: "shop", Brokers: b.Config.Brokers, Kafka: b.provenReadOnly().Config.Kafka}})
		w.OK(err)
		defer c.Close()
		newest, err := dlq.Newest(w.T.Context(), c, text.New(w.T.Context(), nil, "shop"), 2)
		if err != nil || len(newest) != 2 || newest[0].State != dlq.Replayed || string(newest[1].Value) != `"e"` {
			w.T.Errorf("the newest letters: %+v, %v", newest, err)
		}
	})
}

func TestDLQLettersFromBeforeAResetAreNotReplayed(t *testing.T) {
	t.Parallel()
	dlqWorld(t, func(w *apptest.World, b binary) {
		produce(w, []*kgo.Record{dlqLetter("shop", 0, "a"), dlqLetter("shop", 1, "b")})
		b.ok("dlq", "replay", "dead/0@0", "--state=risky", "--execute")
		binaryOf(w, "shop", nil).ok("reset", "--execute", "--dead-letters", "dead").says("keep shop-replayed-topic")
		w.OK(tallyRun(w, w.Config("shop"), tally{}.declare))
		produce(w, []*kgo.Record{dlqLetter("shop", 1, "b")})
		dlqHas(b, "replayed", "before-reset"+dlqUnjudged+"; may count twice: its record is read again", "risky"+dlqUnjudged)
	})
}

func TestDLQReplaysEachLetterOnceUnderKillsAndRivals(t *testing.T) {
	t.Parallel()
	const letters = 600 // two transactions
	replay := []string{"dlq", "replay", "--state=risky", "--execute"}
	for n, isKilled := 1, true; isKilled; n += killStride() {
		dlqWorld(t, func(w *apptest.World, b binary) {
			w.SendN(letters, func(i int) *kgo.Record { return dlqLetter("shop", i, fmt.Sprint(i)) })
			isKilled = b.diesAfter(w, n, replay...)
			w.Slow(kmsg.EndTxn, 300*time.Millisecond)
			var rivals sync.WaitGroup
			for range 2 {
				rivals.Go(func() { b.call(w.T.Context(), replay...) })
				w.Wait(time.Duration(n-1) * 150 * time.Millisecond)
			}
			rivals.Wait()
			b.ok(replay...)
			all := w.Read("in")
			for i := range letters {
				if len(all) != letters || string(all[i].Value) != fmt.Sprint(i) {
					w.T.Fatalf("killed after %d requests: %d records, or number %d is another one", n, len(all), i)
				}
			}
		})
	}
}
