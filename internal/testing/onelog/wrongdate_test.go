//go:build scenarios

package onelog

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	codecs "github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/places"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/twmb/franz-go/pkg/kgo"
)

// written returns the record of an event with a Kafka timestamp.
func written(to topic, e event, timestamp time.Time) *kgo.Record {
	r := record(to, e)
	r.Timestamp = timestamp
	return r
}

func notWrong(s stream) stream { return s.FilterValues(func(e event) bool { return e.ID != "wrong" }) }

func priceText(o, p event) string { return fmt.Sprint(o.ID, " at ", p.N) }

func pricedUnlessWrong(b *topology.Builder) {
	notWrong(rekeyed(b)).JoinTable(table(b), priceText).To(out)
}

// pastTrade writes five prices of an hour ago, each with an order a second later. stamp gives the
// timestamps of the orders. It returns the results of pricedOrders.
func (w *world) pastTrade(stamp func(at time.Time) time.Time) (want []string) {
	for i := range int64(5) {
		at := w.at(time.Duration(i+1)*10*second - hour)
		o := event{ID: fmt.Sprint("o", i), Ref: "tea", At: at.Add(second)}
		w.produce(written(rows, event{ID: "tea", N: i, At: at}, at), written(in, o, stamp(o.At)))
		want = append(want, fmt.Sprint("tea=o", i, " at ", i))
	}
	return want
}

func atOnce(at time.Time) time.Time { return at }

func TestWrongDatesChangeNoOtherResultOfABacklog(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		wrong := event{ID: "wrong", Ref: "tea", At: w.at(3*minute - hour)}
		w.produce(written(in, wrong, w.at(-hour)), written(in, wrong, w.at(second-hour)))
		want := w.pastTrade(atOnce)
		w.start(kolk.Config{MaxAhead: minute}, ordered(pricedUnlessWrong))
		w.Wait(2 * second)
		w.expect(want...)
	})
}

// RandomSpeeds gives the tasks their records in small fetches.
func TestWrongDateChangesNoOtherResultWhereverAFetchEnds(t *testing.T) {
	top := build(t, ordered(func(b *topology.Builder) { notWrong(b.Stream(in)).JoinTable(table(b), priceText).To(out) }))
	for seed := range uint64(20) {
		d := topologytest.New(t, top, topologytest.Partitions(1), topologytest.RandomSpeeds(seed))
		send := func(to topic, e event, after time.Duration) {
			e.At = d.At(time.Duration(e.N)*minute + after - hour)
			d.Input(to).SendAt(d.At(time.Duration(e.N)*minute-hour), "tea", e)
		}
		for i := range int64(4) {
			send(rows, event{N: i}, 0)
			send(in, event{ID: "o", N: i}, second)
			send(in, event{ID: "wrong", N: i}, 30*minute)
		}
		d.CatchUp()
		bills := d.Output(out)
		for i := range 4 {
			bills.Next("tea", fmt.Sprint("o at ", i))
		}
	}
}

func TestBackfillKeepsRightTotalsAfterAFilteredWrongDate(t *testing.T) {
	declare := ordered(func(b *topology.Builder) {
		prices := notWrong(rekeyed(b)).JoinTable(table(b), func(_, p event) event { return p })
		numbers(prices.GroupByKey().Reduce("total", few, func(sum, e event) event { return event{N: sum.N + e.N} }).Stream())
	})
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, declare)
		w.send(in, event{ID: "wrong", Ref: "tea", At: w.at(70 * second)})
		for i := range int64(3) {
			w.Wait(second)
			w.send(rows, event{ID: "tea", N: 100 * (i + 1)})
			w.Wait(second)
			w.send(in, event{ID: "o", Ref: "tea"})
		}
		w.until(75 * second)
		w.verb(0, declare, "backfill total --no-save --execute")
		w.send(in, event{ID: "o", Ref: "tea"})
		w.Wait(5 * second)
		w.expect("tea=100", "tea=300", "tea=600", "tea=900")
	})
}

func TestOneFastClockBlocksNoOtherCaller(t *testing.T) {
	var counts store.KeyValueHandle[string, int64]
	inWorld(t, 2, func(w *world) {
		app := w.start(kolk.Config{MaxAhead: minute}, ordered(func(b *topology.Builder) {
			counts = b.Stream(in).GroupBy(byRef).Count("n", few).Store()
		})).App
		mine, busy := keyIn("k", 0, 2), keyIn("k", 1, 2)
		w.send(in, event{ID: mine, Ref: "tea"}, event{ID: busy, Ref: "tea"})
		w.Wait(second)
		w.send(in, event{ID: mine, Ref: "tea", At: time.Now().Add(45 * second)}, event{ID: busy, Ref: "tea"})
		w.Wait(second)
		token, err := app.Send(w.T.Context(), in, mine, event{Ref: "jam", At: time.Now()})
		w.OK(err)
		read := make(chan int64, 1)
		go func() {
			n, _, _ := app.Store(counts).Get(store.After(w.T.Context(), token), "jam")
			read <- n
		}()
		for i := 0; i < 10 && len(read) == 0; i++ {
			w.send(in, event{ID: busy, Ref: "tea"})
			w.Wait(300 * ms)
		}
		if isDone, n := len(read) > 0, <-read; !isDone || n != 1 {
			w.T.Errorf("read %d, within 3 s: %v; want 1 at once", n, isDone)
		}
	})
}

func TestTimestampsThatMeanNothingChangeNoResult(t *testing.T) {
	for name, stamp := range map[string]func(time.Time) time.Time{
		"1970":          func(time.Time) time.Time { return time.UnixMilli(1) },
		"the hour":      func(at time.Time) time.Time { return at.Truncate(hour) },
		"8 s too early": func(at time.Time) time.Time { return at.Add(-8 * second) },
		"mixed":         func(at time.Time) time.Time { return at.Add(-time.Duration(at.Second()%20/10) * hour) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				want := w.pastTrade(stamp)
				w.start(kolk.Config{}, ordered(pricedOrders))
				w.Wait(2 * second)
				w.expect(want...)
			})
		})
	}
}

func TestRowsThatAreAnnouncedEarlyHoldFromTheirTime(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		for i := range int64(3) {
			at := w.at(time.Duration(i)*minute - hour)
			o := event{ID: fmt.Sprint("o", i), Ref: "tea", At: at.Add(second)}
			w.produce(written(rows, event{ID: "tea", N: i, At: at}, at.Add(-5*minute)), written(in, o, o.At))
		}
		w.start(kolk.Config{}, ordered(pricedOrders))
		w.Wait(2 * second)
		w.expect("tea=o0 at 0", "tea=o1 at 1", "tea=o2 at 2")
	})
}

func TestRowThatIsAnnouncedEarlyWaitsThoughAnotherRowFollows(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		at := func(d time.Duration) time.Time { return w.at(d - 2*day) }
		w.produce(
			written(rows, event{ID: "tea", N: 1, At: at(0)}, at(0)),
			written(rows, event{ID: "tea", N: 2, At: at(day)}, at(18*hour)),
			written(rows, event{ID: "jam", At: at(18*hour + 5*minute)}, at(18*hour+5*minute)),
			written(in, event{ID: "evening", Ref: "tea", At: at(20 * hour)}, at(20*hour)),
			written(in, event{ID: "morning", Ref: "tea", At: at(32 * hour)}, at(32*hour)))
		w.start(kolk.Config{MaxAhead: day}, ordered(pricedOrders))
		w.Wait(2 * second)
		w.expect("tea=evening at 1", "tea=morning at 2")
	})
}

// The first batch ends with the wrong date, and is all that one fetch gets.
func TestWrongDateWaitsForTheNextFetch(t *testing.T) {
	declare := ordered(func(b *topology.Builder) { notWrong(b.Stream(in)).JoinTable(table(b), priceText).To(out) })
	inWorld(t, 1, func(w *world) {
		at := func(d time.Duration) time.Time { return w.at(d - hour) }
		orders := []*kgo.Record{written(in, event{ID: "wrong", At: at(30 * minute)}, at(0)),
			written(in, event{ID: "tea", At: at(2 * second)}, at(2*second))}
		for i, r := range orders {
			w.produce(written(rows, event{ID: "tea", N: int64(i), At: at(time.Duration(i) * minute)}, at(0)), r)
		}
		w.start(kolk.Config{Kafka: []kgo.Opt{kgo.FetchMaxPartitionBytes(1)}}, declare)
		w.Wait(2 * second)
		w.expect("tea=tea at 0")
	})
}

func TestCommandsFindThePlacesOfTasks(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		at := func(d time.Duration) time.Time { return w.at(d - hour) }
		w.produce(
			written(in, event{At: at(0)}, at(0)),
			written(in, event{At: at(30 * minute)}, at(second)), // goes with the next one
			written(in, event{At: at(2 * second)}, at(2*second)),
			written(in, event{}, at(3*second)),                    // is filled
			written(in, event{At: w.at(2 * hour)}, at(4*second)),  // is dropped
			written(in, event{At: at(20 * minute)}, at(5*second))) // holds none back
		declare := ordered(func(b *topology.Builder) { numbers(b.Stream(in, topology.FillTime(), topology.OnDrop(topology.Skip))) })
		g := graph.GraphOf(build(w.T, declare))
		target, err := w.env(declare).Target()
		w.OK(err)
		c, err := admin.Open(w.T.Context(), target.Admin())
		w.OK(err)
		defer c.Close()
		reader := places.Reader{Cluster: c.Cluster, Catalog: codecs.New(w.T.Context(), g, "app"), MaxAhead: hour.Milliseconds()}
		var got []int64
		unread := places.Unread{Range: changelog.Range{Topic: "in", End: 6}, Input: g.Inputs()[0]}
		w.OK(reader.Scan(w.T.Context(), unread, func(_, place int64) bool {
			got = append(got, (place-at(0).UnixMilli())/1000)
			return true
		}))
		if want := []int64{0, 2, 2, 2, 1200}; !slices.Equal(got, want) {
			w.T.Errorf("the places are at %v s, want %v", got, want)
		}
	})
}
