package everystate

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// AddTables adds the state of grouped tables to a topology. A value is a group, a space and a bid.
func AddTables(b *topology.Builder, app string) *topology.Builder {
	p := &program{Builder: b, app: app}
	group := func(_, v string) (string, string) {
		name, bid, _ := strings.Cut(v, " ")
		return name, bid
	}
	groupWindow := func(_ window.Key[string], v string) (string, string) { return group("", v) }
	unsigned := func(v string) uint64 { return uint64(amount(v)) }
	month := store.TTL(30 * 24 * time.Hour) // with a TTL, an aggregation tracks its rows

	stock := p.Table("stock", p.topic("stock"), keys)
	p.send("table-top", topology.TableTop(stock.GroupBy(group), "best", keys, 2, unsigned).Slots().Stream().
		SelectKey(func(s topology.Slot[string], _ string) string { return fmt.Sprint(s.Key, "/", s.Index) }))
	p.send("table-members", stock.GroupBy(group).CountDistinct("amounts", keys, amount).MapValues(decimal).Stream())
	p.send("tracked-min", stock.GroupBy(group).Min("lowest", month, amount).MapValues(decimal).Stream())

	sales := p.Stream(p.topic("sales")).GroupByKey().Windowed(tumbling()).
		Reduce("sales", func(_, latest string) string { return latest })
	p.send("best-sales", byWindow(topology.WindowTableTop(sales.Regroup(groupWindow), "best-sales", 2, amount).Final()))
	p.send("sale-amounts", byWindow(sales.Regroup(groupWindow).CountDistinct("sale-amounts", amount).Final()))
	p.send("tracked-count", sales.GroupBy(groupWindow).Count("sold", month).MapValues(decimal).Stream())
	return b
}

// AddPayments adds the part on which Scripts run commands. Until it is fixed, a payment that begins
// with "bad" becomes a dead letter, and the payment "poison" ends the instance.
func AddPayments(b *topology.Builder, app string, isFixed bool) *topology.Builder {
	p := &program{Builder: b, app: app}
	refuse := func(prefix string) func(string) (string, error) {
		return func(v string) (string, error) {
			if !isFixed && strings.HasPrefix(v, prefix) {
				return "", errors.New("refused")
			}
			return v, nil
		}
	}
	p.Stream(p.topic("payments")).
		TryMapValues(refuse("poison"), topology.Named("parse")).
		Deduplicate("seen", time.Hour, func(_, v string) string { return v }).
		TryMapValues(refuse("bad"), topology.Named("check"), topology.OnError(topology.DeadLetter(app+".dead"))).
		LeftJoinTable(p.Table("accounts", p.topic("accounts"), keys), concatLeft).
		ToEach(p.topic("out"), func(_, _ string) string { return app + ".out-paid" })

	p.send("alarm", p.Stream(p.topic("alarms")).Process("ring", func() *alarm { return new(alarm) }, alarms).Stream)

	// An invoice that waits for its receipt keeps its window open, so the marks have the even tag.
	p.sendWindows("invoices", p.Stream(p.topic("invoices")).
		LeftJoin("settled", p.Stream(p.topic("receipts")), window.Within(30*time.Second), concatLeft).
		GroupByKey().Windowed(window.Tumbling(10*time.Second)).Reduce("invoices", concat).Final())
	return b
}

var alarms = store.NewTimers("alarms", serde.String())

// alarm sends a record when the wall clock reaches the time in a record's value.
type alarm struct{ timers *store.Timers[string] }

func (a *alarm) Init(ctx *processor.Context[string, string]) error {
	a.timers = ctx.Timers(alarms, processor.WallTime, func(key, name string, at time.Time) error {
		ctx.Forward(processor.Record[string, string]{Key: key, Value: name, Time: at})
		return nil
	})
	return nil
}

func (a *alarm) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	due, err := time.Parse(time.RFC3339, r.Value)
	if err == nil {
		a.timers.Set(r.Key, "rings", due)
	}
	return err
}

// TradesIdle is the Config.MaxIdle for AddTrades. No partition becomes idle, so the results do not
// depend on when records arrive, and a partition that is behind keeps the others' records waiting.
const TradesIdle = time.Hour

// The earlier versions of AddTrades, which a deploy replaces. The present version is "".
const (
	WithoutVolumes = "without-volumes"
	WithOldFees    = "with-old-fees"
)

// tick is the value of a record that only advances its partition.
const tick = "tick"

// AddTrades adds state that shows any record that is lost, repeated or out of order. b must take
// records in order. The value of a trade is a share, a space and a bid.
func AddTrades(b *topology.Builder, app, version string) *topology.Builder {
	p := &program{Builder: b, app: app}
	trades := p.Stream(p.topic("trades")).FilterValues(func(v string) bool { return v != tick })
	byShare := func(prefix string) stream {
		return trades.SelectKey(func(_, v string) string { return prefix + strings.Fields(v)[0] }).
			MapValues(func(v string) string { return strings.Fields(v)[1] })
	}

	bids := byShare("").Repartition("shares")
	p.send("priced", bids.JoinTable(p.Table("quotes", p.topic("quotes").LoadFirst(), keys), concat))
	p.send("tape", bids.GroupByKey().Reduce("tape", keys, concat).Stream())
	p.sendWindows("shifted", bids.GroupByKey().Windowed(window.Tumbling(50*time.Second).Offset(20*time.Second)).
		Reduce("shifted", concat).Final())

	if version != WithoutVolumes { // a backfill corrects only a topic that has nothing but the table
		byShare("last-volume ").GroupByKey().Reduce("volumes", keys, concat).To(p.topic("out-volumes"))
	}

	fees := "fees"
	if version == WithOldFees {
		fees = "old-fees"
	}
	p.send("fees", p.Stream(p.topic(fees)).GroupByKey().Reduce("fees", keys, concat).Stream().
		FilterValues(func(v string) bool { return v != tick }))
	return b
}

// AddVisits counts the records of two inputs in windows, also downstream of a repartition topic. No
// window has a grace period, so a clock that passes an unread record loses it.
func AddVisits(b *topology.Builder, app string) *topology.Builder {
	p := &program{Builder: b, app: app}
	visits := p.Stream(p.topic("web")).Merge(p.Stream(p.topic("phone")))
	size := window.Tumbling(10 * time.Second).Grace(0)
	p.send("visits", byWindow(visits.GroupByKey().Windowed(size).Count("visits").Final()))
	p.send("total", byWindow(visits.GroupBy(func(_, _ string) string { return "all" }).
		Windowed(size).Count("total").Final()))
	return b
}
