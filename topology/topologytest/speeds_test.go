package topologytest_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var (
	histories = flag.Int("histories", 4, "how many histories the tests of reading at random speeds try")
	firstSeed = flag.Int("history", 30, "the first of them; 0 has the shortest")
)

var (
	sales   = topology.NewTopic("sales", serde.String(), serde.String())
	visits  = topology.NewTopic("visits", serde.String(), serde.String())
	results = topology.NewTopic("results", serde.String(), serde.String())
)

// event is a record of the topic sales or visits. Its key is a customer, and its value is "region
// id".
type event struct {
	topic            string
	partition        int
	customer, region string
	id               int
	at               time.Duration
	// newest is the largest time that was read before the record, in its partition or in an earlier
	// CatchUp.
	newest time.Duration
}

func (e event) text() string { return fmt.Sprintf("%03d", e.id) }

func region(_, v string) string { return v[:strings.IndexByte(v, ' ')] }
func id(v string) string        { return v[strings.IndexByte(v, ' ')+1:] }

// past describes the history that a test reads.
type past struct {
	topics   []string
	length   time.Duration // length of the history in event time
	disorder time.Duration // how much earlier a record may be than one before it in its partition
	late     time.Duration // how much earlier one in ten records is; 0 for none
	regions  int
	atLeast  int // smallest number of partitions of each topic
	// closings is how often later records are sent to close all windows. It is the number of topics
	// in a row.
	closings int
	phases   bool // some records are written after the others were read
	// circle means that the topics form a circle. Then records may be late, and late records count
	// as results.
	circle bool
	keyed  string // a topic whose keys are regions, not customers
	// bursts is how long each region has records, before it ends for good. 0 means that it always
	// has records.
	bursts time.Duration
}

// customer returns a name whose partition is the given one.
func customer(r *rand.Rand, partition, of int) string {
	for {
		if c := fmt.Sprint("c", r.IntN(10_000)); graph.Partition([]byte(c), int32(of)) == int32(partition) {
			return c
		}
	}
}

// newCustomer returns a customer that has no records in h.
func newCustomer(r *rand.Rand, h []event, partition, of int) string {
	for {
		c := customer(r, partition, of)
		if !slices.ContainsFunc(h, func(e event) bool { return e.customer == c }) {
			return c
		}
	}
}

// events draws the records of all partitions, in the order in which they are written.
func (p past) events(r *rand.Rand, n int, partitions map[string]int) (phases [][]event) {
	count := 1
	if p.phases {
		count += r.IntN(3)
	}
	phases = make([][]event, count)
	id, newest := 0, time.Duration(-1)
	for i := range phases {
		first := p.length / time.Duration(count) * time.Duration(i)
		last := p.length / time.Duration(count) * time.Duration(i+1)
		latest := newest
		busy := -1
		if i > 0 && r.IntN(2) == 0 {
			busy = r.IntN(100) // all other partitions are idle
		}
		for t, topic := range p.topics {
			for part := range partitions[topic] {
				if topic == p.keyed && part > 0 {
					break // the records go to the partitions of their regions
				}
				if busy >= 0 && (busy%partitions[topic] != part || busy%len(p.topics) != t) {
					continue
				}
				from, to := first, last
				switch r.IntN(6) {
				case 0:
					continue // an empty partition
				case 1:
					to = first + (last-first)/4
				case 2:
					from = first + (last-first)/2
				}
				var times []time.Duration
				for range 1 + r.IntN(n) {
					times = append(times, from+time.Duration(r.Int64N(int64(to-from))))
				}
				slices.Sort(times)
				own := newest
				for _, at := range times {
					at -= time.Duration(r.Int64N(int64(p.disorder)))
					if p.late > 0 && r.IntN(10) == 0 {
						at -= time.Duration(r.Int64N(int64(p.late)))
					}
					at = max(at, 0).Truncate(time.Millisecond)
					e := event{topic, part, customer(r, part, partitions[topic]), fmt.Sprint("r", r.IntN(p.regions)), id, at, own}
					if p.bursts > 0 {
						e.region = fmt.Sprint("r", int(at/p.bursts))
					}
					if topic == p.keyed {
						e.customer = e.region
					}
					phases[i] = append(phases[i], e)
					own, latest, id = max(own, at), max(latest, at), id+1
				}
			}
		}
		newest = latest
	}
	return phases
}

// closing has the regions of the records that close all windows. Together they reach every
// partition of a topic with up to eight partitions.
var closing = func() (out []string) {
	for i := range 60 {
		out = append(out, fmt.Sprint("end", i))
	}
	return out
}()

// sameAsBatch reads histories at random speeds. It compares all results with those of a loop over
// the records. Results are "key=value".
func (p past) sameAsBatch(t *testing.T, declare func(*topology.Builder), want func([]event) []string) {
	t.Helper()
	p.check(t, declare, func(h []event, got []string) string {
		return gocmp.Diff(strings.Join(sorted(want(h)), "\n"), strings.Join(sorted(got), "\n"))
	})
}

func sorted(s []string) []string { s = slices.Clone(s); slices.Sort(s); return s }

// check reads histories at random speeds. verify returns what is wrong with the results.
func (p past) check(t *testing.T, declare func(*topology.Builder), verify func(h []event, got []string) string) {
	t.Helper()
	b := topology.NewUnordered()
	declare(b)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	if p.topics == nil {
		p.topics = []string{"sales"}
	}
	p.regions, p.closings = cmp.Or(p.regions, 3), cmp.Or(p.closings, 1)
	for seed := *firstSeed; seed < *firstSeed+*histories; seed++ {
		p.run(t, top, seed, verify)
		if t.Failed() {
			return
		}
	}
}

func (p past) run(t *testing.T, top *topology.Topology, seed int, verify func(h []event, got []string) string) {
	t.Helper()
	r := rand.New(rand.NewPCG(uint64(seed), 1))
	partitions, opts := make(map[string]int), []topologytest.Option{topologytest.RandomSpeeds(uint64(seed))}
	if seed%2 == 1 {
		opts = append(opts, topologytest.InSteps(func(items int, _ bool) bool { return items > seed%3 }))
	}
	for _, topic := range p.topics {
		partitions[topic] = max(p.atLeast, 1+r.IntN(8))
		opts = append(opts, topologytest.Topic(topic, partitions[topic]))
	}
	d := topologytest.New(t, top, opts...)
	send := func(e event) {
		in := d.Input(sales)
		if e.topic == "visits" {
			in = d.Input(visits)
		}
		in.SendAt(d.At(e.at), e.customer, e.region+" "+e.text())
	}
	var all []event
	phases := p.events(r, 1+min(seed, 40), partitions)
	for i, events := range phases {
		for _, e := range events {
			send(e)
		}
		if all = append(all, events...); i < len(phases)-1 {
			d.CatchUp()
		}
	}
	// All later records come from one partition. The others have ended. A new customer sends them:
	// otherwise they would replace a row of a table.
	for i := range p.closings {
		for _, topic := range p.topics {
			c := newCustomer(r, all, r.IntN(partitions[topic]), partitions[topic])
			for n, region := range closing {
				if topic == p.keyed {
					c = region
				}
				send(event{topic: topic, customer: c, region: region, id: 1000 + n, at: p.length * time.Duration(10*(i+1))})
			}
		}
	}
	out := d.Output(results)
	d.CatchUp()
	got := []string{}
	for _, x := range out.Take() {
		if !strings.Contains(x.Key, "end") {
			got = append(got, x.Key+"="+x.Value)
		}
	}
	diff := ""
	var drops []string
	for _, x := range d.Drops() {
		switch late := x.Reason == processor.Late || x.Reason == processor.Expired; {
		case late && p.circle:
			got = append(got, fmt.Sprintf("%s late=%s", x.Key, x.Value))
		case late && p.late == 0:
			diff += fmt.Sprintf("%s is %s\n", x.Value, x.Reason)
		}
		drops = append(drops, fmt.Sprintf("%s %s %s %s@%v %s", x.Task, x.Node, x.Key, x.Value, x.Time.Sub(d.At(0)), x.Reason))
	}
	if diff += verify(all, got); diff != "" {
		if len(drops) > 10 {
			drops = append(drops[:10], "...")
		}
		t.Errorf("history %d, partitions %v: want (-), got (+):\n%s\ndropped:\n%s", seed, partitions, diff, strings.Join(drops, "\n"))
		if len(all) < 40 {
			for _, e := range all {
				t.Logf("%s/%d %s %s %s at %v", e.topic, e.partition, e.customer, e.region, e.text(), e.at)
			}
		}
	}
}

// A task is idle only when it has read what the tasks before it have sent.
func TestTaskWithRecordsToReadIsNotIdle(t *testing.T) {
	perMinute := window.Tumbling(time.Minute).Grace(time.Minute)
	counts := topology.NewTopic("counts", window.KeySerde(serde.String(), perMinute), serde.Int64())
	b := topology.NewUnordered()
	b.Stream(sales).InOrder("waiting", 20*time.Second).GroupBy(region).Windowed(perMinute).Count("counts").Final().To(counts)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(5) {
		d := topologytest.New(t, top, topologytest.Partitions(4), topologytest.RandomSpeeds(seed), topologytest.CloseIdle(10*time.Second))
		in, out := d.Input(sales), d.Output(counts)
		for i := range 120 {
			in.SendAt(d.At(time.Duration(i)*time.Second), fmt.Sprint(i), "north x")
		}
		d.Advance(time.Hour)
		out.Next(window.Of("north", d.At(0), d.At(time.Minute)), 60)
		out.Next(window.Of("north", d.At(time.Minute), d.At(2*time.Minute)), 60)
		out.None()
	}
}
