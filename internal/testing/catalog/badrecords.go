//go:build scenarios

package catalog

import (
	"bytes"
	"maps"
	"slices"
	"strings"
)

// This file draws the bad records of the simulation "faults". None may change what the other
// records give, so each node is still compared with the reference. accounts.go has the verdict.

// The options of a source that has bad records.
const (
	// TimedBy gives no time, or one in the future, for records whose estimate is their true time. The
	// reference gets the true time.
	missingTimes = "missing times"
	futureDates  = "future dates" // only where no operator uses the time; else see WrongClock
	// These are strays: copies of records, which the reference does not get. Their results can be told
	// from all others by the key or the time.
	nullKeys   = "null keys"
	stragglers = "stragglers"
	// The stream has records without a value, which delete the rows of a ToTable.
	tombstones = "tombstones"
)

// BadRecords are the kinds of bad input that DrawWithBadRecords draws.
var BadRecords = []string{missingTimes, futureDates, string(WrongClock), nullKeys, stragglers, tombstones}

const (
	// Each straggler has a period of the past to itself, which has room for all its windows.
	stragglerPeriod = 100 * day
	mostStragglers  = 30 // the periods must not reach back to readFrom
	// noTime stands for the zero time.
	noTime = -1
)

// DrawWithBadRecords returns a case like those of DrawExact. Two of three have bad records.
func DrawWithBadRecords(seed uint64) *Case { return drawExact(seed, hash("bad records", seed)%3 > 0) }

// HasNullKeys reports whether records of the case may lack a key.
func (c *Case) HasNullKeys() bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool { return n.uses(nullKeys) })
}

// addReaderOfBadRecords adds a stream with few operators. Most longer ways mix the results of a bad
// record with others, so their sources get none.
func (d *drawing) addReaderOfBadRecords() {
	from := d.chain(-1, "Builder.Stream")
	for range d.IntN(3) {
		from = d.chain(from, oneOf(d.Rand, "Stream.Filter", "Stream.MapValues", "Stream.FlatMapValues",
			"Stream.Repartition"))
	}
	switch d.IntN(9) {
	case 0:
		d.finish(d.behind(from))
	case 1:
		d.finish(d.chain(from, "Stream.GroupByKey"))
	case 2:
		windows := oneOf(d.Rand, "Grouped.Windowed", "Grouped.Sessions", "Grouped.Sliced")
		d.finish(d.chain(from, "Stream.GroupByKey", windows))
	case 3:
		d.addWindow(from)
	case 4:
		d.chain(from, "Stream.GroupByKey", "Grouped.Count")
	case 5:
		d.chain(from, oneOf(d.Rand, "Stream.MapWithKey", "Stream.SelectKey", "Stream.Deduplicate", "Stream.InOrder"))
	case 6, 7:
		d.chain(from, "Stream.ToTable")
	default: // a copy
	}
}

// allowBadRecords lets the sources have bad records. Call it after makeStrict.
func (d *drawing) allowBadRecords() {
	for i := range d.choices {
		d.choices[i].hasBadRecords = true
	}
}

// chooseBadRecords gives a source the options that the nodes downstream allow. Those must have
// their options.
func (n *node) chooseBadRecords() {
	if !n.hasBadRecords || !n.isSource() || n.out == aGlobal || n.badInput != "" {
		return
	}
	offer := func(option string, isPossible bool) {
		if isPossible && !n.chance(option, 4) {
			n.options = append(n.options, option)
		}
	}
	isStream := n.out == aStream
	offer(missingTimes, n.uses("TimedBy"))
	offer(futureDates, n.uses("TimedBy") && !slices.ContainsFunc(n.connected(), (*node).mayUseTime))
	offer(nullKeys, !isStream || n.keepsNullKeysApart())
	offer(stragglers, isStream && n.keepsStragglersApart())
	offer(tombstones, isStream && n.becomesTable() && !n.feeds((*node).mayMissTombstones))
}

// isStateless reports whether a node takes the records of a stream one by one, or groups them.
func (n *node) isStateless() bool {
	groups := kinds{aGrouped, aWindowed, aSessions, aSliced, aCogroup, aWindowedCogroup, aSessionCogroup}
	return slices.ContainsFunc(streamEntries, func(e entry) bool { return e.name == n.name }) ||
		slices.Contains(groups, n.out) && !n.has(regroups)
}

// mayUseTime is false for the nodes of copies, and of counts without a window or a TTL.
func (n *node) mayUseTime() bool {
	isPlain := n.isStateless() && !strings.Contains(n.name, "Record") && !n.has(makesWindow|cuts)
	return !isPlain && !(n.isSource() && n.out == aStream) && !(n.name == "Grouped.Count" && n.ttl == 0)
}

// sendsUnmatched reports whether a node is a join that sends a parent's unmatched records.
func (n *node) sendsUnmatched(parent int) bool {
	return n.name == "Stream.OuterJoin" || strings.HasPrefix(n.name, "Stream.LeftJoin") && parent == 0
}

// needsNoKey reports whether a node treats a record without a key like any other.
func (n *node) needsNoKey() bool {
	return n.isStateless() || n.isSource() && n.out == aStream || n.name == "Stream.InOrder"
}

// keepsNullKeysApart reports whether no node downstream gives a record a key that has none.
func (n *node) keepsNullKeysApart() bool {
	return !slices.ContainsFunc(n.children, func(m *node) bool {
		makesKey := m.has(rekeys) || m.name == "Stream.GroupBy" || strings.HasSuffix(m.name, "Global") || m.isProcessor()
		sendsOn := m.needsNoKey() || m.sendsUnmatched(0)
		return makesKey || sendsOn && !m.keepsNullKeysApart()
	})
}

// keepsStragglersApart reports whether no node downstream combines records of different periods.
func (n *node) keepsStragglersApart() bool {
	return !slices.ContainsFunc(n.children, func(m *node) bool {
		hasWindows := len(m.parents) == 1 && n.has(makesWindow) && m.out != aWindowRanking
		goesByOwnTime := hasWindows || m.has(looksUp) && !m.uses("by a processor") || m.makesPairs() ||
			slices.Contains([]string{"Stream.Deduplicate", "Stream.InOrder", "SlicedTable.Final", "WindowTable.Final",
				"WindowTable.MapValues", "WindowStream.MapValues", "WindowStream.Map", "WindowStream.ByKey"}, m.name)
		return !m.isStateless() && !goesByOwnTime || !m.keepsStragglersApart()
	})
}

// mayMissTombstones reports whether a node is a ToTable behind an operator that may stop
// tombstones, or change the times of records.
func (n *node) mayMissTombstones() bool {
	stops := func(m *node) bool {
		passes := m.isStateless() && !m.has(rekeys|rereads|delays|shifts) && !m.uses("RepartitionAs") &&
			m.name != "Stream.RepartitionBy" && m.name != "Stream.ToEach"
		return !passes && !(m.isSource() && m.out == aStream)
	}
	return n.name == "Stream.ToTable" && n.parents[0].follows(stops)
}

// addTombstones follows some records with a tombstone of the same time. None ends its partition:
// see endsWithTimedDelete.
func (w *writer) addTombstones() {
	// An overtaken tombstone follows each result of a record if these are sorted, and not the input.
	hasFlatMap := slices.ContainsFunc(w.nodes, func(n *node) bool { return n.name == "Stream.FlatMapValues" })
	w.eachPartition(func(n *node, p int) {
		if !n.uses(tombstones) {
			return
		}
		var rest []Record // of the partition
		w.eachRecord(func(source *node, _ int, r Record) {
			if source == n && int(r.Partition) == p {
				rest = append(rest, r)
			}
		})
		// If another tombstone of its key waits too, an overtaken one is not passed on.
		newest, hasOvertaken := int64(0), map[string]bool{}
		for i, b := range w.Bursts {
			w.Bursts[i].Records = nil
			for _, r := range b.Records {
				w.Bursts[i].Records = append(w.Bursts[i].Records, r)
				if r.Topic != n.input() || int(r.Partition) != p {
					continue
				}
				rest, newest = rest[1:], max(newest, r.Time)
				key := oneOf(w.Rand, string(r.Key), w.keyIn(n, p))
				tombstone := Record{r.Topic, r.Partition, []byte(key), nil, r.Time}
				at, isTied := w.turnOf(tombstone, rest)
				isDefined := !isTied && !hasOvertaken[key] && (at == r.Time || !hasFlatMap && !w.filtersBeforeSorting(n))
				if len(rest) > 0 && r.Time == newest && isDefined && w.IntN(2) == 0 {
					w.Bursts[i].Records = append(w.Bursts[i].Records, tombstone)
					hasOvertaken[key] = at < r.Time
				}
			}
		}
	})
}

// filtersBeforeSorting reports whether a record of a source may be left out before a repartition
// topic sorts it. It then overtakes no tombstone, which the log alone does not tell.
func (w *writer) filtersBeforeSorting(source *node) bool {
	filters := func(m *node) bool {
		return !m.isSource() && !strings.Contains(m.name, "Repartition") && slices.Contains(m.upstream(), source)
	}
	return slices.ContainsFunc(w.nodes, func(m *node) bool {
		return strings.Contains(m.name, "Repartition") && m.follows(filters)
	})
}

// turnOf returns the time at which a tombstone takes effect, if rest follows it in its partition.
// isTied says that times alone do not tell which records of its key come before it.
func (w *writer) turnOf(tombstone Record, rest []Record) (at int64, isTied bool) {
	at = tombstone.Time
	for _, r := range rest {
		if bytes.Equal(r.Key, tombstone.Key) {
			at, isTied = min(at, r.Time), isTied || r.Time == tombstone.Time
		}
	}
	ties := 0
	for _, r := range w.written {
		if bytes.Equal(r.Key, tombstone.Key) && r.Time == at {
			ties++
			isTied = isTied || r.Topic != tombstone.Topic
		}
	}
	return at, isTied || ties > 1
}

// withTombstonesInTurn moves each tombstone of a stream before the first record of its key that has
// overtaken it in a sorted log, and gives it the time of that record. A record that precedes it
// both in the partition and in time is deleted in any case.
func withTombstonesInTurn(log []logged) []logged {
	for i := 0; i < len(log); i++ {
		x := log[i]
		if x.Value != nil || !x.source.uses(tombstones) {
			continue
		}
		hasKey := func(y logged) bool { return y.source == x.source && bytes.Equal(y.Key, x.Key) }
		first := slices.IndexFunc(log[:i], func(y logged) bool { return hasKey(y) && y.index > x.index })
		if first < 0 {
			continue
		}
		beside := func(y logged) logged {
			moved := x
			moved.Time, moved.place, moved.burst = y.Time, y.place, y.burst
			return moved
		}
		turns := []logged{beside(log[first])}
		for _, y := range log[first:i] {
			turns = append(turns, y)
			if hasKey(y) && y.index < x.index && y.Value != nil {
				turns = append(turns, beside(y))
			}
		}
		log = slices.Replace(log, first, i+1, turns...)
		i = first + len(turns) - 1
	}
	return log
}

// toTable is the model of ToTable. A tombstone passes every filter. It follows the records of its
// key and time, unless it has been moved before one.
func toTable(b *batch) {
	records, isOrdered := b.arrived()
	for _, source := range b.upstream() {
		if !source.uses(tombstones) {
			continue
		}
		var before, after []rec
		written := b.written(source)
		for i, r := range written {
			next := written[min(i+1, len(written)-1)]
			if r.isDelete && isUpdate(next) && next.key == r.key && next.time == r.time {
				before = append(before, r)
			} else if r.isDelete {
				after = append(after, r)
			}
		}
		records = byTime(slices.Concat(before, records, after))
	}
	b.keepLast(records, isOrdered)
}

// deriveBadRecords chooses the records with bad times, and those that a stray follows.
func (c *Case) deriveBadRecords() {
	c.strays = map[int]Record{}
	if c.log != nil || !c.nodes[0].hasBadRecords {
		return
	}
	var newest, delay [64]int64 // delay is how long the newest record has taken to reach Kafka
	moments, index, period := c.moments(), -1, int64(0)
	c.eachRecord(func(n *node, burst int, r Record) {
		index++
		if r.Value == nil {
			return
		}
		p, took := n.first+int(r.Partition), c.timestampOf(n, r, moments[burst])-r.Time
		isEstimable := r.Time >= newest[p] && took == max(delay[p], 0)
		if r.Time >= newest[p] {
			newest[p], delay[p] = r.Time, took
		}
		value := decode(r).value
		stray := Record{r.Topic, r.Partition, r.Key, bytesOf(value + 1<<20), r.Time}
		switch dice := hash("bad", uint64(value)) % 8; {
		case dice == 0 && isEstimable && n.uses(missingTimes):
			c.times[value] = noTime
		case dice >= 6 && isEstimable && n.uses(futureDates) && r.Time <= moments[burst]: // none gets a later time
			c.times[value] = r.Time + day
		case dice == 2 && n.uses(nullKeys):
			stray.Key = nil
			c.strays[index] = stray
		case dice == 3 && n.uses(stragglers) && period < mostStragglers:
			period++
			stray.Time = liveEpoch - (period+1)*stragglerPeriod + 10*day
			c.strays[index] = stray
		}
	})
	for _, r := range c.strays {
		c.times[decode(r).value] = r.Time
	}
}

// periodOf returns the period of a straggler or of its results, from 1 on. For others it is 0.
func periodOf(t int64) int64 { return max(liveEpoch-t, 0) / stragglerPeriod }

// isStray reports whether a record is a stray, or the result of one.
func (c *Case) isStray(r Record) bool {
	return len(c.strays) > 0 && (r.Key == nil || periodOf(r.Time) > 0)
}

// badRecordsOf returns the kinds of bad records that the topic of a source really has.
func (c *Case) badRecordsOf(source *node) []string {
	has := map[string]bool{}
	c.eachOnWire(func(_ int, forms []Record) {
		for _, r := range forms {
			if r.Topic == source.input() {
				has[c.badnessOf(source, r)] = true
			}
		}
	})
	delete(has, "")
	return slices.Sorted(maps.Keys(has))
}

// badnessOf returns the kind of bad record that one on the wire is, or "".
func (c *Case) badnessOf(source *node, r Record) string {
	at := c.times[decode(r).value]
	switch {
	case r.Value == nil && source.uses(tombstones):
		return tombstones
	case r.Value == nil:
		return ""
	case hasWrongDate(r):
		return string(WrongClock)
	case r.Key == nil:
		return nullKeys
	case at == noTime:
		return missingTimes
	case source.uses(futureDates) && at > c.newest:
		return futureDates
	case source.uses(stragglers) && periodOf(at) > 0:
		return stragglers
	}
	return ""
}

// isOfBadRecords reports whether an alert is one that the bad records of the case may fire.
func (c *Case) isOfBadRecords(a Alert) bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool {
		isAbout := func(kind string, subjects ...string) bool {
			endsSo := func(s string) bool { return strings.HasSuffix(a.Subject, s) }
			return n.uses(kind) && slices.ContainsFunc(subjects, endsSo) && slices.Contains(c.badRecordsOf(n), kind)
		}
		return isAbout(missingTimes, ", estimated times") || isAbout(nullKeys, ", reason null_key") ||
			isAbout(stragglers, ", reason late", ", reason expired") ||
			strings.Contains(a.Problem, n.input()) && isAbout(stragglers, "")
	})
}
