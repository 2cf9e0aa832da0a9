//go:build scenarios

package onelog

import (
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// race is a job with an input for which its results are right only with ordering.
type race struct {
	name       string
	partitions int32
	declare    job
	play       racePlay
}

// racePlay sends the input and starts the job. It returns the results of one ordered log.
type racePlay func(w *world, declare job) (want []string)

var races = []race{
	{"downtime", 3, pricing(repartitionedByRef), pricesOfADowntime},
	{"downtime and a waiting join", 3, func(b *topology.Builder) {
		repartitionedByRef(b.Stream(in)).JoinTableWithin("waiting", b.Table("rows", rows, few), minute, pricedAt).To(out)
	}, pricesOfADowntime},
	{"downtime and a Repartitioned table", 3, func(b *topology.Builder) {
		repartitionedByRef(b.Stream(in)).JoinTable(b.Table("rows", rows.Repartitioned(), few), pricedAt).To(out)
	}, pricesOfADowntime},
	{"live checkouts", 1, pricing(repartitionedByRef), liveCheckouts},
	{"later rows", 4, pricing(repartitionedByRef), roundsOfRows(200, 1)},
	{"many rounds", 4, pricing(repartitionedByRef), roundsOfRows(40, 30)},
	{"table with new keys", 4, func(b *topology.Builder) {
		b.Stream(in).LeftJoinTable(b.Stream(rows).SelectKey(byRef).ToTable("rows", few),
			func(_ event, row *event) string { return fmt.Sprint(row != nil) }).To(out)
	}, earlierRows("row")},
	{"grouped count", 4, func(b *topology.Builder) {
		counts := b.Stream(rows).GroupBy(byRef).Count("counts", few).MapValues(func(n int64) event { return event{N: n} })
		b.Stream(in).JoinTable(counts, pricedAt).To(out)
	}, countsOfADowntime},
	{"processor and table", 4, func(b *topology.Builder) {
		table := b.Table("rows", rows.Repartitioned(), few).Store()
		kinds(b.Stream(in).Process("look", func() rowFinder { return rowFinder{table} }, table).Stream)
	}, earlierRows("k")},
	{"TTL", 3, failedLogins, rareLogins},
	{"TTL of a joined table", 3, func(b *topology.Builder) {
		counts := b.Stream(in).GroupBy(byRef).Count("failed-logins", store.TTL(10*second))
		repartitionedByRef(b.Stream(other)).JoinTable(counts, func(e event, _ int64) event { return e })
		counts.MapValues(text).To(out)
	}, rareLogins},
	{"timer", 3, timingOut, func(w *world, declare job) []string {
		w.start(kolk.Config{}, declare)
		return w.payHalfTooLate("o")
	}},
	{"Sequence", 3, func(b *topology.Builder) {
		kinds(unpaidBySequence(b.Stream(in).SelectKey(byRef), 10*second))
	}, func(w *world, declare job) []string {
		late := w.payHalfTooLate("p")
		w.start(kolk.Config{CloseIdle: 10 * second}, declare)
		return late
	}},
	{"sessions", 3, func(b *topology.Builder) {
		finals(b.Stream(in).GroupBy(byRef).Sessions(window.Sessions(8 * second).MaxLength(29 * second).Grace(0)).Count("visits"))
	}, backlogOfClicks},
}

func repartitionedByRef(s stream) stream { return s.SelectKey(byRef).Repartition("by-ref") }

func pricedAt(order, row event) string { return fmt.Sprint(order.N, " at ", row.N) }

func pricing(route func(stream) stream) job {
	return func(b *topology.Builder) {
		route(b.Stream(in)).JoinTable(b.Table("rows", rows, few), pricedAt, topology.Named("price")).To(out)
	}
}

func failedLogins(b *topology.Builder) {
	b.Stream(in).GroupBy(byRef).Count("failed-logins", store.TTL(10*second)).MapValues(text).To(out)
}

func timingOut(b *topology.Builder) {
	kinds(unpaidByTimer(repartitionedByRef(b.Stream(in)), 10*second, processor.StreamTime))
}

// rowFinder tells whether a table has the key of a record.
type rowFinder struct {
	table store.KeyValueHandle[string, event]
}

func (f rowFinder) Process(ctx *processor.Context[string, event], r processor.Record[string, event]) error {
	_, ok := ctx.Store(f.table).Get(r.Key)
	r.Value.Kind = fmt.Sprint(ok)
	ctx.Forward(r)
	return nil
}

func pricesOfADowntime(w *world, declare job) (want []string) {
	w.OK(w.start(kolk.Config{}, declare).Stop())
	for i := range int64(10) {
		w.send(rows, event{ID: "tea", N: i})
		w.Wait(3 * second)
		w.send(in, event{ID: fmt.Sprint("o", i), Ref: "tea", N: i})
		w.Wait(3 * second)
		want = append(want, fmt.Sprint("tea=", i, " at ", i))
	}
	w.start(kolk.Config{}, declare)
	return want
}

// liveCheckouts empties each cart 20 ms after its checkout.
func liveCheckouts(w *world, declare job) (want []string) {
	w.start(kolk.Config{}, declare)
	w.Wait(5 * second)
	for i := range 100 {
		cart := fmt.Sprint("k", i)
		w.send(rows, event{ID: cart, N: 3})
		w.Wait(20 * ms)
		w.send(in, event{ID: "checkout", Ref: cart})
		w.Wait(20 * ms)
		w.send(rows, event{ID: cart})
	}
	return linesOfKeys(100, "0 at 3")
}

// sendForKeys sends an event for each Ref from k0 on. Their IDs begin with prefix.
func (w *world) sendForKeys(to topic, keys int, prefix string, at time.Duration, n int) {
	var events []event
	for i := range keys {
		events = append(events, event{ID: fmt.Sprint(prefix, i), Ref: fmt.Sprint("k", i), N: int64(n), At: w.at(at)})
	}
	w.send(to, events...)
}

func linesOfKeys(keys int, value string) (lines []string) {
	for i := range keys {
		lines = append(lines, fmt.Sprint("k", i, "=", value))
	}
	return lines
}

// roundsOfRows is a backlog in which each row changes a minute after each of its records.
func roundsOfRows(keys, rounds int) racePlay {
	return func(w *world, declare job) (want []string) {
		w.sendForKeys(rows, keys, "k", -day, 0)
		for i := range rounds {
			at := time.Duration(2*i+1)*minute - day
			w.sendForKeys(in, keys, fmt.Sprint("o", i, "."), at, i)
			w.sendForKeys(rows, keys, "k", at+minute, i+1)
			want = append(want, linesOfKeys(keys, fmt.Sprint(i, " at ", i))...)
		}
		w.start(kolk.Config{}, declare)
		return want
	}
}

func earlierRows(prefix string) racePlay {
	return func(w *world, declare job) []string {
		w.sendForKeys(rows, 200, prefix, -day, 0)
		w.sendForKeys(in, 200, "k", -hour, 0)
		w.start(kolk.Config{}, declare)
		return linesOfKeys(200, "true")
	}
}

func countsOfADowntime(w *world, declare job) []string {
	w.sendForKeys(rows, 200, "a", -3*hour, 0)
	r := w.start(kolk.Config{}, declare)
	w.Wait(10 * second)
	w.OK(r.Stop())
	w.sendForKeys(rows, 200, "b", -2*hour, 0)
	w.sendForKeys(in, 200, "k", -hour, 0)
	w.start(kolk.Config{}, declare)
	return linesOfKeys(200, "0 at 2")
}

func rareLogins(w *world, declare job) []string {
	w.start(kolk.Config{}, declare)
	for range 4 {
		w.send(in, event{ID: "login", Ref: "ann"})
		w.Wait(30 * second)
	}
	return slices.Repeat([]string{"ann=1"}, 4)
}

// payHalfTooLate sends twelve orders. Every second one is paid after 14 s, the others after 2 s.
func (w *world) payHalfTooLate(keyOfPayments string) (late []string) {
	for i := range 12 {
		id := fmt.Sprint("o", i)
		w.send(in, event{ID: id, Ref: id, Kind: "order"})
		w.Wait(2 * second)
		if i%2 == 1 {
			w.Wait(12 * second)
			late = append(late, id+"=unpaid")
		}
		w.send(in, event{ID: fmt.Sprint(keyOfPayments, i), Ref: id, Kind: "paid"})
		w.Wait(second)
	}
	return late
}

func backlogOfClicks(w *world, declare job) []string {
	var clicks []event
	for i := range 120 {
		clicks = append(clicks, event{ID: fmt.Sprint("c", i), Ref: "ann", At: w.at(time.Duration(i)*second - hour)})
	}
	w.send(in, clicks...)
	w.start(kolk.Config{CloseIdle: 10 * second}, declare)
	return batchFinals(clicks, 30*second)
}
