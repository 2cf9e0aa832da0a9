//go:build scenarios

package catalog

import (
	"encoding/binary"
	"time"
)

const (
	// importedAt is the timestamp of the records whose values have their event times. It is of
	// another clock: years after epoch.
	importedAt = epoch + 3000*day
	// readFrom is where sources with From begin.
	readFrom = epoch - day
	// futureValue is that of a record whose TimedBy gives future.
	futureValue, future = -1, epoch + 100*365*day
	// wrongDate are the marks of a record whose TimedBy gives liveEpoch plus its sum.
	wrongDate = 1<<31 - 1
)

// wrongBy is by how many ms a wrong date can be ahead of its Kafka timestamp. MaxAhead allows more.
var wrongBy = []int64{45_000, 45_000, 70_000, 180_000}

// OnWire returns the records of a burst as a producer writes them. Among them are records that must
// change no result, and that the models therefore do not know: nulls in streams, times of the
// future or wrong dates that MaxAhead or a filter drops, and the strays of badrecords.go.
func (c *Case) OnWire(burst int) (all []Record) {
	c.eachOnWire(func(i int, forms []Record) {
		if i == burst {
			all = append(all, forms...)
		}
	})
	return all
}

// eachOnWire calls f for each input record, with its Kafka timestamp, and maybe with others
// that must change nothing.
func (c *Case) eachOnWire(f func(burst int, forms []Record)) {
	moments, index := c.moments(), -1
	isWitnessed := c.witnessed()
	c.eachRecord(func(n *node, burst int, r Record) {
		index++
		dice := hash(string(r.Key), uint64(r.Time))
		r.Time = c.timestampOf(n, r, moments[burst])
		other := r
		switch stray, hasStray := c.strays[index]; {
		case hasStray:
			other = stray
			other.Time = c.timestampOf(n, stray, moments[burst])
		case n.badInput == WrongClock && dice%3 == 0:
			f(burst, withWrongDates(r, dice/3, isWitnessed[index]))
			return
		case dice%8 == 0 && n.uses("nulls"):
			other.Value = nil
		case dice%8 == 1 && (n.uses("MaxAhead") || n.uses("filtered future")):
			other.Value = bytesOf(futureValue)
		case dice%8 == 2 && n.uses("wrong dates") && isWitnessed[index]:
			ahead := wrongBy[dice/8%uint64(len(wrongBy))]
			other.Value = bytesOf(valueOf(wrongDate, uint32(moments[burst]+ahead-liveEpoch)))
		default:
			f(burst, []Record{r})
			return
		}
		f(burst, []Record{r, other})
	})
}

// witnessed has the indexes of the records whose partitions go on in a later burst, with a later
// time. Only such a record shows that a date before it was wrong, and not announced early.
func (c *Case) witnessed() map[int]bool {
	type seen struct {
		index, burst int
		time         int64
	}
	all, last, index := map[int]bool{}, map[int]seen{}, 0
	c.eachRecord(func(n *node, burst int, r Record) {
		p := n.first + int(r.Partition)
		if before, ok := last[p]; ok && c.hasArrivals && before.burst < burst && before.time < r.Time {
			all[before.index] = true
		}
		last[p] = seen{index, burst, r.Time}
		index++
	})
	return all
}

// timestampOf returns the Kafka timestamp of an input record. That of a delete is its time.
func (c *Case) timestampOf(n *node, r Record, arrival int64) int64 {
	switch {
	case !n.uses("TimedBy") || r.Value == nil:
		return r.Time
	case !c.hasArrivals && c.isLive && c.IsStrict: // its times would be far ahead of importedAt
		return arrival
	case !c.hasArrivals:
		return importedAt
	case r.Time == backdatedTo:
		return copiedAt
	// If the rows of a table were stamped late, nothing would say whether its deletes are too.
	case n.out == aStream && n.chance("stamped on arrival", 2):
		return arrival
	}
	return r.Time
}

// hasFutureAt reports whether a record that MaxAhead may drop has a Kafka timestamp.
func (c *Case) hasFutureAt(timestamp int64) (has bool) {
	c.eachOnWire(func(_ int, forms []Record) {
		for _, r := range forms {
			isAhead := decode(r).value == futureValue || c.IsStrict && hasWrongDate(r)
			has = has || isAhead && r.Time == timestamp
		}
	})
	return has
}

// BeforeStart returns records that From must skip. They go before the first burst.
func (c *Case) BeforeStart() (all []Record) {
	c.eachPartition(func(n *node, p int) {
		if n.uses("From") {
			all = append(all, Record{n.input(), int32(p), []byte(keys[0]), bytesOf(1), readFrom - 1})
		}
	})
	return all
}

func bytesOf(v int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(v)) }

// timeOf is the function of TimedBy. No two input records have the same value, so the value stands
// for the time. Records that are no part of the case have the newest one.
func (c *Case) timeOf(_ string, v int64) time.Time {
	if marksOf(v) == wrongDate || marksOf(v) == trafficMarks {
		return time.UnixMilli(liveEpoch + int64(sumOf(v)))
	}
	switch at, isKnown := c.times[v]; {
	case !isKnown:
		return time.UnixMilli(c.newest)
	case at == noTime:
		return time.Time{}
	default:
		return time.UnixMilli(at)
	}
}

func (c *Case) deriveTimes() {
	c.times, c.MaxAhead = map[int64]int64{futureValue: future}, 0
	c.eachRecord(func(n *node, _ int, r Record) {
		c.times[decode(r).value] = r.Time
		if n.uses("MaxAhead") {
			c.MaxAhead = time.Hour
		}
	})
}
