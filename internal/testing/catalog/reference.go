//go:build scenarios

package catalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// A reference is what topologytest makes of the merged log with one partition, record by record.
type reference struct {
	results  map[string][]result // by topic
	excepted map[string]bool     // the output topics of the nodes that plan names, and of those downstream
	unsorted map[string]bool     // the output topics downstream of a topic that closes a cycle
	lacksEnd bool                // End has failed as ExpectsAtEnd allows, so its results are left out
	err      error               // why the driver has failed, or the models reject the results
}

// result is a record that the reference has sent.
type result struct {
	Record
	step  int // how many records of the log had been sent
	burst int // that has made it due; one past the last if only idle time has, and -1 if only End has
}

// referenceFor returns the reference of an application that has found some bursts at its start.
func (c *Case) referenceFor(backlog int) *reference {
	if c.references[backlog] == nil {
		one := c.asOneLog(backlog)
		c.references[backlog] = one.runReference()
		c.exceptBeyondHistory(one, c.references[backlog])
		c.exceptLastReleases(len(one.log), c.references[backlog])
	}
	return c.references[backlog]
}

// exceptLastReleases leaves to the end of the input what only the wall clock has made due at an
// InOrder, after the last of so many records, if an operator before or behind it holds results. The
// records of all keys move the watermarks between them in the reference, and those of one task in
// an application.
func (c *Case) exceptLastReleases(records int, ref *reference) {
	isInOrder := func(m *node) bool { return m.name == "Stream.InOrder" }
	waitsForHolder := func(m *node) bool {
		isBehindInOrder := slices.ContainsFunc(m.parents, func(p *node) bool { return p.follows(isInOrder) })
		return isInOrder(m) && m.isBehind || m.has(holds) && isBehindInOrder
	}
	for _, n := range c.nodes {
		if c.partitions == 1 || c.CloseIdle > 0 || !n.follows(waitsForHolder) {
			continue
		}
		for _, results := range [][]result{ref.results[n.output()], ref.results[n.via()]} {
			for i := range results {
				if results[i].step > records {
					results[i].burst = -1
				}
			}
		}
	}
}

// referenceWithoutEnd returns the reference of an application whose input does not end.
func (c *Case) referenceWithoutEnd(backlog int) (*reference, error) {
	whole := c.referenceFor(backlog)
	if whole.err != nil {
		return nil, fmt.Errorf("%v (in the reference)", whole.err) // waiting does not mend it, so it is no ErrMissing
	}
	top, err := c.Build(Hooks{})
	if err != nil {
		return nil, err
	}
	ref := c.harmfulExceptionsOf(top)
	ref.results = map[string][]result{}
	for _, n := range c.nodes {
		mayBeEarly := c.earlyResultsOf(n)
		for _, topic := range []string{n.output(), n.via()} {
			ref.results[topic] = slices.DeleteFunc(slices.Clone(whole.results[topic]),
				func(r result) bool { return r.burst < 0 && !mayBeEarly(n.decoded(r.Record)) })
		}
	}
	return ref, nil
}

// earlyResultsOf returns a test for results that the input has made due, but that the reference
// sends only at its end. There, a record that an operator holds keeps back the clocks of all keys
// downstream. In a task that has no such record they go on, so it may send these results.
func (c *Case) earlyResultsOf(n *node) func(rec) bool {
	isHeldBack := func(m *node) bool { return m.has(holds) && m.isBehind }
	if c.partitions == 1 || !n.follows(isHeldBack) {
		return func(rec) bool { return false }
	}
	newest := slices.Max(c.newestByBurst(n))
	return func(r rec) bool {
		if n.has(closes) {
			return r.end+n.windows.grace <= newest
		}
		return r.time <= newest
	}
}

// dueAndEarly divides the results of a topic into those that must come and those that may.
func (ref *reference) dueAndEarly(topic string) (due, early []Record) {
	for _, r := range ref.results[topic] {
		if r.burst >= 0 {
			due = append(due, r.Record)
		} else {
			early = append(early, r.Record)
		}
	}
	return due, early
}

// exceptions returns a reference without results, which is enough for likeness. It runs nothing.
func (c *Case) exceptions(backlog int) (*reference, error) {
	top, err := c.Build(Hooks{})
	if err != nil {
		return nil, err
	}
	ref := c.exceptionsOf(top)
	c.exceptBeyondHistory(c.asOneLog(backlog), ref)
	return ref, nil
}

// firstFailure is a topologytest.TB. After a failure, the driver does nothing.
type firstFailure struct {
	err      error
	cleanups []func()
}

func (f *firstFailure) Helper()           {}
func (f *firstFailure) Cleanup(do func()) { f.cleanups = append(f.cleanups, do) }

func (f *firstFailure) Fatalf(format string, args ...any) {
	if f.err == nil {
		f.err = fmt.Errorf(format, args...)
	}
}

func (f *firstFailure) close() {
	for _, do := range f.cleanups {
		do()
	}
}

func rawTopic(name string) topology.Topic[string, []byte] {
	return topology.NewTopic(name, str, serde.Bytes())
}

// newDriver returns a driver that reads all inputs of the case.
func (c *Case) newDriver(t topologytest.TB, top *topology.Topology, opts ...topologytest.Option) *topologytest.Driver {
	opts = slices.Insert(opts, 0, topologytest.Partitions(c.partitions), topologytest.MaxAhead(c.MaxAhead))
	if c.CloseIdle > 0 {
		opts = append(opts, topologytest.CloseIdle(c.CloseIdle))
	}
	for _, x := range c.Topics {
		opts = append(opts, topologytest.Topic(x.Name, int(x.Partitions)))
	}
	d := topologytest.New(t, top, opts...)
	for _, x := range c.Topics {
		if x.IsInput {
			d.Input(rawTopic(x.Name)) // a pattern takes its topic up
		}
	}
	return d
}

func sendTo(d *topologytest.Driver, r Record) {
	in := d.Input(rawTopic(r.Topic).PartitionedByKey(func(string, int) int { return int(r.Partition) }))
	if r.Value == nil {
		in.SendNullAt(time.UnixMilli(r.Time), string(r.Key))
	} else {
		in.SendRecord(processor.Record[string, []byte]{Key: string(r.Key), NullKey: r.Key == nil, Value: r.Value,
			Time: time.UnixMilli(r.Time)})
	}
}

// runReference runs a case that asOneLog has returned.
func (c *Case) runReference() *reference {
	top, err := c.Build(Hooks{})
	if err != nil {
		return &reference{err: err}
	}
	ref := c.exceptionsOf(top)
	var failure firstFailure
	defer failure.close()
	d := c.newDriver(&failure, top)
	collect, step := ref.collector(d, c.Topics), 0
	for i, b := range c.Bursts {
		for _, r := range b.Records {
			sendTo(d, r)
			step++
			collect(step, i)
		}
	}
	nudges := time.Duration(1+holders(c.nodes)) * dueWithin
	d.Advance(min(nudges, time.Minute-time.Second)) // which is shorter than CloseIdle
	collect(step+1, len(c.Bursts)-1)
	if c.CloseIdle > 0 {
		d.Advance(2 * c.Patience)
	} else {
		d.Advance(nudges)
	}
	collect(step+1, len(c.Bursts))
	ref.err = c.judgeReference(ref, d.Drops())
	d.End()
	if c.ExpectsAtEnd(top, failure.err) {
		ref.lacksEnd = true
		return ref
	}
	collect(step+1, -1)
	if failure.err != nil {
		ref.err = failure.err
	}
	return ref
}

// collector returns a function that adds the driver's new results to the reference.
func (ref *reference) collector(d *topologytest.Driver, topics []Topic) func(step, burst int) {
	outputs := map[string]*topologytest.Output[string, []byte]{}
	for _, t := range topics {
		if t.IsOutput {
			outputs[t.Name] = d.Output(rawTopic(t.Name))
		}
	}
	return func(step, burst int) {
		for topic, out := range outputs {
			for _, got := range out.Take() {
				r := Record{Topic: topic, Key: []byte(got.Key), Value: got.Value, Time: got.Time.UnixMilli()}
				ref.results[topic] = append(ref.results[topic], result{r, step, burst})
			}
		}
	}
}

// judgeReference gives the results to the models, which here know the order of all records.
func (c *Case) judgeReference(ref *reference, drops []topologytest.Dropped) error {
	var o Observed
	for _, results := range ref.results {
		for _, r := range results {
			o.Outputs = append(o.Outputs, r.Record)
		}
	}
	for _, x := range drops {
		o.Drops = append(o.Drops, Drop{x.Node, x.Reason, x.Time.UnixMilli()})
	}
	j := c.newJudge(o)
	j.reference = ref
	return j.judgeAll()
}
