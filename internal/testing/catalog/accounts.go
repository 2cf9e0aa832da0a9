//go:build scenarios

package catalog

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
)

// This file states the promise of docs/errors.md: each record that a node gets is in a result, is
// left out as the topology says, or is kept once with its reason. The topics of a node and of its
// parents show what it has got and sent. So what it must keep is the difference, and no run of kolk
// is needed to know that.

// Kept is a committed record of the topic in which an application keeps what it drops.
type Kept struct {
	Key, Value []byte
	Headers    map[string]string
}

func (k Kept) reason() processor.Reason { return processor.Reason(k.Headers["kolk.reason"]) }

// time returns the event time. Without its header that is 0, at which no node has got a record.
func (k Kept) time() int64 {
	at, _ := strconv.ParseInt(k.Headers["kolk.time"], 10, 64)
	return at
}

// origin returns where the record was read, unless an operator has held it.
func (k Kept) origin() (topic, partition, offset string) {
	const prefix = "__streams.errors."
	return k.Headers[prefix+"topic"], k.Headers[prefix+"partition"], k.Headers[prefix+"offset"]
}

// An item stands for the records that the accounts do not tell apart. It has what stays the same
// from the input of a node to its results.
type item struct {
	kind string // nullKeys, stragglers, WrongClock, or "" for a record of the reference
	id   int64  // the time; the period of a straggler; the value of a wrong date
}

func (j *judge) itemOf(hasKey bool, t int64) item {
	switch {
	case !hasKey:
		return item{nullKeys, t}
	case len(j.strays) > 0 && periodOf(t) > 0:
		return item{stragglers, periodOf(t)}
	}
	return item{"", t}
}

func (x item) String() string {
	switch x.kind {
	case nullKeys:
		return "without a key at " + clockText(x.id)
	case stragglers:
		return fmt.Sprint("of straggler ", x.id)
	case "":
		return "at " + clockText(x.id)
	}
	return "with the wrong date " + clockText(liveEpoch+int64(sumOf(x.id)))
}

// An account says what has become of the records of an item at a node.
type account struct {
	got, sent int
	unmatched int // of got, those that a join must send even without a match
	kept      []processor.Reason
	// hasKeptCause is set if these records may come from one that is kept with another time: see
	// mayPairAt and mayBeCopyOf.
	hasKeptCause bool
}

// judgeAccounts returns the verdict on the kept records. outputs include the strays.
func (j *judge) judgeAccounts(outputs []Record, kept []Kept) error {
	keptBy, err := j.sortKept(kept)
	if err != nil {
		return err
	}
	sent := map[*node][]rec{}
	for _, n := range j.nodes {
		for _, r := range outputs {
			if r.Topic == n.output() && r.Value != nil {
				sent[n] = append(sent[n], n.decodedOrKeyless(r))
			}
		}
	}
	var errs []error
	for _, n := range j.nodes {
		if !n.isTapped {
			continue
		}
		err := j.judgeAccountsOf(n, sent, keptBy[n])
		if err != nil {
			errs = append(errs, fmt.Errorf("%v: %w", n, err))
		}
	}
	return gravest(errs...)
}

func (n *node) decodedOrKeyless(r Record) rec {
	if r.Key == nil {
		return decode(r)
	}
	return n.decoded(r)
}

// sortKept returns the kept records by the nodes that have a topic. It finds those that are kept
// twice, and those whose bytes are not in the input that they name.
func (j *judge) sortKept(kept []Kept) (map[*node][]Kept, error) {
	top, err := j.Build(Hooks{})
	if err != nil {
		return nil, err
	}
	var input []Record
	j.eachOnWire(func(_ int, forms []Record) { input = append(input, forms...) })
	keptBy, owners, isKept := map[*node][]Kept{}, map[string][]*node{}, map[[5]string]bool{}
	for _, k := range kept {
		name := k.Headers["kolk.node"]
		if owners[name] == nil {
			owners[name] = j.firstTapped(outputsBehind(top, func(n *graph.Node) bool { return n.Name == name }))
		}
		topic, partition, offset := k.origin()
		id := [5]string{name, string(k.reason()), topic, partition, offset}
		isInput := slices.ContainsFunc(j.Topics, func(t Topic) bool { return t.IsInput && t.Name == topic })
		isOriginal := func(r Record) bool {
			return r.Topic == topic && fmt.Sprint(r.Partition) == partition && (r.Key == nil) == (k.Key == nil) &&
				bytes.Equal(r.Key, k.Key) && bytes.Equal(r.Value, k.Value)
		}
		switch {
		case owners[name] == nil:
			return nil, fmt.Errorf("a kept record names no node of the topology: %v", k.Headers)
		case isKept[id] && offset != "":
			return nil, fmt.Errorf("%v: it has kept %s/%s@%s twice", owners[name][0], topic, partition, offset)
		case isInput && !slices.ContainsFunc(input, isOriginal):
			return nil, fmt.Errorf("%v: it has kept %x=%x, which is not in %s/%s", owners[name][0], k.Key, k.Value, topic,
				partition)
		}
		isKept[id] = true
		for _, n := range owners[name] {
			keptBy[n] = append(keptBy[n], k)
		}
	}
	return keptBy, nil
}

// firstTapped returns the nodes that write some topics, and follow no other that does.
func (c *Case) firstTapped(topics map[string]bool) (first []*node) {
	writes := func(n *node) bool { return topics[n.output()] }
	for _, n := range c.nodes {
		if writes(n) && !slices.ContainsFunc(n.upstream()[1:], writes) {
			first = append(first, n)
		}
	}
	return first
}

// passedOn returns what a node has sent. For one without a topic, that is what it has got.
func (n *node) passedOn(sent map[*node][]rec) (records []rec) {
	if n.isTapped {
		return sent[n]
	}
	for _, p := range n.leaders() {
		records = append(records, p.passedOn(sent)...)
	}
	return records
}

// owedBy returns the records that a node must send or keep, for each of its inputs. The model of a
// stateless node says which it leaves out, and what it makes of the others.
func (j *judge) owedBy(n *node, sent map[*node][]rec) (inputs [][]rec) {
	if n.isSource() {
		records := where(j.written(n), isUpdate)
		for _, r := range j.strays {
			if r.Topic == n.input() {
				records = append(records, decode(r))
			}
		}
		return [][]rec{records}
	}
	for _, p := range n.leaders() {
		inputs = append(inputs, p.passedOn(sent))
	}
	if !n.isStateless() {
		return inputs
	}
	b := &batch{node: n, judge: &judge{Case: j.Case, facts: make([]facts, len(j.nodes))}}
	for i := range inputs {
		b.parent(i).events[b.pass] = inputs[i]
	}
	n.model(b)
	return [][]rec{firstOptions(b.events)}
}

func (j *judge) judgeAccountsOf(n *node, sent map[*node][]rec, kept []Kept) error {
	accounts := map[item]*account{}
	of := func(x item) *account {
		accounts[x] = cmp.Or(accounts[x], new(account))
		return accounts[x]
	}
	for i, records := range j.owedBy(n, sent) {
		for _, r := range records {
			a := of(j.itemOf(r.key != "", r.time))
			a.got++
			if n.sendsUnmatched(i) {
				a.unmatched++
			}
		}
	}
	if n.badInput == WrongClock {
		j.eachOnWire(func(_ int, forms []Record) {
			for _, r := range forms {
				if hasWrongDate(r) {
					of(item{string(WrongClock), decode(r).value}).got++
				}
			}
		})
	}
	for _, r := range sent[n] {
		of(j.itemOf(r.key != "", r.time)).sent++
	}
	for _, k := range kept {
		x := j.itemOf(k.reason() != processor.NullKey, k.time())
		if k.reason() == processor.Ahead {
			x = item{string(WrongClock), decode(Record{Value: k.Value}).value}
		}
		of(x).kept = append(of(x).kept, k.reason())
	}
	var errs []error
	inOrder := func(a, b item) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.id, b.id)) }
	for _, x := range slices.SortedFunc(maps.Keys(accounts), inOrder) {
		isCause := func(k Kept) bool { return x.kind == "" && (j.mayPairAt(n, k, x.id) || n.mayBeCopyOf(k, x)) }
		accounts[x].hasKeptCause = slices.ContainsFunc(kept, isCause)
		errs = append(errs, j.judgeAccount(n, x, accounts[x]))
	}
	return gravest(errs...)
}

// mayPairAt reports whether a kept record may have given a pair of some time upstream of a node. If
// later records have come before it, its pairs have their times, and it is kept only for the first.
func (j *judge) mayPairAt(n *node, k Kept, at int64) bool {
	var reach int64
	for _, p := range n.upstream()[1:] {
		if p.makesPairs() {
			reach += p.span
		}
	}
	topic, _, _ := k.origin()
	newest := int64(math.MinInt64)
	for _, b := range j.Bursts {
		for _, r := range b.Records {
			isKept := r.Topic == topic && bytes.Equal(r.Value, k.Value)
			if isKept && r.Time < newest && r.Time <= at && at <= min(r.Time+reach, newest) {
				return true
			}
			newest = max(newest, r.Time)
		}
	}
	return false
}

// mayBeCopyOf reports whether a kept record may also have reached a node as an item, by a branch
// that sets times back. It is kept only for the first of them.
func (n *node) mayBeCopyOf(k Kept, x item) bool {
	if !n.getsSeveralPerRecord() || !slices.Contains(n.reasonsFor(x), k.reason()) {
		return false
	}
	apart := []int64{0} // how far the times of two copies may differ
	for i, p := range n.upstream() {
		isNew := !slices.Contains(n.upstream()[:i], p)
		partsCopies := p.getsSeveralPerRecord() || n.hasPathAround(p) // else it moves all alike
		if !isNew || !p.has(shifts) || !partsCopies {
			continue
		}
		for _, by := range slices.Clone(apart) {
			apart = append(apart, by-p.span, by+p.span)
		}
	}
	return x.id != k.time() && slices.Contains(apart, x.id-k.time())
}

// hasPathAround reports whether the records that pass p also reach a node without passing it.
func (n *node) hasPathAround(p *node) bool {
	if n == p {
		return false
	}
	isBeforeIt := slices.Contains(p.upstream(), n)
	return isBeforeIt || slices.ContainsFunc(n.leaders(), func(m *node) bool { return m.hasPathAround(p) })
}

// judgeAccount demands that the records of an item add up.
func (j *judge) judgeAccount(n *node, x item, a *account) error {
	told := fmt.Sprintf("of the records %v, it has got %d, sent %d, and kept %q", x, a.got, a.sent, a.kept)
	reasons := n.reasonsFor(x)
	if slices.ContainsFunc(a.kept, func(r processor.Reason) bool { return !slices.Contains(reasons, r) }) {
		return fmt.Errorf("%s; it may only keep them as %q", told, reasons)
	}
	if x.kind == "" && reasons == nil { // the reference shows that it has lost none
		return nil
	}
	least, most := a.got-a.sent, a.got-a.sent // how many are in no result
	combines := x.kind == stragglers && (n.hasState() && !n.has(looksUp|sorts) || n.out != aStream)
	if combines && a.sent > 0 { // a record may have several results, and a result several records
		least, most = 0, a.got-1
	}
	if n.getsSeveralPerRecord() { // the input record is kept once for them all
		least = min(least, 1)
	}
	if a.hasKeptCause {
		least = 0
	}
	// An inner join of streams leaves out a record without a match. A left one sends it. Both keep one
	// that is too old for their store all the same, since it misses the partners that come later.
	if x.kind == stragglers && n.makesPairs() {
		least, most = min(least, a.unmatched), a.got
	}
	switch lacksKey := x.kind == nullKeys && !n.needsNoKey(); {
	case lacksKey && a.sent < a.unmatched:
		return fmt.Errorf("%w: %s; it must send %d", ErrMissing, told, a.unmatched)
	case lacksKey && a.sent > a.unmatched:
		return fmt.Errorf("%s; it needs a key", told)
	case len(a.kept) > most:
		return fmt.Errorf("%s; that is too many", told)
	case len(a.kept) < least && !j.mayStillWait(n, x):
		return fmt.Errorf("%w: %s; the others are lost", ErrMissing, told)
	}
	return nil
}

// reasonsFor returns the reasons for which a node may keep the records of an item.
func (n *node) reasonsFor(x item) []processor.Reason {
	isInnerLookUp := n.has(looksUp) && !n.sendsUnmatched(0)
	switch {
	case x.kind == string(WrongClock):
		return []processor.Reason{processor.Ahead}
	case x.kind == nullKeys && n.needsNoKey() && !strings.HasPrefix(n.name, "Stream.Repartition"):
		return nil
	case x.kind == nullKeys:
		return []processor.Reason{processor.NullKey}
	case isInnerLookUp && n.in[1] == aVersioned && n.parents[1].uses("short history"):
		return []processor.Reason{processor.NoRow, processor.RowNewer, processor.Expired}
	case isInnerLookUp && n.in[1] == aVersioned:
		return []processor.Reason{processor.NoRow, processor.RowNewer}
	case isInnerLookUp:
		return []processor.Reason{processor.NoRow}
	case x.kind != stragglers || !n.hasState() || n.has(looksUp|sorts):
		return nil
	case n.makesPairs():
		return []processor.Reason{processor.Expired}
	}
	return []processor.Reason{processor.Late}
}

// getsSeveralPerRecord reports whether one record of a topic may reach a node more than once.
func (n *node) getsSeveralPerRecord() bool {
	return len(n.leaders()) > 1 || slices.ContainsFunc(n.leaders(), func(p *node) bool {
		if p.isSource() || p.isTapped && p.out == aStream && strings.HasPrefix(p.name, "Stream.Repartition") {
			return false
		}
		sendsOne := (p.isStateless() || p.has(looksUp) || !p.isTapped) && !strings.Contains(p.name, "FlatMap")
		return !sendsOne || p.isHot || p.getsSeveralPerRecord()
	})
}

// mayStillWait reports whether the input may have ended before a node had to release the records
// of an item.
func (j *judge) mayStillWait(n *node, x item) bool {
	if !n.has(looksUp) || !n.has(holds) || x.kind == nullKeys {
		return false
	}
	if x.kind == stragglers { // its wait for a row begins when it arrives
		return !n.has(sorts)
	}
	return x.id+n.lagIn+max(n.span, n.grace) >= j.orderedClock(n)
}

// Accounts returns the kinds of bad records that a case has, and the reasons for which records
// were kept, for the counts of a campaign.
func (c *Case) Accounts(kept []Kept) (all []string) {
	for _, n := range c.nodes {
		if n.isSource() {
			all = append(all, c.badRecordsOf(n)...)
		}
	}
	for _, k := range kept {
		all = append(all, "kept as "+string(k.reason()))
	}
	return slices.Compact(slices.Sorted(slices.Values(all)))
}
