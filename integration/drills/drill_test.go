//go:build drills

package drills

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/shoptest"
)

const (
	patience = 90 * time.Second
	perHour  = 120 // events
	grace    = 5 * time.Minute
)

// drill is one run of a task, with its own application and topics.
type drill struct {
	*testing.T
	*site
	task
	killer   *killer
	random   *rand.Rand
	app, dir string
	client   *kgo.Client // may do everything; stands for the producers and consumers around the application
	adm      *kadm.Client

	// For the next process:
	build       shoptest.Shop
	hasAccounts bool
	settings    []string

	instances []*process
	section   string
	lines     []string // of the section
	taken     int      // commands

	next      int // the number of the next event
	input     []*kgo.Record
	output    map[string][]*kgo.Record
	positions map[string]int64       // of the reader, by topic and partition
	announced func(shoptest.Results) // applies what a verb has said would differ from the batch
}

func (s *site) newDrill(t *testing.T, task task, prefix, app string) *drill {
	d := &drill{T: t, site: s, task: task, app: app, dir: t.TempDir(), build: shoptest.Shop{Prefix: prefix},
		output: make(map[string][]*kgo.Record), positions: make(map[string]int64)}
	d.ok(s.cluster.CreateTopics(t.Context(), 4, slices.Collect(maps.Keys(d.build.Topics(4)))...))
	d.client = s.cluster.Client(t, kgo.ConsumeTopics(d.topic("totals"), d.topic("hourly")), kgo.ProducerLinger(0),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.DisableIdempotentWrite(),
		kgo.MetadataMinAge(100*time.Millisecond))
	d.adm = kadm.NewClient(d.client)
	t.Cleanup(func() { // many rounds would use up the broker's files
		_, err := d.adm.DeleteTopics(context.Background(), slices.Collect(maps.Keys(d.topicIDs(prefix)))...)
		d.ok(err)
	})
	d.grant(app)
	d.ok(d.produce(d.build.Plans()...))
	return d
}

func (d *drill) topic(name string) string { return d.build.Prefix + name }

func (d *drill) topicIDs(prefix string) map[string]kadm.TopicID {
	all, err := d.adm.ListTopics(context.Background())
	d.ok(err)
	ids := make(map[string]kadm.TopicID)
	for name, t := range all {
		if strings.HasPrefix(name, prefix) {
			ids[name] = t.ID
		}
	}
	return ids
}

func (d *drill) ok(err error) {
	if d.Helper(); err != nil {
		d.Fatal(err)
	}
}

func unless(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// until waits for a check to pass, while all instances run.
func (d *drill) until(check func() error) {
	d.Helper()
	tick, began := time.Tick(200*time.Millisecond), time.Now()
	for err := check(); err != nil; err = check() {
		for _, p := range d.instances {
			select {
			case <-p.Done():
				d.Fatalf("%q has ended: %v", p.line, p.State())
			default:
			}
		}
		if (<-tick).Sub(began) > patience {
			d.Fatal(err)
		}
	}
}

func (d *drill) produce(records ...*kgo.Record) error {
	d.input = append(d.input, records...)
	return d.client.ProduceSync(d.Context(), records...).FirstErr()
}

// step sends the next events. They span less than the grace, so none is late whichever arrives first.
func (d *drill) step() error {
	d.next += 5
	return d.produce(d.build.Events(d.next-5, d.next)...)
}

// hours sends events until the clock has shown half past n more times. Then all tasks agree on which
// windows are closed.
func (d *drill) hours(n int) {
	end := d.next - (d.next+perHour/2)%perHour + n*perHour
	if len(d.instances) == 0 {
		d.ok(d.produce(d.build.Events(d.next, end)...))
		d.next = end
	}
	for d.next < end {
		d.ok(d.step())
	}
}

// event sends one more event, and returns its window.
func (d *drill) event(customer string, cents int64) shoptest.Hour {
	e, at := shoptest.Event{ID: fmt.Sprint("x", len(d.input)), Customer: customer, Cents: cents}, shoptest.At(d.next)
	d.ok(d.produce(d.build.Record(e, at)))
	return shoptest.Hour{Customer: customer, Start: at.Truncate(time.Hour).UnixMilli()}
}

// underLoad calls f while events arrive, and a window closes every few seconds.
func (d *drill) underLoad(f func()) {
	ctx, cancel := context.WithCancel(d.Context())
	var producer sync.WaitGroup
	var err error
	producer.Go(func() {
		for tick := time.Tick(250 * time.Millisecond); err == nil && ctx.Err() == nil; <-tick {
			err = d.step()
		}
	})
	f()
	cancel()
	producer.Wait()
	d.ok(err)
	d.hours(1)
}

// running sets up an application that has closed two windows.
func (d *drill) running(instances int) {
	d.Helper()
	d.hours(3)
	for range instances {
		d.start("shop")
	}
	d.joined()
	d.settle()
}

// restored waits until each instance runs its tasks.
func (d *drill) restored() {
	d.Helper()
	d.until(func() error {
		for _, p := range d.instances {
			if !strings.Contains(p.output(), `"to":"running","reason"`) {
				return errors.New("an instance does not run")
			}
		}
		return nil
	})
}

// joined also waits until the group has all instances.
func (d *drill) joined() {
	d.Helper()
	d.restored()
	d.until(func() error {
		groups, err := d.adm.DescribeGroups(d.Context(), d.app)
		g := groups[d.app]
		return errors.Join(err, unless(!strings.Contains(g.State, "Rebalance") && len(g.Members) == len(d.instances),
			"the group is %s, with %d members", g.State, len(g.Members)))
	})
}

// read reads both outputs to their ends, and returns the number of their records.
func (d *drill) read() int {
	ctx, cancel := context.WithTimeout(d.Context(), patience)
	defer cancel()
	ends, err := d.adm.ListEndOffsets(ctx, d.topic("totals"), d.topic("hourly"))
	d.ok(errors.Join(err, ends.Error()))
	ends.Each(func(end kadm.ListedOffset) {
		for d.positions[fmt.Sprint(end.Topic, end.Partition)] < end.Offset {
			fetches := d.client.PollFetches(ctx)
			d.ok(fetches.Err())
			for r := range fetches.RecordsAll() {
				if d.positions[fmt.Sprint(r.Topic, r.Partition)] = r.Offset + 1; !r.Attrs.IsControl() {
					d.output[r.Topic] = append(d.output[r.Topic], r)
				}
			}
		}
	})
	return len(d.output[d.topic("totals")]) + len(d.output[d.topic("hourly")])
}

// batch returns the totals and the closed windows that the outputs must have.
func (d *drill) batch() shoptest.Results {
	want := d.build.Batch(d.input)
	if d.announced != nil {
		d.announced(want)
	}
	last := shoptest.At(d.next).Add(-time.Hour - grace).UnixMilli()
	maps.DeleteFunc(want.Hourly, func(h shoptest.Hour, _ int64) bool { return h.Start > last })
	return want
}

func (d *drill) compare() error {
	d.Helper()
	d.read()
	hourly, want := d.output[d.topic("hourly")], d.batch()
	got, err := shoptest.Decode(d.output[d.topic("totals")], hourly)
	d.ok(err)
	d.ok(unless(len(hourly) == len(got.Hourly), "%d windows have %d final results", len(got.Hourly), len(hourly)))
	return errors.Join(difference("totals", got.Totals, want.Totals), difference("hourly", got.Hourly, want.Hourly))
}

func difference[K, V comparable](name string, got, want map[K]V) error {
	var rows []string
	keys := maps.Clone(got)
	maps.Copy(keys, want)
	for k := range keys {
		if got[k] != want[k] {
			rows = append(rows, fmt.Sprintf("%v is %v, want %v", k, got[k], want[k]))
		}
	}
	slices.Sort(rows)
	return unless(maps.Equal(got, want), "%s: %d rows differ: %q", name, len(rows), rows[:min(len(rows), 5)])
}

// settle waits until the outputs equal the batch.
func (d *drill) settle() {
	d.Helper()
	d.until(d.compare)
}

// finish shows that all four stores are right: it repeats an old event, updates every total, and
// closes the open windows.
func (d *drill) finish() {
	old := d.build.Events(d.next-2*perHour-10, d.next)[0]
	old.Timestamp = shoptest.At(d.next)
	d.ok(d.produce(old))
	d.hours(1)
	d.settle()
	d.stop()
	d.ok(d.compare())
}
