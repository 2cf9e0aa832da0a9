package manual

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var (
	receipts     = topology.JSONTopic[int]("receipts") // cents, by shop
	takings      = topology.JSONTopic[int]("takings")
	takingsStore store.KeyValueHandle[string, int] // set by buildTakings
)

func buildTakings() (*topology.Topology, error) {
	b := topology.New()
	sums := b.Stream(receipts).GroupByKey(topology.AnyOrder()).
		Reduce("sums", store.FiniteKeys(100), func(sum, cents int) int { return sum + cents })
	sums.To(takings)
	takingsStore = sums.Store()
	return b.Build()
}

func newDriver(t *testing.T, opts ...topologytest.Option) *topologytest.Driver {
	top, err := buildTakings()
	if err != nil {
		t.Fatal(err)
	}
	return topologytest.New(t, top, opts...)
}

func TestReceiptsAreSummedByShop(t *testing.T) {
	d := newDriver(t, topologytest.Partitions(4))
	in, out := d.Input(receipts), d.Output(takings)

	in.Send("dock", 100)
	out.Next("dock", 100)
	in.Send("dock", 50)
	out.Next("dock", 150)
	out.None()

	sum, _, err := d.Store(takingsStore).Get(t.Context(), "dock")
	if sum != 150 || err != nil {
		t.Errorf("the store has %d, %v", sum, err)
	}
}

func TestFailuresChangeNoTakings(t *testing.T) {
	d := newDriver(t, topologytest.ManualCommit())
	in := d.Input(receipts)

	in.Send("dock", 100)
	d.Abort() // the transaction is lost, and the record is processed again
	in.Send("dock", 20)
	d.Crash() // the process dies right after a commit
	in.Send("dock", 3)
	d.Restart() // the disk is lost, and the store is restored from its changelog
	in.Send("dock", 1)
	d.Commit()

	if got := d.Output(takings).Map()["dock"]; got != 124 {
		t.Errorf("got %d, want 124", got)
	}
}

func TestBacklogGivesTheSameTakings(t *testing.T) {
	want := map[string]int{"dock": 150, "mill": 70}
	for seed := range uint64(20) {
		d := newDriver(t, topologytest.Partitions(4), topologytest.RandomSpeeds(seed))
		in := d.Input(receipts)
		in.SendAt(d.At(-3*time.Hour), "dock", 100)
		in.SendAt(d.At(-2*time.Hour), "mill", 70)
		in.SendAt(d.At(-time.Hour), "dock", 50)
		d.CatchUp()

		if got := d.Output(takings).Map(); !maps.Equal(got, want) {
			t.Errorf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}

func Example_testingTime() {
	b := topology.New()
	b.Stream(receipts).GroupByKey(topology.AnyOrder()).
		Windowed(window.Tumbling(time.Hour)).
		Reduce("hours", func(sum, cents int) int { return sum + cents }).
		Final().ByKey(func(_ window.Key[string], sum int) int { return sum }).
		To(takings)

	d := topologytest.Must(b.Build())
	in, out := d.Input(receipts), d.Output(takings)
	in.SendAt(d.At(10*time.Minute), "dock", 100)
	in.SendAt(d.At(50*time.Minute), "dock", 50)
	d.AdvanceEventTime(d.At(time.Hour))
	fmt.Println("within the grace period:", out.Map())

	d.AdvanceEventTime(d.At(62 * time.Minute))
	fmt.Println("after the grace period:", out.Map())

	in.SendAt(d.At(70*time.Minute), "dock", 7)
	d.End()
	fmt.Println("end of input:", out.Map())
	// Output:
	// within the grace period: map[]
	// after the grace period: map[dock:150]
	// end of input: map[dock:7]
}
