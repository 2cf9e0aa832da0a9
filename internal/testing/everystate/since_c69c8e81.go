package everystate

// Builds against earlier releases leave this file out.

import (
	"strings"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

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

// AddTrades makes a topology Ordered, and adds state that shows any record that is lost, repeated
// or out of order. The value of a trade is a share, a space and a bid.
func AddTrades(b *topology.Builder, app, version string) *topology.Builder {
	b.Ordered()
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
