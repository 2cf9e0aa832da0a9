package graph

import (
	"fmt"
	"path"
	"slices"
)

// This file says which OrderExceptions are Mistakes, and what to write instead. Package
// internal/testing/lostorder runs each shape and each remedy.
//
// Cycles are not sorted, because each record would wait for the round trip of the one before. Build
// adds no Repartition by itself, since that needs a serde and a stable name.

// IsTimed reports whether a node compares the time of a record with a clock or a table that other
// records move: a join with the current rows of a table, a TTL of an aggregate, keyed timers, or a
// timeout.
func (f *Flow) IsTimed(n *Node) bool {
	return f.joinsCurrentRows(n) || f.aggregatesWithTTL(n) || f.hasKeyedTimers(n) || n.TimesOutAfter > 0
}

func (f *Flow) joinsCurrentRows(n *Node) bool {
	return n.LooksUpRows && !n.JoinsAsOf && len(f.tablesOf(n)) > 0
}

// tablesOf returns the operators that write the rows which a node looks up.
func (f *Flow) tablesOf(n *Node) (writers []*Node) {
	for _, store := range n.Lookups {
		writers = append(writers, f.Writers[store]...)
	}
	return slices.DeleteFunc(writers, func(m *Node) bool { return m.IsProcessor })
}

// lostOrders returns a Mistake for each timed operator that gets wrong results from an exception.
func (g *Graph) lostOrders() (all []Mistake) {
	f := NewFlow(Parents|Repartitions|Rereads, g.Subs...)
	shared := NewFlow(Parents|Repartitions|Rereads|SharedStores, g.Subs...)
	isWrong := func(x OrderException) bool {
		if !f.IsTimed(x.Node) || shared.isFeedback(x) || f.isSortedAgain(x) {
			return false
		}
		return f.delaysRecords(x) || f.delaysRows(x)
	}
	for _, x := range g.orderExceptions(isWrong) {
		all = append(all, Mistake{x.Node, f.describeLoss(x), f.adviseOrder(x)})
	}
	return all
}

// isFeedback reports whether results come back as input. No shape has an order then, because each
// record would wait for a round trip of the one before it.
func (f *Flow) isFeedback(x OrderException) bool {
	from := x.Node
	if x.Why == UsersTopic {
		from = x.Cause
	}
	return !holdsByEventTime(x.Cause) && slices.Contains(f.Downstream(nil, f.After[from]...), x.Cause)
}

// isSortedAgain reports whether all that a node gets comes from one InOrder in its own task, and
// the cause of an exception is that InOrder or before it.
func (f *Flow) isSortedAgain(x OrderException) bool {
	between := Walk(func(n *Node) []*Node {
		if n == x.Node {
			return slices.Concat(n.Parents, f.tablesOf(n))
		} else if n.Sorts() {
			return nil
		}
		return n.Parents
	}, x.Node)[1:]
	sorters := slices.DeleteFunc(slices.Clone(between), func(n *Node) bool { return !n.Sorts() })
	if len(sorters) != 1 || len(f.inputsAmong(between)) > 0 {
		return false
	}
	// Without a wait, it passes on at once what an operator of its own task releases, and the clocks
	// behind it cannot follow.
	passesAtOnce := sorters[0].Waits == 0 && slices.Contains(sorters[0].Upstream(), x.Cause) && f.Input[x.Cause] == nil
	return !passesAtOnce && slices.Contains(f.Upstream(nil, sorters[0]), x.Cause)
}

// delaysRecords reports whether the cause of an exception makes the node's records come too late.
func (f *Flow) delaysRecords(x OrderException) bool {
	n := x.Node
	switch {
	case n.GetsUpdates && x.Cause.GetsUpdates: // both joins ask for rows that come after the record
		return false
	case n.TimesOutAfter > 0 && f.keepsOrderOfKeys(x): // a pattern has a clock of its own
		return false
	}
	return f.comesLate(x, f.senders(n))
}

// delaysRows is delaysRecords for the rows of a join. JoinTableWithin waits for such rows.
func (f *Flow) delaysRows(x OrderException) bool {
	return !x.Node.GetsUpdates && f.comesLate(x, f.tablesOf(x.Node))
}

// comesLate reports whether the results of an exception's cause reach some nodes of its node's task
// after those of later records.
func (f *Flow) comesLate(x OrderException, at []*Node) bool {
	senders := func(n *Node) []*Node {
		if in := f.Input[n]; in != nil && !in.Repartition { // a user's topic is a cause of its own
			return nil
		}
		return f.senders(n)
	}
	upstream := Walk(senders, at...)
	var topics []*Node
	for _, in := range f.inputsAmong(upstream) {
		if f.Sub[in.Node] == f.Sub[x.Node] {
			topics = append(topics, in.Node)
		}
	}
	passesTopic := slices.Contains(Walk(senders, topics...), x.Cause)
	switch c := x.Cause; {
	case !slices.Contains(upstream, c):
		return false
	case x.Why == InCycle: // without the order, each repartition topic has this reason
		return f.leadsBack(c, nil, nil)
	case x.Why == UsersTopic, x.Why == HeldResults && holdsByEventTime(c):
		return true
	case x.Why == Calls, x.Why == HeldResults && f.hasKeyedTimers(c): // their own task waits for them
		return passesTopic
	case x.Why == HeldResults && c.Sends == Events && c.Holds == UntilEventTime:
		// A pattern without a timeout sends at once, but its open matches keep the watermark back.
		return passesTopic && (f.aggregatesWithTTL(x.Node) || f.hasKeyedTimers(x.Node))
	}
	return false
}

// holdsByEventTime reports whether a node sends results when its clock has passed their times.
// Throttle and the like are not among them: the user has asked for updates that depend on timing.
func holdsByEventTime(n *Node) bool {
	if n.Holds != UntilEventTime {
		return false
	}
	awaitsWindow := n.Sends == Finals || n.Sends == Updates && n.Earliest != nil
	awaitsPartner := n.Sends == Events && (n.Rows != nil || n.Waits > 1)
	return n.Sorts() || n.TimesOutAfter > 0 || awaitsWindow || awaitsPartner
}

// keepsOrderOfKeys reports whether the records of each key reach a node in the order of time, in
// spite of an exception: its cause delays all alike, and nothing is merged with them.
func (f *Flow) keepsOrderOfKeys(x OrderException) bool {
	c := x.Cause
	isJoinWithOvertakers := c.Holds == UntilEventTime && c.LooksUpRows && !c.JoinsAsOf || len(f.senders(c)) > 1
	if x.Why == InCycle || isJoinWithOvertakers {
		return false
	}
	isStart := func(n *Node) bool { return n == c }
	if x.Why == UsersTopic { // the order is lost where the topic is written
		isStart = func(n *Node) bool { return n != c && f.Input[n] != nil && f.Sub[n] == f.Sub[f.Before[c][0]] }
	}
	way := slices.DeleteFunc(f.Upstream(isStart, f.senders(x.Node)...), isStart)
	isMerged := slices.ContainsFunc(way, func(n *Node) bool { return len(f.senders(n)) != 1 })
	hasNewKeys := c.Keys != SameKeys || slices.ContainsFunc(way, func(n *Node) bool { return n.Keys != SameKeys })
	meetsOtherTasks := hasNewKeys && len(f.inputsAmong(way)) > 0
	return !isMerged && !meetsOtherTasks
}

// leadsBack reports whether the task of a source leads to a task that writes its repartition topic.
// If sender is not nil, it answers for a graph with a further such topic between sender and
// receiver.
func (f *Flow) leadsBack(source, sender, receiver *Node) bool {
	next := func(n *Node) []*Node {
		found := slices.DeleteFunc(slices.Clone(f.Sub[n].Nodes), func(m *Node) bool {
			isChild, isParent := slices.Contains(m.Parents, n), slices.Contains(n.Parents, m)
			isCut := n == receiver && m == sender
			return !(isChild || isParent && !isCut || n.DependsOn(m) || m.DependsOn(n))
		})
		if out := f.Output[n]; out != nil && out.Repartition {
			found = append(found, f.After[n]...)
		}
		return found
	}
	reached := Walk(next, source)
	isWriter := func(n *Node) bool { return slices.Contains(f.Before[source], n) }
	return slices.ContainsFunc(reached, isWriter) || sender != nil && slices.Contains(Walk(next, receiver), sender)
}

// AdviseCut names the last place at which one more repartition topic ends the cycle of a source. It
// is empty if there is none.
func (f *Flow) AdviseCut(source *Node) string {
	if source.Foreign != nil {
		return ""
	}
	for _, n := range slices.Backward(f.Nodes) {
		for _, p := range n.Parents {
			isStream := p.Sends == Events && !n.NeedsWholeTopic && f.Output[n] == nil
			if isStream && !f.leadsBack(source, p, n) {
				return fmt.Sprintf(`write Repartition("name"), without a change of key, between %s and %s`,
					describeAt(p.Operator, p), describeAt(n.Operator, n))
			}
		}
	}
	return ""
}

// describeLoss returns the Problem of an exception that is a mistake.
func (f *Flow) describeLoss(x OrderException) string {
	n, subject := x.Node, "its records"
	var effect string
	switch {
	case !f.delaysRecords(x):
		subject, effect = "the rows of "+n.Lookups[0], "records would overtake their rows"
	case n.LooksUpRows:
		effect = "they would find rows of " + n.Lookups[0] + " that are newer than they are"
	case n.TimesOutAfter > 0:
		effect = "its timeouts would be wrong"
	case n.IsProcessor:
		effect = "its timers would fire too late, or a later record would replace them"
	default:
		effect = "its TTL would end too late, and an aggregate would continue where it should restart"
	}
	return fmt.Sprintf("%s %s, so %s", subject, f.describeCause(x), effect)
}

func (f *Flow) describeCause(x OrderException) string {
	c := x.Cause
	switch {
	case c.Foreign != nil:
		return "come from " + describeAt("JoinForeign", c) + ", whose topics cannot be read in order"
	case x.Why == InCycle:
		return fmt.Sprintf("pass the repartition topic %s (%s), which closes a cycle and cannot be read in order",
			f.Input[c].Name, path.Base(c.Place))
	case x.Why == UsersTopic:
		return "lose their order in " + f.Input[c].Name + ", which the topology both writes and reads"
	case x.Why == Calls:
		return "wait for the calls of " + describeAt("LookUpAsync", c) + " and then pass a topic"
	case c.IsProcessor:
		return "can come from the timers of " + c.Label() + " and then pass a topic"
	case c.Sorts():
		return "wait for " + describeAt("InOrder", c)
	case c.Sends == Finals:
		return "wait for " + describeAt("Final", c)
	case c.Sends == Updates:
		return "wait for " + describeAt("Suppress", c)
	case c.TimesOutAfter > 0:
		return "wait for the timeout of " + describeAt("Sequence", c)
	case holdsByEventTime(c):
		return "wait for " + describeAt("join", c)
	}
	return "come from " + describeAt("Sequence", c) + " and then pass a topic"
}

func describeAt(operator string, n *Node) string {
	return "the " + operator + " at " + path.Base(n.Place)
}

const acceptTiming = "build the topology with NewUnordered(), which accepts results that depend on timing"

// adviseOrder returns the Remedy of an exception that is a mistake.
func (f *Flow) adviseOrder(x OrderException) string {
	n, c, isOfRecords := x.Node, x.Cause, f.delaysRecords(x)
	if x.Why == InCycle {
		if cut := f.AdviseCut(c); cut != "" {
			return cut
		}
	}
	switch {
	case x.Why == UsersTopic && isOfRecords:
		return `continue with Repartition("name") on the stream that you write to the topic, and do not read it again; ` +
			"if others write it too, " + acceptTiming
	case x.Why == UsersTopic:
		return "join with the table that you write to the topic, or with ToTable of that stream, " +
			"and do not read it again; if others write it too, " + acceptTiming
	case !isOfRecords && c.Foreign != nil:
		return "in place of JoinForeign, join the stream with the first table, and then, after SelectKey and " +
			"Repartition, with the second; if you need JoinForeign elsewhere, " + acceptTiming
	case !isOfRecords && c.Sorts():
		return "leave InOrder out, and declare TimedBy and a delay that covers the disorder; or " + acceptTiming
	case !isOfRecords:
		return "no shape is exact and keeps the rows: if each key gets only one row, use JoinTableWithin; else " +
			acceptTiming
	case x.Why == Calls && n.LooksUpRows:
		return "move LookUpAsync behind the last Repartition before this join; " +
			"if the key of the join comes from the answer, " + acceptTiming
	case n.LooksUpRows:
		return f.adviseLateJoin(x)
	case f.groupsRows(n):
		return "no shape is exact with a TTL: give the aggregate store.FiniteKeys in its place, or " + acceptTiming
	}
	return adviseInOrder(x)
}

// adviseInOrder returns the remedy for timers, a timeout or a TTL whose records come out of order.
func adviseInOrder(x OrderException) string {
	advice := `sort the records by their last key: write SelectKey(f).InOrder("name", time.Millisecond).GroupByKey() ` +
		"in place of GroupBy(f), or that InOrder before GroupByKey"
	if x.Node.IsProcessor || x.Node.TimesOutAfter > 0 {
		advice = `write InOrder("name", time.Millisecond) right before it`
	}
	if x.Cause.Sorts() { // a release by the wall clock moves no watermark
		advice += "; that second InOrder keeps the last records until later ones come, unless you set CloseIdle"
	}
	return advice
}

// groupsRows reports whether an aggregate gets the rows of a table, which InOrder cannot sort.
func (f *Flow) groupsRows(n *Node) bool {
	leavesTable := func(m *Node) bool { return m.Sends == EachUpdate || m.Sends == Finals }
	return slices.ContainsFunc(f.Upstream(leavesTable, n.Parents...), func(m *Node) bool { return m.GroupsRows })
}

// adviseLateJoin returns the remedy for a join whose records come after later rows.
func (f *Flow) adviseLateJoin(x OrderException) string {
	join := lookUp{store: x.Node.Lookups[0], writers: f.tablesOf(x.Node)}
	// The graph does not tell whether retention has left the input, so this names no command.
	advice := join.adviseAsOf() + "; that table starts empty, so an application that has run must rebuild its state, " +
		"which needs all its input (docs/dual-run.md#start), or " + acceptTiming
	if keepsTimes := x.Cause.Sorts() || x.Cause.Rows != nil; x.Why == HeldResults && keepsTimes {
		return "join before that operator, which keeps the state if you drain the operator first " +
			"(docs/changing.md#remove-an-operator-that-buffers); or " + advice
	}
	return advice
}
