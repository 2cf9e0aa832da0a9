package history

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/wait"
)

// length is the event time of a history.
const length = 2 * time.Hour

// quiet is how long to wait for further results after an application has committed its input.
const quiet = 15 * time.Second

// part is the time in which a partition has orders, counted from the start of the history.
type part struct {
	from, to time.Duration
	later    bool // written after the applications have processed all other partitions, which are idle from then on
}

var whole = part{to: length}

// Case says which orders the partitions of a history have.
type Case struct {
	Name  string
	parts []part
	kill  bool // one instance is killed and started again
}

// TwoHours is the case in which every partition has orders of two hours, and an instance is killed.
var TwoHours = Case{"two hours", []part{whole, whole, whole, whole}, true}

// Cases has histories with one special partition. In the first case no partition has to wait.
var Cases = []Case{
	{"only one partition has orders", []part{whole, {}, {}, {}}, false},
	{"one partition is empty", []part{whole, whole, whole, {}}, false},
	{"one ends early", []part{whole, whole, whole, {to: length / 4}}, false},
	{"one begins an hour later", []part{whole, whole, whole, {from: length / 2, to: length}}, false},
	{"one goes on while others are idle", []part{{to: length / 2}, {to: length / 2}, {to: length / 2},
		{from: length / 2, to: length, later: true}}, false},
}

// history has the orders of a case in a topic.
type history struct {
	Case
	topic string
	start time.Time
	step  time.Duration // of event time from one order of a partition to the next
}

// orders returns the orders of the partitions that are written later, or of all others.
func (h history) orders(later bool) iter.Seq[*kgo.Record] {
	return func(yield func(*kgo.Record) bool) {
		for n, p := range h.parts {
			if p.later != later {
				continue
			}
			for o := range orders(h.topic, int32(n), h.start.Add(p.from), h.start.Add(p.to), h.step) {
				if !yield(o) {
					return
				}
			}
		}
	}
}

// closing returns one order of each region, an hour after the history. They close all windows
// except their own, which have no result. Partitions that end before the others get no such order.
func (h history) closing(yield func(*kgo.Record) bool) {
	for n, p := range h.parts {
		for _, region := range regions {
			if p.to == length && !yield(order(h.topic, int32(n), region, 0, h.start.Add(length+time.Hour))) {
				return
			}
		}
	}
}

// Run lets all contenders process the orders of a case side by side. It compares their final
// results with a batch.
func (b *Bed) Run(ctx context.Context, c Case, number int) (results []Result, err error) {
	client, err := b.client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	h := history{
		Case: c, topic: b.name(b.Name),
		start: time.Now().Truncate(time.Hour).Add(-length - time.Hour),
		step:  length * time.Duration(len(c.parts)) / time.Duration(number),
	}
	if err := b.Cluster.CreateTopics(ctx, int32(len(c.parts)), h.topic); err != nil {
		return nil, err
	}
	if err := write(ctx, client, h.orders(false)); err != nil {
		return nil, err
	}
	b.Progress("%s: the orders are written", c.Name)
	batch := revenue{}
	batch.add(h.orders(false))

	var apps []*app
	for _, contender := range b.Contenders {
		a, err := b.newApp(ctx, client, contender, "revenue", h.topic, len(c.parts))
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, a.kill()) }()
		apps = append(apps, a)
	}
	if err := sideBySide(apps, func(_ int, a *app) error {
		err := a.launch(ctx, batch.orders(), c.kill)
		if err == nil {
			err = a.drained(ctx)
		}
		b.Progress("%s has processed the orders", a.contender.Name)
		return err
	}); err != nil {
		return nil, err
	}

	if err := errors.Join(write(ctx, client, h.orders(true)), write(ctx, client, h.closing)); err != nil {
		return nil, err
	}
	batch.add(h.orders(true))
	results = make([]Result, len(apps))
	return results, sideBySide(apps, func(i int, a *app) error {
		final, err := a.results(ctx, batch)
		results[i] = Result{Case: c.Name, Contender: a.contender.Name}
		results[i].compare(batch, final)
		return err
	})
}

// results returns the final results. It waits until they equal the batch, or until no result has
// come for a while. It stops the application.
func (a *app) results(ctx context.Context, batch revenue) (revenue, error) {
	if err := a.drained(ctx); err != nil {
		return nil, err
	}
	var last revenue
	since := time.Now()
	const pause = time.Second
	err := wait.For{What: "the final results", Every: pause}.Until(ctx, func() error {
		// This judges the read before the pause, so that a surplus result has time to appear.
		if maps.Equal(last, batch) || time.Since(since) >= quiet+pause {
			return nil
		}
		final, err := read(ctx, a.flags.Brokers, a.flags.Out)
		if err := errors.Join(err, a.ended()); err != nil {
			return wait.Abort(err)
		}
		if !maps.Equal(final, last) {
			last, since = final, time.Now()
		}
		return fmt.Errorf("%d of %d windows have a result", len(last), len(batch))
	})
	if err != nil {
		return nil, err
	}
	if err := a.stop(); err != nil {
		return nil, err
	}
	return read(ctx, a.flags.Brokers, a.flags.Out)
}
