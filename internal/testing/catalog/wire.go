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
)

// OnWire returns the records of a burst as a producer writes them. Among them are records that must
// change no result, and that the models therefore do not know: nulls in streams, and times of the
// future that MaxAhead or a filter drops.
func (c *Case) OnWire(burst int) (all []Record) {
	c.eachRecord(func(n *node, i int, r Record) {
		if i != burst {
			return
		}
		dice := hash(string(r.Key), uint64(r.Time)) % 8
		if n.uses("TimedBy") && r.Value != nil {
			r.Time = importedAt
		}
		all = append(all, r)
		switch {
		case dice == 0 && n.uses("nulls"):
			r.Value = nil
			all = append(all, r)
		case dice == 1 && (n.uses("MaxAhead") || n.uses("filtered future")):
			r.Value = bytesOf(futureValue)
			all = append(all, r)
		}
	})
	return all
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
	if at, isKnown := c.times[v]; isKnown {
		return time.UnixMilli(at)
	}
	return time.UnixMilli(c.newest)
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
