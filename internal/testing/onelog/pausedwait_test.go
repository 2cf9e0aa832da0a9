//go:build scenarios

package onelog

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

// waiting is an application whose records wait for maxIdle.
type waiting struct {
	*world
	maxIdle  time.Duration
	isSorted bool // else the topology declares no delay
}

func (w waiting) job(declare job) job {
	if w.isSorted {
		return strictWithin(w.maxIdle, declare)
	}
	return ordered(declare)
}

func (w waiting) deploy(declare job) {
	if w.last != nil {
		w.OK(w.last.Stop())
	}
	w.start(kolk.Config{MaxIdle: w.maxIdle, Workers: 2}, w.job(declare))
}

func (w waiting) command(code int, declare job, line string) string {
	w.T.Helper()
	e := w.env(w.job(declare))
	e.Service.Config.MaxIdle = w.maxIdle
	return commandtest.Run(w.T, e, code, line)
}

// inBackground sends events, and returns a function that waits for the last one.
func (w waiting) inBackground(all ...lagged) (wait func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.sendLagged(all...)
	}()
	return func() { <-done }
}

// teaOrders returns an order for each second up to some time.
func (w waiting) teaOrders(until time.Duration) (all []lagged) {
	for at := second + 100*ms; at < until; at += second {
		all = append(all, lagged{in, event{ID: at.String(), Ref: "tea", At: w.at(at)}, 0})
	}
	return all
}

// revenue adds up the prices of orders, each multiplied by a factor.
func revenue(factor int64, hasSecondTopic bool) job {
	return func(b *topology.Builder) {
		priced := rekeyed(b).JoinTable(table(b), func(_, price event) event { return event{N: factor * price.N} })
		if hasSecondTopic {
			priced = priced.SelectKey(func(string, event) string { return "all" }).Repartition("all")
		}
		priced.GroupByKey().Reduce("totals", few, func(a, b event) event { return event{N: a.N + b.N} }).
			MapValues(number).To(out)
	}
}

func (w waiting) expectTotal(want int) {
	w.T.Helper()
	lines := w.lines()
	if len(lines) == 0 {
		w.T.Fatalf("got no total, want %d", want)
	}
	if _, got, _ := strings.Cut(lines[len(lines)-1], "="); got != fmt.Sprint(want) {
		w.T.Errorf("got a total of %s, want %d\n%s", got, want, signs(w.last))
	}
}

const backfillTotals = "backfill totals --no-save --execute"

func TestBackfillWaitsForRecordsThatWaitForAQuietTable(t *testing.T) {
	for _, c := range []struct {
		maxIdle                  time.Duration
		partitions               int32
		isSorted, hasSecondTopic bool
	}{
		{5 * second, 2, false, true},
		{30 * second, 1, true, false},
	} {
		t.Run(c.maxIdle.String(), func(t *testing.T) {
			inWorld(t, c.partitions, func(all *world) {
				w := waiting{all, c.maxIdle, c.isSorted}
				w.send(rows, event{ID: "tea", N: 1})
				w.deploy(revenue(1, c.hasSecondTopic))
				orders := w.teaOrders(2*c.maxIdle + 20*second)
				sent := w.inBackground(orders...)
				defer sent()
				w.Wait(c.maxIdle + 3*second)
				w.deploy(revenue(2, c.hasSecondTopic))
				w.Wait(5 * second)
				text := w.command(0, revenue(2, c.hasSecondTopic), backfillTotals)
				if strings.Contains(text, "has failed") {
					t.Error(text)
				}
				sent()
				w.Wait(c.maxIdle + 5*second)
				w.expectTotal(2 * len(orders))
			})
		})
	}
}

func TestBackfillTakesASlowRowBeforeTheRecordsThatWaitForIt(t *testing.T) {
	for _, isSorted := range []bool{false, true} {
		inWorld(t, 2, func(all *world) {
			w := waiting{all, 25 * second, isSorted}
			w.send(rows, event{ID: "tea", N: 1})
			w.deploy(revenue(1, false))
			orders := w.teaOrders(40 * second)
			slowRow := lagged{rows, event{ID: "tea", N: 100, At: w.at(31 * second)}, 24 * second}
			sent := w.inBackground(append(orders, slowRow)...)
			defer sent()
			w.until(30 * second)
			w.deploy(revenue(2, false))
			w.until(33 * second)
			w.command(0, revenue(2, false), backfillTotals)
			w.Wait(minute)
			w.expectTotal(2 * (30 + 9*100))
		})
	}
}

func TestBackfillNamesTheMaxPauseThatOutlastsTheWait(t *testing.T) {
	for _, c := range []struct{ maxIdle, maxPause time.Duration }{
		{30 * second, second}, {30 * second, 15 * second},
	} {
		inWorld(t, 1, func(all *world) {
			w, declare := waiting{all, c.maxIdle, false}, revenue(2, false)
			w.send(rows, event{ID: "tea", N: 1})
			w.deploy(declare)
			w.Wait(second)
			w.send(in, event{ID: "o", Ref: "tea"})
			text := w.command(verbs.Negative, declare, fmt.Sprint(backfillTotals, " --max-pause ", c.maxPause))
			advice := regexp.MustCompile(`give (--max-pause \w+)`).FindStringSubmatch(text)
			if advice == nil || !strings.Contains(text, "MaxIdle") {
				t.Fatal(text)
			}
			w.command(0, declare, backfillTotals+" "+advice[1])
			w.expectTotal(2)
		})
	}
}

func TestBackfillDoesNotWaitForMaxIdleOnceTheTableHasPassedTheRecords(t *testing.T) {
	inWorld(t, 1, func(all *world) {
		w := waiting{all, hour, false}
		w.send(rows, event{ID: "tea", N: 1})
		w.deploy(revenue(2, false))
		sent := w.inBackground(lagged{in, event{ID: "o", Ref: "tea", At: w.at(5 * second)}, 0},
			lagged{rows, event{ID: "tea", N: 7, At: w.at(25 * second)}, 0})
		defer sent()
		w.until(6 * second)
		// This is what a refusal would name. The brokers allow no transaction that long.
		w.command(0, revenue(2, false), backfillTotals+" --max-pause 2h2m")
		if took := time.Since(w.began); took > 30*second {
			t.Errorf("the backfill has ended after %v", took)
		}
		w.expectTotal(2)
	})
}

// interruptions are the pauses that name no offsets.
var interruptions = map[string]func(waiting, job){
	"savepoint": func(w waiting, declare job) { w.command(0, declare, "savepoint create --execute "+w.T.TempDir()) },
	"pause": func(w waiting, _ job) {
		w.OK(w.last.App.Pause(w.T.Context(), "test"))
		w.OK(w.last.App.Resume(w.T.Context()))
	},
}

func TestStrictPauseLetsNoOrderPassASlowPrice(t *testing.T) {
	for shape, declare := range map[string]job{
		"repartitioned orders": pricedOrders,
		"repartitioned prices": func(b *topology.Builder) {
			prices := b.Table("rows", rows.Repartitioned(), few)
			rekeyed(b).JoinTable(prices, func(o, p event) string { return fmt.Sprint(o.ID, " at ", p.N) }).To(out)
		},
	} {
		for name, interrupt := range interruptions {
			t.Run(shape+", "+name, func(t *testing.T) {
				inWorld(t, 2, func(all *world) {
					w := waiting{all, 10 * second, true}
					w.send(rows, event{ID: "tea", N: 1})
					w.deploy(declare)
					sent := w.inBackground(lagged{rows, event{ID: "tea", N: 2, At: w.at(11 * second)}, 9500 * ms},
						lagged{in, event{ID: "o", Ref: "tea", At: w.at(12 * second)}, 0})
					defer sent()
					w.until(13 * second)
					interrupt(w, declare)
					if took := time.Since(w.at(13 * second)); took > 7*second {
						t.Errorf("the pause has taken %v", took)
					}
					w.until(25 * second)
					w.expect("tea=o at 2")
				})
			})
		}
	}
}

func TestTasksOfAWorkerGiveUpTheirWaitsTogetherInAPause(t *testing.T) {
	inWorld(t, 4, func(all *world) {
		w := waiting{all, 25 * second, false}
		w.start(kolk.Config{MaxIdle: w.maxIdle}, w.job(joinedAfterAHop))
		sendToAll := func() {
			for p := range 4 {
				w.send(in, event{ID: "o", Ref: keyIn("ref", p, 4)})
			}
		}
		sendToAll()
		w.Wait(30 * second)
		sendToAll()
		w.Wait(second)
		text := w.command(0, joinedAfterAHop, "savepoint create --execute "+w.T.TempDir())
		if !strings.Contains(text, "paused for 2.") {
			t.Error(text)
		}
	})
}
