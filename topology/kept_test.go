package topology_test

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type basket struct {
	Seen      map[string]int
	Run, Best []int
	Notes     [][]byte
	Mean      float64
}

// fill does what works if the aggregate is decoded for each record, and may not if it stays decoded.
func fill(_ string, v []byte, a basket) basket {
	op, arg, _ := strings.Cut(string(v), " ")
	if a.Seen == nil && len(a.Run) == 0 { // only for a new key
		a.Seen = map[string]int{}
	}
	switch op {
	case "clear":
		return basket{Run: []int{0}} // JSON makes the nil map a map
	case "see":
		a.Seen[arg]++
	case "run":
		a.Run = append(a.Run, len(a.Run))
	case "best":
		a.Best = a.Run
	case "again":
		a.Run = append(a.Run[:0], 7)
	case "note":
		a.Notes = append(a.Notes, v) // the buffer of v is used again
	case "panic":
		a.Seen["damaged"]++
		clear(a.Run)
		panic("half done")
	case "nan":
		a.Seen["damaged"]++
		a.Mean = math.NaN()
	}
	return a
}

func spoil(a basket) {
	clear(a.Seen)
	clear(a.Run)
}

func asJSON(a basket) string {
	b, _ := serde.JSON[basket]().Encode(nil, a)
	return string(b)
}

var (
	basketOps  = topology.NewTopic("in", serde.String(), serde.String())
	basketJSON = serde.JSON[basket]()
)

func basketsByKey(b *topology.Builder) topology.Grouped[string, []byte] {
	var buffer []byte
	return b.Stream(basketOps).MapValues(func(op string) []byte {
		buffer = append(buffer[:0], op...)
		return buffer
	}).GroupByKey()
}

// basketUpdate is what an operator downstream has got: the values themselves, and their JSON at that time.
type basketUpdate struct {
	key      string
	old, new *basket
	was      [2]string
}

// Whatever is kept decoded, results are those of a loop that encodes the aggregate for each record.
// Operators downstream keep or spoil what they get.
func TestDecodedAggregatesEqualEncodedOnes(t *testing.T) {
	for seed := range uint64(400) {
		rng := rand.New(rand.NewPCG(seed, 1))
		onCommit, skips, spoils, shape := seed&1 != 0, seed&2 != 0, seed&4 != 0, seed>>3%4
		var got []basketUpdate
		take := func(key string, c topology.Change[basket]) string {
			u := basketUpdate{key: key, old: c.Old, new: c.New}
			for i, a := range []*basket{c.Old, c.New} {
				if a != nil {
					if u.was[i] = asJSON(*a); spoils {
						spoil(*a)
					}
				}
			}
			got = append(got, u)
			return ""
		}
		w := run(t, func(b *topology.Builder) { declareBaskets(b, shape, onCommit, take) }, func(w *world) {
			if skips {
				w.env.OnProcess = graph.Policy{Kind: graph.Skip}
			}
		})
		ops := []string{"clear", "see a", "see b", "see a", "run", "run", "run", "best", "again", "note x", "note y"}
		if skips {
			ops = append(ops, "panic", "nan")
		}
		var want []basketUpdate
		now, committed, sent := map[string]string{}, map[string]string{}, 0
		for range 60 {
			key, op := string(rune('a'+rng.IntN(2))), ops[rng.IntN(len(ops))]
			w.send("in", key+"="+op+"@5")
			if op != "panic" && op != "nan" {
				var a basket
				_ = json.Unmarshal([]byte(now[key]), &a)
				u := basketUpdate{key: key, was: [2]string{now[key], asJSON(fill(key, []byte(op), a))}}
				if i := slices.IndexFunc(want[sent:], func(u basketUpdate) bool { return u.key == key }); i >= 0 && onCommit {
					want[sent+i].was[1] = u.was[1]
				} else {
					want = append(want, u)
				}
				now[key] = u.was[1]
			}
			switch rng.IntN(16) {
			case 0:
				if err := w.tasks[0].Rollback(); err != nil {
					t.Fatal(err)
				}
				now, want, got = map[string]string{"a": committed["a"], "b": committed["b"]}, want[:sent], got[:sent]
			case 1:
				w.commit()
				committed, sent = map[string]string{"a": now["a"], "b": now["b"]}, len(want)
			}
		}
		w.commit()
		checkUpdates(t, seed, got, want, spoils)
		logged := map[string]string{}
		for _, e := range w.changelogs["baskets"] {
			logged[string(e.key[:1])] = string(e.value)
		}
		if logged["a"] != now["a"] || logged["b"] != now["b"] {
			t.Fatalf("seed %d: the changelog has %v, want %v", seed, logged, now)
		}
	}
}

func declareBaskets(b *topology.Builder, shape uint64, onCommit bool,
	take func(string, topology.Change[basket]) string) {
	g := basketsByKey(b)
	if shape == 0 {
		table := g.Aggregate("baskets", basketJSON, store.FiniteKeys(9), fill)
		if onCommit {
			table = table.OnCommit()
		}
		table.Changes(take)
		return
	}
	var table topology.WindowTable[string, basket]
	switch shape {
	case 1:
		table = g.Windowed(window.Tumbling(time.Second)).Aggregate("baskets", basketJSON, fill)
	case 2:
		table = g.Cogroup(fill).Windowed(window.Tumbling(time.Second)).Aggregate("baskets", basketJSON)
	default:
		later := func(_ string, _, later basket) basket { return later }
		table = g.Sessions(window.Sessions(time.Second)).Aggregate("baskets", basketJSON, fill, later)
	}
	if onCommit {
		table = table.OnCommit()
	}
	table.Changes(func(k window.Key[string], c topology.Change[basket]) string { return take(k.Key, c) })
}

func checkUpdates(t *testing.T, seed uint64, got, want []basketUpdate, areSpoiled bool) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("seed %d: %d updates, want %d", seed, len(got), len(want))
	}
	// The notes of an update that waits for the commit have always shared the record's buffer.
	withoutNotes := func(s string) string { return strings.Split(s, `"Notes"`)[0] }
	for i, u := range got {
		if u.key != want[i].key || u.was[0] != want[i].was[0] || withoutNotes(u.was[1]) != withoutNotes(want[i].was[1]) {
			t.Fatalf("seed %d: update %d is %s %v, want %s %v", seed, i, u.key, u.was, want[i].key, want[i].was)
		}
		for j, a := range []*basket{u.old, u.new} {
			if a != nil && !areSpoiled && withoutNotes(asJSON(*a)) != withoutNotes(u.was[j]) {
				t.Fatalf("seed %d: a value of update %d has changed from %s to %s", seed, i, u.was[j], asJSON(*a))
			}
		}
	}
}

// countedBaskets counts the bytes that JSON writes.
func countedBaskets(bytes *int) serde.Serde[basket] {
	return namedJSON{serde.Func(func(dst []byte, a basket) ([]byte, error) {
		b, err := basketJSON.Encode(dst, a)
		*bytes += len(b)
		return b, err
	}, basketJSON.Decode)}
}

// namedJSON has the name of serde.JSON, which proves nothing.
type namedJSON struct{ serde.Serde[basket] }

func (namedJSON) String() string { return "json" }

func TestGrowingAggregateIsNotEncodedForEachRecord(t *testing.T) {
	const checks = "need a check or a copy.*store.KeepDecoded"
	for _, c := range []struct {
		name           string
		final, updates bool
		policy         graph.PolicyKind
		json           serde.Serde[basket] // if nil, another serde with KeepDecoded
		notice         string
	}{
		{name: "OnCommit", json: basketJSON, notice: checks},
		{name: "Final", json: serde.Removed(basketJSON, "Old"), final: true, notice: checks},
		{name: "every update", json: basketJSON, updates: true, notice: "is sent downstream; call OnCommit or Final"},
		{name: "Skip", json: basketJSON, policy: graph.Skip, notice: "function that fails.*Config.OnProcessError"},
		{name: "JSONWith", json: serde.JSONWith[basket](json.Deterministic(false)), notice: checks},
		{name: "OnCommit with the option"},
		{name: "Final with the option", final: true},
		{name: "every update with the option", updates: true, notice: "is sent downstream; call OnCommit or Final"},
	} {
		var encoded, last, moves int
		var notices []string
		var seen map[string]int
		watched := func(key string, v []byte, a basket) basket {
			if reflect.ValueOf(a.Seen).Pointer() != reflect.ValueOf(seen).Pointer() {
				seen, moves = a.Seen, moves+1
			}
			return fill(key, v, a)
		}
		w := run(t, func(b *topology.Builder) {
			s, opts := c.json, []topology.StateOption(nil)
			if s == nil {
				s, opts = countedBaskets(&encoded), append(opts, store.KeepDecoded())
			}
			table := basketsByKey(b).Windowed(window.Tumbling(time.Second)).Aggregate("baskets", s, watched, opts...)
			results := table.OnCommit().Stream()
			if c.final {
				results = table.Final()
			} else if c.updates {
				results = table.Stream()
			}
			results.MapValues(func(a basket) string { last = max(last, len(a.Seen)); return "" })
		}, func(w *world) {
			w.env.OnProcess.Kind = c.policy
			w.env.Context = usertopic.WithNotices(context.Background(), func(n notice.Notice) {
				notices = append(notices, n.Subject+": "+n.Problem+"; "+n.Remedy)
			})
		})
		const n = 2000
		for i := range n {
			w.send("in", fmt.Sprintf("k=see %d@5", i))
		}
		if dirty := w.tasks[0].Stores().All()[0].Stats().Dirty; dirty < n*24 {
			t.Errorf("%s: %d members count as %d dirty bytes", c.name, n, dirty)
		}
		w.send("in", "k=run@5000")
		w.commit()
		if last != n || encoded > 50*n {
			t.Errorf("%s: the result has %d of %d members, and %d bytes were encoded", c.name, last, n, encoded)
		}
		if !c.updates && c.policy == graph.Stop && moves > 2 {
			t.Errorf("%s: the function has got %d different maps", c.name, moves)
		}
		if c.notice == "" && notices != nil || c.notice != "" && (len(notices) != 1 ||
			!regexp.MustCompile("store baskets.*"+c.notice).MatchString(notices[0])) {
			t.Errorf("%s: notices %q", c.name, notices)
		}
	}
}

func TestNoticeAboutAnAggregateThatIsEncodedNamesTheOption(t *testing.T) {
	var encoded int
	var noticed string
	w := run(t, func(b *topology.Builder) {
		basketsByKey(b).Aggregate("baskets", countedBaskets(&encoded), store.FiniteKeys(9), fill).OnCommit()
	}, func(w *world) {
		w.env.Context = usertopic.WithNotices(context.Background(), func(n notice.Notice) {
			noticed = n.Problem + "; " + n.Remedy
		})
	})
	w.send("in", "k=see "+strings.Repeat("x", 40<<10)+"@5")
	w.send("in", slices.Repeat([]string{"k=see y@5"}, 1000)...)
	if !strings.Contains(noticed, "encoded each time; add the option store.KeepDecoded()") || encoded < 1000*40<<10 {
		t.Errorf("%d bytes were encoded, and the notice is %q", encoded, noticed)
	}
}

// A commit between the two records would find the value, so the first must fail without one too.
func TestValueThatJSONRefusesFailsItsRecord(t *testing.T) {
	for _, op := range []string{"nan", "see \xff"} {
		w := run(t, func(b *topology.Builder) {
			basketsByKey(b).Aggregate("baskets", basketJSON, store.FiniteKeys(9), fill).OnCommit()
		})
		w.send("in", slices.Repeat([]string{"k=see a@5"}, 70)...)
		if err := w.try("in", "k="+op+"@5", "k=clear@5"); err == nil || !strings.Contains(err.Error(), "in/0@70") {
			t.Errorf("%q: the record did not fail: %v", op, err)
		}
	}
}

// Results must not depend on when commits come.
func TestAggregateGoesThroughASerdeThatLosesSomething(t *testing.T) {
	rounding := serde.Func(func(dst []byte, a basket) ([]byte, error) {
		a.Mean = math.Floor(a.Mean)
		return basketJSON.Encode(dst, a)
	}, basketJSON.Decode)
	w := run(t, func(b *topology.Builder) {
		basketsByKey(b).Aggregate("baskets", rounding, store.FiniteKeys(9), func(_ string, _ []byte, a basket) basket {
			a.Mean += 1.5
			return a
		}).OnCommit()
	})
	w.send("in", slices.Repeat([]string{"k=x@5"}, 100)...)
	w.commit()
	if got := w.changelogs["baskets"]; len(got) != 1 || !strings.Contains(string(got[0].value), `"Mean":100}`) {
		t.Errorf("the changelog has %v", got)
	}
}

func TestAbortUndoesWhatAFailedFunctionChangedInPlace(t *testing.T) {
	w := run(t, func(b *topology.Builder) { basketsByKey(b).Aggregate("baskets", basketJSON, store.FiniteKeys(9), fill) })
	w.send("in", "k=see a@5", "k=run@5")
	w.commit()
	if err := w.try("in", "k=see b@5", "k=see c@5", "k=panic@5"); err == nil || !strings.Contains(err.Error(), "in/0@4") {
		t.Fatalf("the record did not fail: %v", err)
	}
	if err := w.tasks[0].Rollback(); err != nil {
		t.Fatal(err)
	}
	delete(w.changelogs, "baskets")
	w.send("in", "k=run@5")
	w.commit()
	w.logged("baskets", `k={"Seen":{"a":1},"Run":[0,1],"Best":[],"Notes":[],"Mean":0}@5`)
}
