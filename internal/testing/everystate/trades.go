package everystate

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// This file has the input of AddTrades, and the moments at which it is recorded. A change of either
// needs new recordings.

// The names of TradeMoments. At each, the first half of the input was sent.
const (
	// Sorted is a stop with nothing left to do.
	Sorted = "sorted"
	// AtCursor is a stop after SendUnevenly. The recording also has a savepoint of that moment.
	AtCursor = "cursor"
	// WithImage is a kill, some steps after the stores have saved their images.
	WithImage = "image"
	// Filled is a deploy from WithoutVolumes, a stop, and a backfill of the new store.
	Filled = "filled"
	// Replaced is a deploy from WithOldFees, and a stop.
	Replaced = "replaced"
	// Strict is Sorted with the builder NewStrict(TradesIdle). The recording also has a savepoint.
	Strict = "strict"
)

// TradeMoments have a recording each: see Has. The application has the moment's name.
var TradeMoments = []string{Sorted, AtCursor, WithImage, Filled, Replaced, Strict}

// DeployStep is the first step after the deploy of Filled and Replaced, and the first with fees.
const DeployStep = 2

// tradesInput returns the records of a step. Those of step -1 are there before the first start.
//
// Each share has trades from all partitions in turn, and its quote changes between them. A step
// ends with ticks, first of the quotes: a quote waits until no earlier trade can come.
func tradesInput(app string, step int) (out []*kgo.Record) {
	add := func(topic, key, value string, second int) {
		out = append(out, &kgo.Record{Topic: app + "." + topic, Key: []byte(key), Value: []byte(value),
			Timestamp: epoch.Add(time.Duration(step*30+second) * time.Second)})
	}
	keys := extensionKeys(2)
	shares, traders := keys[:Partitions], keys[Partitions:]
	for i := 0; i < 18 && step >= 0; i++ {
		add("trades", traders[i%Partitions], fmt.Sprintf("%s %c%d", shares[(i/3+step)%Partitions], 'a'+i, step), 1+i)
	}
	end := 25
	if step == Steps-1 {
		end = 24 * 3600
		for i, share := range shares { // closes all windows
			add("trades", traders[i], share+" z", end-1)
		}
	}
	for i, trader := range traders {
		if step < 0 || (i+step)%3 == 0 { // the other rows must survive a restart
			add("quotes", shares[i], fmt.Sprint("@", step), 8)
		}
		if step >= 0 {
			add("quotes", trader, tick, end)
		}
		if step >= DeployStep {
			add("fees", trader, fmt.Sprint("f", step), 0)
		}
		add("trades", trader, tick, end+1)
	}
	return out
}

// finalsOfTrades returns the beginnings of the final results of AddTrades for a window.
func finalsOfTrades(window string) (prefixes []string) {
	for _, share := range extensionKeys(1) {
		prefixes = append(prefixes, "shifted "+share+" "+window)
	}
	return prefixes
}

// SendOldFees gives each partition of the input of WithOldFees a record that has no result.
func (d *Driver) SendOldFees() {
	for _, key := range extensionKeys(1) {
		d.SendOne("old-fees", key, tick, 0)
	}
}

// unevenParts splits the last step of the first half: all but the trades; the trades of each
// partition; and the later trades of the last partition.
func (d *Driver) unevenParts() (parts [Partitions + 2][]*kgo.Record) {
	traders := extensionKeys(2)[Partitions:]
	middle := epoch.Add(((Half-1)*30 + 10) * time.Second)
	for _, r := range tradesInput(d.App, Half-1) {
		part := 0
		if r.Topic == d.App+".trades" {
			part = 1 + slices.Index(traders, string(r.Key))
		}
		if part == Partitions && r.Timestamp.After(middle) {
			part++
		}
		parts[part] = append(parts[part], r)
	}
	return parts
}

// SendUnevenly sends the last step of the first half, except for the later trades of one partition.
// It returns when done and waiting records are mixed: see HasCursors.
func (d *Driver) SendUnevenly() {
	d.t.Helper()
	parts := d.unevenParts()
	d.Produce(parts[0])
	for _, trades := range parts[1 : Partitions+1] {
		d.Produce(trades)
		last := trades[len(trades)-1]
		d.Until("the trades of a partition are committed", func() bool {
			return d.Committed()[last.Topic][last.Partition].At > last.Offset
		})
	}
	d.Until("records after the committed offsets are done", func() bool { return d.HasCursors(d.Committed()) })
}

// SendRest sends what SendUnevenly has left out.
func (d *Driver) SendRest() { d.Produce(d.unevenParts()[Partitions+1]) }

// HasCursors reports whether each partition of the repartition topic of shares has a cursor whose
// last record comes after the committed offset.
func (d *Driver) HasCursors(offsets kadm.OffsetResponses) bool {
	for p := range int32(Partitions) {
		o := offsets[d.App+"-shares-repartition"][p]
		cursor := MetaOf(o).Cursor
		if cursor == nil || cursor.Last.At <= o.At {
			return false
		}
	}
	return true
}
