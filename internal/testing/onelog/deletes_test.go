//go:build scenarios

package onelog

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// priceOrNone sends the price that each order of tea finds, by the order's ID.
func priceOrNone(orders stream, prices topology.Table[string, event]) {
	orders.LeftJoinTable(prices, func(o event, p *event) event {
		o.Kind = "none"
		if p != nil {
			o.Kind = text(p.N)
		}
		return o
	}).Map(func(_ string, o event) (string, string) { return o.ID, o.Kind }).To(out)
}

// playStep writes a step of a script, and returns the results that it expects. It takes a second.
//
//	tea=1@-60    a row, with its time in minutes from now
//	-tea         a tombstone; a time is its timestamp
//	?1@-60       an order of tea, which must find this price
//	start, stop  the application
func (w *world) playStep(step string, declare job) (want []string) {
	step, age, _ := strings.Cut(step, "@")
	minutes, _ := strconv.Atoi(age)
	at := time.Now().Add(time.Duration(minutes) * minute)
	switch key, price, _ := strings.Cut(step, "="); {
	case step == "start":
		w.start(kolk.Config{}, declare)
	case step == "stop":
		w.OK(w.last.Stop())
	case step[0] == '-':
		w.produce(&kgo.Record{Topic: rows.Name(), Key: []byte(step[1:]), Timestamp: at})
	case step[0] == '?':
		id := fmt.Sprint(time.Since(w.began))
		order := record(in, event{ID: id, Ref: "tea", At: at})
		order.Key = []byte("tea")
		w.produce(order)
		want = []string{id + "=" + step[1:]}
	default:
		n, _ := strconv.ParseInt(price, 10, 64)
		w.send(rows, event{ID: key, N: n, At: at})
	}
	w.Wait(second)
	return want
}

// playSteps is playStep for steps with spaces between them.
func (w *world) playSteps(script string, declare job) (want []string) {
	for step := range strings.FieldsSeq(script) {
		want = append(want, w.playStep(step, declare)...)
	}
	return want
}

// playScript compares the results of all steps at the end.
func (w *world) playScript(script string, declare job) {
	w.T.Helper()
	want := w.playSteps(script, declare)
	w.Wait(3 * usualIdle)
	w.expect(want...)
}

func TestDeleteKeepsItsPlace(t *testing.T) {
	direct := func(b *topology.Builder) { priceOrNone(b.Stream(in), table(b)) }
	modes := map[string]job{
		"plain":   direct,
		"ordered": ordered(direct),
		"rekeyed": ordered(func(b *topology.Builder) { priceOrNone(rekeyed(b), table(b)) }),
		"sorted":  strict(direct),
		"copied": strict(func(b *topology.Builder) {
			priceOrNone(b.Stream(in), b.Table("prices", rows.Repartitioned(), few))
		}),
	}
	const strictModes = "ordered rekeyed sorted copied"
	manyDeletes := strings.Repeat("-jam ", 120)
	for _, c := range []struct{ name, modes, script string }{
		{"in a downtime", "plain " + strictModes, "tea=1@-900 start stop ?1 ?1 -tea ?none start"},
		{"in a downtime with backdated rows", "plain",
			"tea=1@-900 start ?1 stop ?1 jam=1@-800 ?1 -tea ?none jam=2@-700 start"},
		{"before a row that is older than the table", strictModes, "tea=1@-60 ?1 -tea ?none jam=1@-900 start"},
		{"before a punctual row", strictModes, "tea=1@-900 ?1 ?1 -tea ?none tea=2 ?2 start"},
		{"after one backdated row", strictModes, "tea=1 ?1 jam=1@-900 ?1 -tea ?none start"},
		{"after one slow row", strictModes, "tea=1@-180 jam=1@-120 ?1@-100 ?1 -tea ?none start"},
		{"among many after a backdated row", "sorted",
			"tea=1@-900 " + strings.Repeat("?1 ", 70) + "-tea " + manyDeletes + "?none start"},
		{"in an import", "plain", "tea=1@-90 -jam tea=2@-70 -tea tea=3@-50 ?1@-80 ?none@-60 ?3@-40 start"},
		{"in an import", strictModes, "tea=1@-90 -jam tea=2@-70 -tea jam=3@-50 ?1@-80 ?2@-60 ?none@-40 start"},
		{"at the start of an import", strictModes, "-jam tea=1@-90 ?1@-80 start"},
		{"among many in an import", "sorted", "tea=1@-90 " + manyDeletes + "tea=2@-70 ?1@-80 ?2@-60 start"},
		{"in an import after a restart", "plain",
			"tea=1@-90 start stop -jam tea=2@-70 ?1@-80 ?2@-60 start"},
		{"after an import", "plain " + strictModes, "tea=1@-90 ?1@-80 ?1@-70 -tea ?none start"},
		{"in an import that gives it its time", "plain rekeyed sorted",
			"tea=1@-90 -tea@-70 tea=2@-50 ?1@-80 ?none@-60 ?2@-40 start"},
	} {
		for mode := range strings.FieldsSeq(c.modes) {
			t.Run(c.name+", "+mode, func(t *testing.T) {
				inWorld(t, 1, func(w *world) {
					w.playScript(c.script, modes[mode])
				})
			})
		}
	}
}

// Each record of the table takes 8 s to reach Kafka, which is within the delay.
func TestDeleteOfAPunctualProducerGoesBackByItsDelay(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.send(rows, event{ID: "tea", N: 1, At: w.at(-8 * second)})
		w.Wait(5 * second)
		declare := strictWithin(10*second, func(b *topology.Builder) { priceOrNone(b.Stream(in), table(b)) })
		want := w.playSteps("?1 ?1 ?none", declare)
		w.Wait(6*second + second/2)
		w.playSteps("-tea start", declare)
		w.Wait(20 * second)
		w.expect(want...)
	})
}

func TestDeleteInAnImportFiresNoTimeOut(t *testing.T) {
	declare := func(b *topology.Builder) {
		kinds(unpaidByTimer(b.Stream(in).LeftJoinTable(table(b), withRow), 10*minute, processor.StreamTime))
	}
	inWorld(t, 1, func(w *world) {
		w.send(in, event{ID: "tea", Kind: "order", At: w.at(-80 * minute)},
			event{ID: "oil", Kind: "order", At: w.at(-77 * minute)},
			event{ID: "tea", Kind: "paid", At: w.at(-75 * minute)},
			event{ID: "milk", At: w.at(-hour)})
		for step := range strings.FieldsSeq("tea=1@-90 oil=1@-79 -jam milk=1@-70 start") {
			w.playStep(step, declare)
		}
		w.expect("oil=unpaid")
	})
}

func TestReplayGivesDeletesThePlacesOfTheApplication(t *testing.T) {
	declare := ordered(func(b *topology.Builder) { priceOrNone(rekeyed(b), table(b)) })
	for name, script := range map[string]string{
		"downtime": "tea=1@-900 ?1 ?1 -tea ?none start",
		"import":   "tea=1@-90 -jam tea=2@-70 -tea jam=3@-50 ?1@-80 ?2@-60 ?none@-40 start",
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.playScript(script, declare)
				w.verb(0, declare, "reconcile")
			})
		})
	}
}

// A command that picks offsets by places must put a tombstone where a task would. If it takes the
// tombstone of a backdated row for part of an import, the row is deleted before earlier orders.
func TestCommandsStopAtThePlaceOfADelete(t *testing.T) {
	modes := map[string]job{
		"direct":  ordered(func(b *topology.Builder) { priceOrNone(b.Stream(in), table(b)) }),
		"rekeyed": ordered(func(b *topology.Builder) { priceOrNone(rekeyed(b), table(b)) }),
	}
	for name, c := range map[string]struct{ before, command string }{
		"catch-up":                 {"tea=1@-900 start ?1 stop ?1 ?1 -tea ?none", "savepoint catch-up --execute"},
		"nightly run in an import": {"tea=1@-900 ?1@-900 -tea jam=1@-850 ?none@-800", nightly + " --max-idle 1m"},
		"nightly run":              {"tea=1@-900 start ?1 stop ?1 ?1 -tea ?none", nightly + " --max-idle 1m"},
	} {
		for mode, declare := range modes {
			t.Run(name+", "+mode, func(t *testing.T) {
				inWorld(t, 1, func(w *world) {
					want := w.playSteps(c.before, declare)
					w.verb(0, declare, c.command)
					w.playStep("start", declare)
					w.expect(want...)
				})
			})
		}
	}
}

// The source of the orders is at its end, but the join has yet to take them.
func TestCatchUpTakesADeleteOfAnImportBeforeRecordsInFlight(t *testing.T) {
	declare := ordered(func(b *topology.Builder) { priceOrNone(rekeyed(b), table(b)) })
	inWorld(t, 1, func(w *world) {
		want := w.playSteps("tea=1@-900 ?none@-800 ?2@-600", declare)
		r := w.start(kolk.Config{MaxIdle: hour}, declare)
		w.Wait(2 * second)
		w.OK(r.Stop())
		w.playSteps("-tea jam=1@-850 tea=2@-700", declare)
		w.verb(0, declare, "savepoint catch-up --execute")
		w.expect(want...)
	})
}

// The same with several tasks and topics: records further upstream may go to any task.
func TestCatchUpTakesADeleteOfAnImportBeforeRecordsInAnyPartition(t *testing.T) {
	declare := ordered(func(b *topology.Builder) {
		priceOrNone(b.Stream(in).SelectKey(byID).Repartition("by-id").SelectKey(byRef).Repartition("by-ref"), table(b))
	})
	inWorld(t, 4, func(w *world) {
		want := w.playSteps("tea=1@-900 ?none@-800 ?2@-600", declare)
		r := w.start(kolk.Config{MaxIdle: hour}, declare)
		w.Wait(2 * second)
		w.OK(r.Stop())
		w.playSteps("-tea jam=1@-850 tea=2@-700", declare)
		w.verb(0, declare, "savepoint catch-up --execute")
		w.expect(want...)
	})
}

// The join has taken no order yet, and those in flight are of the present.
func TestCatchUpLeavesALiveDeleteBehindRecordsInFlight(t *testing.T) {
	declare := ordered(func(b *topology.Builder) { priceOrNone(rekeyed(b), table(b)) })
	inWorld(t, 1, func(w *world) {
		want := w.playSteps("tea=1@-900 ?1", declare)
		r := w.start(kolk.Config{MaxIdle: hour}, declare)
		w.Wait(2 * second)
		w.OK(r.Stop())
		want = append(want, w.playSteps("?1 -tea ?none", declare)...)
		w.verb(0, declare, "savepoint catch-up --execute")
		w.playSteps("start", declare)
		w.expect(want...)
	})
}

// A slow table is in the past of the tombstone, but the orders have left that behind.
func TestCatchUpPlacesADeleteByTheNewestInput(t *testing.T) {
	declare := ordered(func(b *topology.Builder) {
		priceOrNone(b.Stream(in).LeftJoinTable(b.Table("slow", other, few), withRow), table(b))
	})
	inWorld(t, 1, func(w *world) {
		want := w.playSteps("tea=1@-900 start ?1 stop ?1", declare)
		w.send(other, event{ID: "jam", At: w.at(-hour)})
		want = append(want, w.playSteps("-tea ?none", declare)...)
		w.verb(0, declare, "savepoint catch-up --execute")
		w.playSteps("start", declare)
		w.expect(want...)
	})
}
