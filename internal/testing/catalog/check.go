//go:build scenarios

package catalog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/processor"
)

// Check returns nil if the results keep the guarantee of event time, and that of NewStrict. If some
// are only missing, the error is ErrMissing. The outputs of a running application may show a result
// without its cause, so only an error that stays is a fault.
func (c *Case) Check(o Observed) error {
	j := c.newJudge(o)
	if !j.promisesOneLog() {
		return j.judgeAll()
	}
	return gravest(j.judgeAll(), j.judgeOrder(), j.judgeAlerts())
}

// gravest returns the first error that is not ErrMissing, or else the first one.
func gravest(errs ...error) error {
	for _, err := range errs {
		if err != nil && !errors.Is(err, ErrMissing) {
			return err
		}
	}
	return cmp.Or(errs...)
}

// judgeAll returns the verdict of the models.
func (j *judge) judgeAll() error {
	var missing error
	for _, n := range j.nodes {
		switch err := j.judgeNode(n); {
		case err == nil:
		case !errors.Is(err, ErrMissing):
			return fmt.Errorf("%v: %w", n, err)
		case missing == nil:
			missing = fmt.Errorf("%v: %w", n, err)
		}
	}
	if err := j.judgeLosses(); err != nil {
		return err
	}
	return missing
}

// judge is one call of Check.
type judge struct {
	*Case
	Observed
	newest int64 // that of the case, or EndedAt
	topics map[string][]Record
	losses []Drop // that may explain a missing result
	// mayHaveClosed is set if CloseIdle may have been over before the last burst, or if nothing has
	// waited for a slow producer.
	mayHaveClosed bool
	overtaken     overtaken
	facts         []facts    // by node
	reference     *reference // nil unless it is what is judged
}

func (c *Case) newJudge(o Observed) *judge {
	j := &judge{Case: c, Observed: o, facts: make([]facts, len(c.nodes)), topics: map[string][]Record{}}
	j.newest = max(c.newest, o.EndedAt)
	j.mayHaveClosed = c.CloseIdle > 0 && (!c.closesAll || o.Took >= c.CloseIdle)
	j.mayHaveClosed = j.mayHaveClosed || o.WasUnsteady || c.isUnawaited(o)
	j.overtaken = c.findOvertaken(o)
	for _, r := range o.Outputs {
		j.topics[r.Topic] = append(j.topics[r.Topic], r)
	}
	for _, d := range o.Drops {
		if d.Reason == processor.Late || d.Reason == processor.Expired {
			j.losses = append(j.losses, d)
		}
	}
	return j
}

// excepts reports whether an exception of the guarantee applies to a node.
func (j *judge) excepts(n *node) bool {
	return n.isExposed || n.getsOld || j.mayHaveClosed || j.overtaken.reaches[n]
}

// facts are the results of a node, for the models behind it.
type facts struct {
	seen         []rec // its topic
	expected     [2]expected
	events, rows [2][]rec // by pass
}

// judgeLosses finds drops that no exception explains.
func (j *judge) judgeLosses() error {
	for _, d := range j.Drops {
		id, why := idIn(d.Node), ""
		mayDrop := func(n *node) bool { return (id == "" || id == n.id) && (&batch{node: n, judge: j}).mayDrop(d) }
		switch d.Reason {
		case processor.Late, processor.Expired, processor.Closed:
			extraMayDrop := func(x Extra) bool { return j.dropsOld(x, d) || j.dropsOvertaken(x, d) }
			if !slices.ContainsFunc(j.Extras, extraMayDrop) && !slices.ContainsFunc(j.nodes, mayDrop) {
				why = "it was within the grace"
			}
		case processor.Ahead:
			if d.Time != importedAt && !j.hasFutureAt(d.Time) { // the drop has its timestamp
				why = "it is not of the future"
			}
		case processor.NoTime, processor.Overflow, processor.Skipped:
			why = "the input has no such record"
		}
		if why != "" {
			return fmt.Errorf("%s has dropped a record of %s as %s, although %s", d.Node, clockText(d.Time), d.Reason, why)
		}
	}
	return nil
}

func (j *judge) judgeNode(n *node) error {
	f := &j.facts[n.index]
	for p := range f.expected {
		b := &batch{node: n, judge: j, pass: pass(p)}
		if b.isExcepted() {
			b.pass = sent // the node need not wait for the rest
		}
		n.model(b)
		f.expected[p] = b.expected
		if b.isBlind {
			f.expected[p] = expected{anyEvents: true, anyRows: true, isBlind: true}
		}
	}
	if !n.isTapped {
		j.passOn(n, f)
		return nil
	}
	for _, r := range j.topics[n.output()] {
		x, err := n.decode(r)
		if err != nil {
			return err
		}
		f.seen = append(f.seen, x)
	}
	isDue := j.orAtEnd(n, j.dueTest(n))
	errs := []error{j.judgeEvents(n, f, isDue), j.judgeRows(n, f, isDue)}
	if j.reference != nil {
		f.events[sent] = where(j.withSteps(n), isUpdate)
	}
	if check := f.expected[sent].check; check != nil {
		errs = append(errs, check(f.seen))
	}
	var missing error
	for _, err := range slices.Backward(errs) {
		if err != nil && !errors.Is(err, ErrMissing) {
			return err
		} else if err != nil {
			missing = err
		}
	}
	return missing
}

func (n *node) decode(r Record) (rec, error) {
	x, tail := decode(r), 0
	if n.out == aWindowStream || n.out == aWindowTable {
		if tail = 8; n.windows.shape == session {
			tail = 16
		}
	}
	if len(r.Key) <= tail || len(r.Value) != 8 && (r.Value != nil || !n.out.isTable()) {
		return x, fmt.Errorf("it has sent the key %x with the value %x", r.Key, r.Value)
	}
	if x.key = x.key[:len(x.key)-tail]; tail > 0 {
		x.start = int64(binary.BigEndian.Uint64(r.Key[len(r.Key)-8:]))
		if x.end = n.windows.end(x.start); tail == 16 {
			x.end = int64(binary.BigEndian.Uint64(r.Key[len(x.key):]))
		}
	}
	return x, nil
}

// passOn takes the model's word for a node without a topic.
func (j *judge) passOn(n *node, f *facts) {
	for p, e := range f.expected {
		f.events[p], f.rows[p] = firstOptions(e.events), firstOptions(e.rows)
		if e.anyEvents && len(n.parents) > 0 { // they still tell how far its clock has come
			f.events[p] = j.facts[n.parents[0].index].events[p]
		}
	}
}

func firstOptions(wants []want) (records []rec) {
	for _, w := range wants {
		records = append(records, w.options[0])
	}
	return records
}

// mayFlush reports whether a cut-over may have made a node send its rows early.
func (j *judge) mayFlush(n *node) bool { return j.WasCutOver && n.out.isTable() && n.has(holds) }

func isTimeless(w want) bool { return w.isTimeless }

func areCertain(wants []want) bool {
	return !slices.ContainsFunc(wants, func(w want) bool { return !w.isCertain() })
}

// dueTest returns a function that reports whether the node's clock for a key must reach a time.
func (j *judge) dueTest(n *node) func(key string, t int64) bool {
	observed := slices.Repeat([]int64{always}, mostPartitions)
	partition := map[string]int{}
	for _, key := range keys {
		partition[key] = place(key, j.finestCount(), n.isForeign)
	}
	holder, isKeyed := n.holder(), true
	for i, p := range holder.leaders() {
		isKeyed = isKeyed && (!p.isRekeyed || holder.crosses(i))
		for _, r := range j.facts[p.index].events[sent] {
			observed[partition[r.key]] = max(observed[partition[r.key]], r.time)
		}
	}
	inAll := j.orderedClock(holder)
	return func(key string, t int64) bool {
		if t <= inAll {
			return true
		}
		if isKeyed {
			return t <= j.clock(holder, partition[key]%j.partitions, observed[partition[key]])
		}
		for p := range j.partitions {
			if t > j.clock(holder, p, always) {
				return false
			}
		}
		return true
	}
}

func (j *judge) judgeEvents(n *node, f *facts, isDue func(string, int64) bool) error {
	results := where(f.seen, isUpdate)
	f.events = [2][]rec{results, results}
	all, due := f.expected[whole], f.expected[sent]
	if all.anyEvents {
		return nil
	}
	m, extra := match(all.events, results, func(want) bool { return true })
	if extra >= 0 {
		return wrongResult(results[extra], all.events)
	}
	for i, w := range all.events {
		if at := m.resultOf[i]; at >= 0 {
			results[at].origin = w.origin()
			if w.due > j.newest && j.CloseIdle == 0 && !w.isEarlyToo && !j.mayFlush(n) {
				return fmt.Errorf("it has sent %v before any source has reached %s", results[at], clockText(w.due))
			}
		}
	}
	if areCertain(all.events) && !slices.ContainsFunc(all.events, isTimeless) {
		f.events[whole] = firstOptions(all.events)
	}
	mustCome := func(w want) bool { return !w.isOptional && isDue(w.options[0].key, w.due) }
	m, _ = match(due.events, results, mustCome)
	hasOrder := n.has(keepsOrder) && !n.parents[0].isRekeyed && !n.mayBeReordered() &&
		(j.log != nil || !n.follows((*node).hasDisorder))
	resultOf, last := m.resultOf, map[name]int{}
	for i, w := range due.events {
		name := w.options[0].name
		switch {
		case !mustCome(w):
		case resultOf[i] < 0:
			return fmt.Errorf("%w: %v", ErrMissing, w)
		case hasOrder && resultOf[i] < last[name]:
			return fmt.Errorf("%v has overtaken %v", results[resultOf[i]], results[last[name]])
		default:
			last[name] = resultOf[i]
		}
	}
	return nil
}

func wrongResult(r rec, wants []want) error {
	var near []want
	for _, w := range wants {
		if w.fits(r) {
			return fmt.Errorf("it has sent %v too often", r)
		}
		if o := w.options[0]; o.name == r.name && (o.time == r.time || o.end != 0) && len(near) < 3 {
			near = append(near, w)
		}
	}
	return fmt.Errorf("it has sent %v; for that key and time the model has %v", r, near)
}

// judgeRows compares the last update of each row with the model. A later one may still come.
func (j *judge) judgeRows(n *node, f *facts, isDue func(string, int64) bool) error {
	if !n.out.isTable() {
		return nil
	}
	rows := lastRows(f.seen)
	j.noteRows(n, f, rows)
	e, index := f.expected[sent], indexByName(rows)
	if e.anyRows {
		return nil
	}
	for _, w := range e.rows {
		name := w.options[0].name
		got, isGone := index[name], w.gone != 0 && isDue(name.key, w.gone)
		delete(index, name)
		switch {
		case !isDue(name.key, w.due):
		case len(got) == 0 && !w.isOptional && !isGone:
			return fmt.Errorf("%w: there is no row, want %v", ErrMissing, w)
		case len(got) > 0 && isGone:
			return fmt.Errorf("%w: the row %v has expired, but was not deleted", ErrMissing, got[0])
		case len(got) > 0 && !w.fits(got[0]):
			return fmt.Errorf("%w: the row is %v, want %v", ErrMissing, got[0], w)
		}
	}
	for _, r := range rows {
		if index[r.name] != nil {
			return fmt.Errorf("%w: the row is %v, want none", ErrMissing, r)
		}
	}
	return nil
}

// noteRows keeps the rows of a table for the models behind it.
func (j *judge) noteRows(n *node, f *facts, seen []rec) {
	f.rows = [2][]rec{seen, seen}
	all := f.expected[whole]
	if n.out != aWindowTable || all.anyRows || !areCertain(all.rows) {
		return
	}
	f.rows[whole] = firstOptions(all.rows)
	index := indexByName(seen)
	for i, w := range all.rows {
		if got := index[w.options[0].name]; w.isTimeless && got != nil {
			f.rows[whole][i].time = got[0].time
		}
	}
}
