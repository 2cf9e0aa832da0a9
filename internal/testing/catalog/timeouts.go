//go:build scenarios

package catalog

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
)

// timeOuts sends the last record of a key that opens, if none answers it within a span. So records
// set, move and cancel its timers.
type timeOuts struct {
	span   time.Duration
	due    store.TimersHandle[string]
	open   store.KeyValueHandle[string, int64]
	timers *store.Timers[string]
}

func (s site) timeOuts() stream {
	p := timeOuts{span: ms(s.span), due: store.NewTimers(s.id, str, store.InMemory()),
		open: store.NewKeyValue(s.id+"-open", str, number, few, store.InMemory())}
	return s.stream().ProcessValues(s.id, func() *timeOuts { return new(p) }, p.due, p.open).Stream
}

func (p *timeOuts) Init(ctx *processor.FixedKeyContext[string, int64]) error {
	p.timers = ctx.Timers(p.due, processor.StreamTime, func(key, _ string, at time.Time) error {
		value, _ := ctx.Store(p.open).Get(key)
		ctx.Forward(ctx.Record(key, value, at))
		return nil
	})
	return nil
}

func (p *timeOuts) Process(ctx *processor.FixedKeyContext[string, int64], r keyed) error {
	if answers(r.Value) {
		p.timers.Cancel(r.Key(), "")
		return nil
	}
	ctx.Store(p.open).Put(r.Key(), r.Value)
	p.timers.Set(r.Key(), "", r.Time.Add(p.span))
	return nil
}

// expectTimeOuts is the model of timeOuts. In any order, nothing ends the timer of the last record.
func (b *batch) expectTimeOuts() {
	records, isOrdered := b.arrived()
	knowsOrder := b.knowsOrder()
	for _, group := range byName(records) {
		for i, r := range group {
			deadline := r.time + b.span
			w := exactly(rec{name: r.name, value: r.value, time: deadline}).at(deadline)
			switch {
			case answers(r.value):
			case isOrdered && i == len(group)-1:
				b.expect(w)
			case !knowsOrder:
				b.expect(w.optionalIf(true))
			case deadline <= b.placeOf(group[i+1]):
				// The results of one input record come before the timers that they make due.
				b.expect(w.optionalIf(group[i+1].origin == r.origin))
			}
		}
	}
}

// recaller enriches each record with the one before it, which it keeps in a store with a TTL.
type recaller struct {
	last store.KeyValueHandle[string, int64]
}

func (n *node) recallsFor() int64 { return n.lagIn + n.span }

func (s site) recaller() stream {
	p := recaller{store.NewKeyValue(s.id, str, number, store.TTL(ms(s.recallsFor())), store.InMemory())}
	return s.stream().ProcessValues(s.id, func() recaller { return p }, p.last).Stream
}

func (p recaller) Process(ctx *processor.FixedKeyContext[string, int64], r keyed) error {
	last, isKnown := ctx.Store(p.last).Get(r.Key())
	ctx.Store(p.last).Put(r.Key(), r.Value)
	if isKnown {
		r.Value = innerEnrich(r.Value, last)
	}
	ctx.Forward(r)
	return nil
}

// expectRecalls is the model of recaller.
func (b *batch) expectRecalls() {
	records, _ := b.arrived()
	knowsOrder := b.knowsOrder()
	for _, group := range byName(records) {
		for i, r := range group {
			w := exactly(r)
			switch {
			case !knowsOrder:
				w.most = new(r.with(combine(r.value, mostWeight)))
			case i > 0 && group[i-1].time+b.recallsFor() > b.placeOf(r):
				w = exactly(r.with(innerEnrich(r.value, group[i-1].value)))
			}
			b.expect(w)
		}
	}
}

// wallDelayer sends each record a span of the wall clock after it came, with its own time.
type wallDelayer struct{ alarms }

func (d *wallDelayer) Init(ctx *processor.FixedKeyContext[string, int64]) error {
	d.counts = ctx.Store(d.copies)
	send := d.ring(func(key string, value int64, at time.Time) { ctx.Forward(ctx.Record(key, value, at)) })
	d.timers = ctx.Timers(d.due, processor.WallTime, func(key, name string, _ time.Time) error {
		var value, at int64
		if _, err := fmt.Sscan(name, &value, &at); err != nil {
			return err
		}
		return send(key, name, time.UnixMilli(at))
	})
	return nil
}

func (d *wallDelayer) Process(ctx *processor.FixedKeyContext[string, int64], r keyed) error {
	d.timers.Set(r.Key(), d.keep(r.Key(), r.Value, r.Time), ctx.WallTime().Add(d.span))
	return nil
}
