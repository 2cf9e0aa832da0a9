//go:build scenarios

package catalog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// alarms sends each record again after a span, by a timer.
type alarms struct {
	span   time.Duration
	keys   []string
	due    store.TimersHandle[string]
	copies store.MapHandle[string, string, int64] // equal records share a timer
	timers *store.Timers[string]
	counts *store.Map[string, string, int64]
}

func (s site) alarms() alarms {
	return alarms{span: ms(s.span), keys: s.keys(), due: store.NewTimers(s.id, str, store.InMemory()),
		copies: store.NewMap(s.id+"-copies", str, str, number, few, store.InMemory())}
}

func (a *alarms) keep(key string, value int64, at time.Time) (name string) {
	name = fmt.Sprint(value, at.UnixMilli())
	n, _ := a.counts.Get(key, name)
	a.counts.Put(key, name, n+1)
	return name
}

func (a *alarms) set(key string, value int64, at time.Time) {
	a.timers.Set(key, a.keep(key, value, at), at.Add(a.span))
}

func (a *alarms) ring(send func(key string, value int64, at time.Time)) func(string, string, time.Time) error {
	return func(key, name string, at time.Time) error {
		var value int64
		_, err := fmt.Sscan(name, &value)
		n, _ := a.counts.Get(key, name)
		a.counts.Delete(key, name)
		for range max(n, 1) { // under at-least-once, the two stores may differ
			send(key, value, at)
		}
		return err
	}
}

type delayer struct{ alarms }

func (d *delayer) Init(ctx *processor.Context[string, int64]) error {
	d.counts = ctx.Store(d.copies)
	d.timers = ctx.Timers(d.due, processor.StreamTime, d.ring(func(key string, value int64, at time.Time) {
		ctx.Forward(record{Key: key, Value: value, Time: at})
	}))
	return nil
}

func (d *delayer) Process(_ *processor.Context[string, int64], r record) error {
	d.set(r.Key, r.Value, r.Time)
	return nil
}

type keyedDelayer struct{ alarms }

func (d *keyedDelayer) Init(ctx *processor.FixedKeyContext[string, int64]) error {
	d.counts = ctx.Store(d.copies)
	d.timers = ctx.Timers(d.due, processor.StreamTime, d.ring(func(key string, value int64, at time.Time) {
		ctx.Forward(ctx.Record(key, value, at))
	}))
	return nil
}

func (d *keyedDelayer) Process(_ *processor.FixedKeyContext[string, int64], r keyed) error {
	d.set(r.Key(), r.Value, r.Time)
	return nil
}

// sweeper keeps records until its periodic timer has passed them, and sends them with that time.
type sweeper struct{ alarms }

func (s *sweeper) Init(ctx *processor.Context[string, int64]) error {
	s.counts = ctx.Store(s.copies)
	send := s.ring(func(key string, value int64, at time.Time) { ctx.Forward(record{Key: key, Value: value, Time: at}) })
	ctx.Every(s.span, processor.StreamTime, func(now time.Time) (err error) {
		for _, key := range s.keys {
			for _, name := range slices.Sorted(maps.Keys(maps.Collect(s.counts.All(key)))) {
				var value, at int64
				if fmt.Sscan(name, &value, &at); at <= now.UnixMilli() {
					err = errors.Join(err, send(key, name, now))
				}
			}
		}
		return err
	})
	return nil
}

func (s *sweeper) Process(_ *processor.Context[string, int64], r record) error {
	s.keep(r.Key, r.Value, r.Time)
	return nil
}

// keeper passes records on, and writes them to each other kind of store that users can declare.
type keeper struct {
	table    store.KeyValueHandle[string, int64]
	windows  store.WindowHandle[string, int64]
	sessions store.SessionHandle[string, int64]
	versions store.VersionedHandle[string, int64]
	lists    store.ListHandle[string, int64]
}

func (s site) keeper() (func() *keeper, []topology.ProcessOption) {
	memory := store.InMemory()
	k := &keeper{
		store.NewKeyValue(s.id+"-table", str, number, few, memory),
		store.NewWindow(s.id+"-windows", str, number, ms(history), ms(history), memory),
		store.NewSession(s.id+"-sessions", str, number, ms(history), memory),
		store.NewVersioned(s.id+"-versions", str, number, few, ms(history), memory),
		store.NewList(s.id+"-lists", str, number, few, memory),
	}
	return func() *keeper { return k }, []topology.ProcessOption{k.table, k.windows, k.sessions, k.versions, k.lists}
}

func (k *keeper) Process(ctx *processor.Context[string, int64], r record) error {
	ctx.Store(k.table).Put(r.Key, r.Value)
	ctx.Store(k.windows).Put(r.Key, r.Time, r.Value)
	ctx.Store(k.sessions).Put(window.Of(r.Key, r.Time, r.Time.Add(time.Second)), r.Value)
	ctx.Store(k.versions).Put(r.Key, r.Value, r.Time)
	ctx.Store(k.lists).Append(r.Key, r.Value)
	ctx.Forward(r)
	return nil
}

var side = processor.NewOutput[string, int64]("side")

// relay passes records on, and some also to the side output.
type relay struct{ *node }

func (p relay) Process(ctx *processor.FixedKeyContext[string, int64], r keyed) error {
	if ctx.Forward(r); p.keeps(r.Key(), r.Value) {
		ctx.ForwardTo(side, record{Key: r.Key(), Value: r.Value, Time: r.Time})
	}
	return nil
}

func (s site) relay() relay { return relay{s.node} }

func process(b *batch) {
	switch {
	case b.uses("time-outs"):
		b.expectTimeOuts()
		return
	case b.uses("store with a TTL"):
		b.expectRecalls()
		return
	case !b.has(holds):
		b.usesOrder = b.has(rekeys) // the lists of a keeper
		same(b)
		return
	}
	for _, r := range b.records(0) {
		if r.origin = 0; b.uses("timers") {
			r.time += b.span
			b.expect(exactly(r).at(r.time))
			continue
		}
		w := exactly(r).at(b.afterArrival(r.time) + b.span)
		if w.most = &r; !b.hasOwnTime() {
			w.due = never // the timer may have fired for the last time before the record came
		}
		w.most.time, w.isEarlyToo = never, true
		b.expect(w)
	}
}
