package topology_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var (
	pageVisits = topology.JSONTopic[string]("visits")
	figureOut  = topology.JSONTopic[int64]("figures")
	someKeys   = store.FiniteKeys(100)
)

// withDefaults builds a topology with the defaults.
func withDefaults(t *testing.T, declare func(*topology.Builder)) *topology.Topology {
	t.Helper()
	b := topology.New()
	declare(b)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return top
}

// expectRefusal expects one fault with some texts from a Builder with the defaults.
func expectRefusal(t *testing.T, declare func(*topology.Builder), texts ...string) {
	t.Helper()
	b := topology.New()
	declare(b)
	_, err := b.Build()
	if faults, _ := err.(topology.Faults); len(faults) != 1 {
		t.Fatalf("got %v, want one fault", err)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("%q lacks %q", err, text)
		}
	}
}

// sendVisits sends a visit of the home page for each letter, which is its user.
func sendVisits(d *topologytest.Driver, users string) {
	for _, user := range users {
		d.Input(pageVisits).Send(string(user), "home")
	}
}

func expectFigures(t *testing.T, d *topologytest.Driver, want string) {
	t.Helper()
	if got := fmt.Sprint(d.Output(figureOut).Map()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// eachUpdate is the sample in the comment of Table.Changes.
func eachUpdate(counts topology.Table[string, int64]) topology.Stream[string, int64] {
	return counts.Changes(func(_ string, c topology.Change[int64]) *int64 { return c.New }).
		FilterValues(func(n *int64) bool { return n != nil }).
		MapValues(func(n *int64) int64 { return *n }).WithValue(serde.Int64())
}

func TestUpdatesThatCountAsEventsAreRefusedAndChangesKeepsTheState(t *testing.T) {
	type grouped = topology.Grouped[string, int64]
	same := func(n int64) int64 { return n }
	for name, c := range map[string]struct {
		use          func(grouped) topology.Table[string, int64]
		remedy, want string
	}{
		"maximum": {func(g grouped) topology.Table[string, int64] {
			return g.Reduce("most", someKeys, func(a, b int64) int64 { return max(a, b) })
		}, "use the table's GroupBy", "map[all:3]"},
		"distinct count": {func(g grouped) topology.Table[string, int64] {
			return g.CountDistinct("levels", someKeys, same)
		}, "GroupedTable.CountDistinct", "map[all:3]"},
		"ranking": {func(g grouped) topology.Table[string, int64] {
			return topology.Top(g, "best", someKeys, 2, same).Lists().MapValues(func(l []int64) int64 { return l[len(l)-1] })
		}, "topology.TableTop", "map[all:2]"},
	} {
		t.Run(name, func(t *testing.T) {
			with := func(updates func(topology.Table[string, int64]) topology.Stream[string, int64]) func(*topology.Builder) {
				return func(b *topology.Builder) {
					// The filter deletes the row of a user with four visits.
					counts := b.Stream(pageVisits).GroupByKey().Count("n", someKeys).
						Filter(func(_ string, n int64) bool { return n < 4 })
					c.use(updates(counts).GroupBy(func(string, int64) string { return "all" })).To(figureOut)
				}
			}
			mistaken := with(topology.Table[string, int64].Stream)
			expectRefusal(t, mistaken, c.remedy, "Changes in place of Stream")

			d := topologytest.New(t, build(t, mistaken), topologytest.Partitions(4))
			sendVisits(d, "aaa")
			upgrade(t, d, withDefaults(t, with(eachUpdate)))
			d.Restart()
			sendVisits(d, "ab")
			expectFigures(t, d, c.want)
		})
	}
}

func TestAggregatesOfRowsOfFinalResultsAndOfEditsAreAccepted(t *testing.T) {
	add := func(a, b int64) int64 { return a + b }
	for name, declare := range map[string]func(*topology.Builder){
		"rows": func(b *topology.Builder) {
			b.Stream(pageVisits).GroupByKey().Count("n", someKeys).
				GroupBy(func(_ string, n int64) (string, int64) { return "all", n }).
				Reduce("sum", someKeys, add, func(a, b int64) int64 { return a - b }).To(figureOut)
		},
		"final results": func(b *topology.Builder) {
			b.Stream(pageVisits).GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("n").Final().
				Map(func(_ window.Key[string], n int64) (string, int64) { return "all", n }).
				GroupByKey().Reduce("sum", someKeys, add).To(figureOut)
		},
		"edits of a table": func(b *topology.Builder) {
			b.Table("pages", pageVisits, someKeys).Stream().GroupBy(func(_, _ string) string { return "all" }).
				Count("edits", someKeys).To(figureOut)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := topologytest.New(t, withDefaults(t, declare), topologytest.Partitions(4))
			sendVisits(d, "aaabc")
			d.End()
			expectFigures(t, d, "map[all:5]")
		})
	}
}

type (
	visitContext   = processor.Context[string, int64]
	visitProcessor = processor.Processor[string, string, string, int64]

	visitCounter struct{}
	// These have a method that kolk would not call.
	initWithoutError struct{ visitCounter }
	closedByPointer  struct{ visitCounter }
)

var visitCounts = store.NewKeyValue("seen", serde.String(), serde.Int64(), someKeys)

func (visitCounter) Process(ctx *visitContext, r processor.Record[string, string]) error {
	n, _ := ctx.Store(visitCounts).Get(r.Key)
	ctx.Store(visitCounts).Put(r.Key, n+1)
	ctx.Forward(r.WithValue(n + 1))
	return nil
}

func (initWithoutError) Init(*visitContext) {}
func (*closedByPointer) Close() error       { return nil }

func TestProcessorWithNewKeysIsRefusedAndPerTaskKeepsTheState(t *testing.T) {
	byPage := func(b *topology.Builder) topology.Stream[string, string] {
		return b.Stream(pageVisits).SelectKey(func(_, page string) string { return page })
	}
	count := func(s topology.Stream[string, string], opts ...topology.ProcessOption) {
		s.Process("count", func() visitCounter { return visitCounter{} }, append(opts, visitCounts)...).To(figureOut)
	}
	mistaken := func(b *topology.Builder) { count(byPage(b)) }
	expectRefusal(t, mistaken, "call Repartition", "PerTask")

	d := topologytest.New(t, build(t, mistaken))
	sendVisits(d, "abc")
	upgrade(t, d, withDefaults(t, func(b *topology.Builder) { count(byPage(b), topology.PerTask()) }))
	sendVisits(d, "d")
	expectFigures(t, d, "map[home:4]")

	d = topologytest.New(t, withDefaults(t, func(b *topology.Builder) { count(byPage(b).Repartition("pages")) }),
		topologytest.Partitions(4))
	sendVisits(d, "abcdefgh")
	expectFigures(t, d, "map[home:8]")
}

func countingWith[P visitProcessor](p P) func(*topology.Builder) {
	return func(b *topology.Builder) {
		b.Stream(pageVisits).Process("count", func() P { return p }, visitCounts).To(figureOut)
	}
}

func TestUncalledMethodIsRefusedAndItsCorrectionKeepsTheState(t *testing.T) {
	expectRefusal(t, countingWith(initWithoutError{}), "its Init is never called", "Init(ctx *processor.Context[string,int64]) error")
	expectRefusal(t, countingWith(closedByPointer{}), "its Close is never called", "return a pointer")

	d := topologytest.New(t, build(t, countingWith(closedByPointer{})))
	sendVisits(d, "a")
	upgrade(t, d, withDefaults(t, countingWith(&closedByPointer{})))
	sendVisits(d, "a")
	upgrade(t, d, withDefaults(t, countingWith[visitProcessor](&closedByPointer{})))
	sendVisits(d, "a")
	expectFigures(t, d, "map[a:3]")
}

// keptFailure keeps the failure of a driver, and lets the test go on.
type keptFailure struct {
	*testing.T
	text string
}

func (k *keptFailure) Fatalf(format string, args ...any) { k.text += fmt.Sprintf(format, args...) }

func TestUncalledMethodBehindAnInterfaceFailsTheTask(t *testing.T) {
	k := &keptFailure{T: t}
	topologytest.New(k, withDefaults(t, countingWith[visitProcessor](initWithoutError{})))
	if !strings.Contains(k.text, "its Init is never called") {
		t.Errorf("got the failure %q", k.text)
	}
}

func TestKeysWithoutTheirWindowsAreRefusedAndTheRemediesKeepTheState(t *testing.T) {
	type finals = topology.WindowStream[string, int64]
	with := func(write func(finals)) func(*topology.Builder) {
		return func(b *topology.Builder) {
			write(b.Stream(pageVisits).GroupByKey().Windowed(window.Tumbling(time.Hour).Grace(0)).Count("n").Final())
		}
	}
	to := func(keys serde.Serde[window.Key[string]]) func(finals) {
		return func(s finals) { s.To(topology.NewTopic("figures", keys, serde.JSON[int64]())) }
	}
	mistaken := with(to(serde.JSON[window.Key[string]]()))
	expectRefusal(t, mistaken, "the same key for different windows", "window.JSONKeySerde", "WindowStream.ByKey")

	for name, c := range map[string]struct {
		write func(finals)
		keys  int
	}{
		"JSONKeySerde": {to(window.JSONKeySerde[string]()), 2},
		"ByKey":        {func(s finals) { s.ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(figureOut) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			d := topologytest.New(t, build(t, mistaken))
			d.Input(pageVisits).SendAt(d.At(0), "a", "home")
			upgrade(t, d, withDefaults(t, with(c.write)))
			d.Input(pageVisits).SendAt(d.At(time.Second), "a", "home")
			d.Input(pageVisits).SendAt(d.At(time.Hour), "a", "home")
			d.End()
			keys, counts := make(map[string]bool), ""
			for _, r := range d.Records("figures") {
				keys[string(r.Key)], counts = true, counts+string(r.Value)
			}
			if len(keys) != c.keys || counts != "21" {
				t.Errorf("got the keys %v and the counts %s", keys, counts)
			}
		})
	}
}
