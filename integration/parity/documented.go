package parity

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/topology/topologytest"
)

// kolk differs from Kafka Streams on purpose in some ways. docs/kafka-streams.md has the
// differences that most applications meet, and these are the others.
//
// Defaults:
//
//   - kolk has one worker for each CPU, where Kafka Streams has one thread.
//   - The session timeout is 15 s, or 45 s with an InstanceID. In Kafka Streams it is always 45 s.
//   - Sources, sinks and operators with a store are named after their topic or store, and not
//     numbered.
//   - After a clean stop, Kafka Streams stays in the group until its session ends. kolk drains and
//     leaves, unless it has an InstanceID.
//
// State and changelogs:
//
//   - After a crash under exactly-once, Kafka Streams wipes and restores a store. kolk resumes from
//     the last checkpoint.
//   - Kafka Streams writes a changelog record for each update or cache flush, and kolk one for each
//     changed key and commit.
//   - Kafka Streams encodes and decodes an aggregate at each update. In kolk it stays decoded where
//     that changes no result.
//   - In a replay of old records, brokers delete changelog records of windows that Kafka Streams
//     still needs. kolk raises the changelog's retention.ms.
//   - Expired windows leave the changelog of Kafka Streams a day later, and that of kolk as they
//     expire.
//   - After a restart, Kafka Streams renumbers the changelog records of a stream join, and
//     overwrites some. kolk continues the numbers.
//   - In suppress with a time limit, Kafka Streams gives a new window the initial aggregate as its
//     old value. kolk gives none, so groups downstream are exact.
//   - After a restart, Kafka Streams reads the records that wait for a versioned table back with
//     wrong keys and times. WaitFor reads them back as they were.
//   - If a versioned store refuses a version as too old, Kafka Streams still writes it to the
//     changelog, and kolk does not. When kolk restores such a changelog, it cannot recognize these
//     versions. One of them can bring a deleted key back if compaction has removed the delete.
//   - If a versioned store accepts a version that is older than its newest, kolk writes the newest
//     to the changelog again, so that compaction keeps it.
//
// Changes of an application:
//
//   - If another tool moves the offsets, Kafka Streams counts records twice or not at all. kolk
//     refuses to start, with ErrMovedOffsets.
//   - If a store gets another serde or kind, or a JSON type that would lose members, Kafka Streams
//     reads the old bytes as they are. kolk refuses to start, with ErrIncompatible.
//   - After a rollback, the state of Kafka Streams lacks what the other version has read. kolk
//     refuses to start if a store lacks records.
//   - A renamed store starts empty in Kafka Streams. kolk refuses to start until store.Renamed says
//     what to do.
//   - If a grace period, a retention or a TTL changes, Kafka Streams may lose rows. kolk keeps
//     them.
//
// Event time:
//
//   - Kafka Streams drops the records of a slower partition or path as late, and also those that
//     have waited in an operator. In kolk, stream time waits for them.
//   - With ordering, the records of a repartition topic are processed in event-time order, and have
//     the header kolk.p.
//   - An operator without records keeps its results until its next record in Kafka Streams. kolk
//     may advance its stream time while it is idle.
//   - max.task.idle.ms runs even if no input has records. MaxIdle runs only while another input has
//     records, and with ordering for each record.
//   - In kolk, a task that merges or joins inputs also waits while one of their partitions has no
//     leader, unless MaxIdle is -1.
//   - Kafka Streams forgets a session whose gap and grace period end exactly at stream time, so a
//     record begins a new one. In kolk the session is still open, and takes the record.
//   - Kafka Streams lets a sliding window or session out of suppress at the end of the grace
//     period, and again for each record of that time. kolk sends it once, after that end.
//
// Joins of two streams:
//
//   - If an unmatched record is delayed within the grace period, Kafka Streams sends it alone at
//     once, and again with its match. In kolk it waits for the match.
//   - If the window's time before or after a record is zero or negative, Kafka Streams may miss
//     matches at its edge. kolk finds them.
//
// Joins of tables:
//
//   - If a table is joined with itself or with a table made from it, a deleted row stays in the
//     inner join of Kafka Streams. In kolk it leaves.
//   - The old values of such a join, which an aggregate downstream subtracts, mix the states before
//     and after the change in Kafka Streams. In kolk they are exact. Build asks you to store the
//     join for that, except for some joins with a cogroup that the other side feeds.
//
// In a join by foreign key, the left side subscribes to the right row, and gets responses through a
// repartition topic. The results differ if rows change while responses are in flight. For this,
// kolk's responses have the header kolk.foreign, and an inner join also responds to the end of a
// subscription.
//
//   - If a left row changes before its older responses have arrived, the inner join of Kafka
//     Streams may keep a row that should be gone. kolk subscribes again, so the row goes.
//   - If a left row returns to a foreign key whose row is gone, a late response can bring back the
//     old result in Kafka Streams, but not in kolk.
//   - If the left value changes, or a deploy changes its bytes, Kafka Streams drops the responses
//     to the old value, so a row that keeps changing has no result. kolk uses them if the foreign
//     key is the same, so a result may briefly pair a new left value with an older right row.
//   - A right value of zero bytes is a missing row to Kafka Streams, and an ordinary row to kolk.
//
// Topics and partitions:
//
//   - Kafka Streams compares the partition counts of joined topics only near a repartition topic.
//     kolk always does so at the start.
//   - Kafka Streams does not check the partitioners of joined topics. In kolk all sides must
//     declare one, or none, and a sample of keys reports those in wrong partitions.
//   - Kafka Streams refuses to read one topic as a stream and as a table. kolk reads it once, and
//     gives it to the readers in the order of their declaration. Their options must be equal.
//   - For windowed keys in repartition topics and foreign keys, the window affects the partition in
//     Kafka Streams. In kolk only the key does.
//
// Processors and errors:
//
//   - The timers of ProcessValues can send records, under keys of their own task. Those of Kafka
//     Streams cannot.
//   - Each output of a processor has a name and a type. In Kafka Streams, all children have one
//     type.
//   - Kafka Streams has one handler for each application and kind of error. kolk also has OnError
//     for each source, processor, TryMapValues and sink.
//   - Kafka Streams has one counter of dropped records, which includes those without a match in
//     inner joins. kolk counts drops by reason, or sends them to a topic with OnDrop. It counts
//     records without a match by join and cause, in all joins.
//   - If an aggregation fails, kolk keeps the entry, and Config.OnProcessError decides about the
//     record.
//
// If a case shows one of the differences, everything else must still be equal. So each difference
// that the cases show has a rule below. From the results of Kafka Streams and the topology, the
// rule computes what kolk should return instead.

// allowance says what a documented difference changes in a case.
type allowance struct {
	// output returns the outputs of both programs without the difference.
	output func(got []topologytest.Raw, want []Got) ([]topologytest.Raw, []Got)
	// row reports whether a row of a changelog follows from the difference. It is called after
	// output.
	row func(store string, key []byte) bool
}

// Names of the documented differences.
const (
	noPartner     = "Kafka Streams joins no two records of streams with nothing before, after or grace"
	shortSession  = "Kafka Streams forgets a session that ends exactly gap and grace before stream time"
	earlySuppress = "Kafka Streams lets a sliding window or session out of suppress a millisecond before it is closed"
)

// documented returns the name of the documented difference that explains a case; empty if none
// does.
func (c *Case) documented() string {
	switch {
	case c.passesWith(c.unjoined()):
		return noPartner
	case c.passesWith(c.suppressed()):
		return earlySuppress
	case c.forgets():
		return shortSession
	}
	return ""
}

// passesWith reports whether a case passes with an allowance, which may be nil.
func (c *Case) passesWith(a *allowance) bool {
	if a == nil {
		return false
	}
	x := *c
	x.allowed = a
	return x.Run() == nil
}

// unjoined is for joins of streams whose window has only one moment. Where kolk has a pair, Kafka
// Streams has two records without a partner, or nothing.
func (c *Case) unjoined() *allowance {
	var join *Node
	for i, n := range c.Topology {
		if strings.HasSuffix(strings.ToLower(n.Op), "join") && n.With != "" && n.Before == 0 && n.After == 0 && n.Grace == 0 {
			join = &c.Topology[i]
		}
	}
	if join == nil {
		return nil
	}
	topics := make(map[string][]string)
	for _, n := range c.Topology {
		topics[n.ID] = n.Topics
	}
	type moment struct {
		key string
		at  int64
	}
	paired := make(map[moment]bool)
	// split has the two values of a pair of records with one key and one time.
	split := func(r topologytest.Raw) (left, right string, ok bool) {
		for _, l := range c.Input {
			for _, x := range c.Input {
				if l.Key != nil && x.Key != nil && *l.Key == string(r.Key) && *x.Key == *l.Key && l.Time == r.Time.UnixMilli() &&
					x.Time == l.Time && l.Value != nil && x.Value != nil &&
					slices.Contains(topics[join.From], l.Topic) && slices.Contains(topics[join.With], x.Topic) &&
					string(r.Value) == *l.Value+"+"+*x.Value {
					return *l.Value, *x.Value, true
				}
			}
		}
		return "", "", false
	}
	return &allowance{
		output: func(got []topologytest.Raw, want []Got) (rest []topologytest.Raw, left []Got) {
			alone := make(map[string]bool) // unmatched results that belong to a pair
			name := func(key []byte, at int64, value string) string { return fmt.Sprintf("%q %d %s", key, at, value) }
			for _, r := range got {
				l, x, ok := split(r)
				if !ok {
					rest = append(rest, r)
					continue
				}
				at := r.Time.UnixMilli()
				paired[moment{string(r.Key), at}] = true
				alone[name(r.Key, at, l+"+null")], alone[name(r.Key, at, "null+"+x)] = true, true
			}
			for _, w := range want {
				if n := len(left); alone[name(bytesOf(w.Key), w.Time, string(bytesOf(w.Value)))] &&
					(n == len(rest) || sameRecord(rest[n], w) != nil) {
					continue
				}
				left = append(left, w)
			}
			return rest, left
		},
		row: func(store string, key []byte) bool { // time, side, key
			return strings.HasSuffix(store, "-shared-join-store") && len(key) > 9 &&
				paired[moment{string(key[9:]), int64(binary.BigEndian.Uint64(key))}]
		},
	}
}

// forgets reports whether a case passes if kolk closes the same sessions too early as Kafka
// Streams. To test this, it doubles all times. After each record it adds one with another key and
// an event time that is later by one, which is half a millisecond. So exactly those sessions close
// too early that end before stream time by gap and grace. A suppression behind them is early as
// well.
func (c *Case) forgets() bool {
	i := slices.IndexFunc(c.Topology, func(n Node) bool { return n.Op == "session" })
	if i < 0 {
		return false
	}
	const other = "~"
	x := *c
	x.Topology, x.Input = slices.Clone(c.Topology), nil
	x.Topology[i].Gap, x.Topology[i].Grace = 2*c.Topology[i].Gap, 2*c.Topology[i].Grace
	now, key := int64(0), other
	for _, r := range c.Input {
		r.Time *= 2
		now = max(now, r.Time)
		x.Input = append(x.Input, r, Sent{Topic: r.Topic, Key: &key, Value: &key, Time: now + 1, Headers: r.Headers})
	}
	// halved returns the records without the other key, as if inputs and times had not been doubled.
	halved := func(all []topologytest.Raw) (out []topologytest.Raw) {
		for _, r := range all {
			if strings.HasPrefix(string(r.Key), other) {
				continue
			}
			r.Input, r.Time, r.Key = r.Input/2, time.UnixMilli(r.Time.UnixMilli()/2), bytes.Clone(r.Key)
			for _, at := range [][]byte{r.Key[len(r.Key)-16:], r.Key[len(r.Key)-8:]} {
				binary.BigEndian.PutUint64(at, binary.BigEndian.Uint64(at)/2)
			}
			out = append(out, r)
		}
		return out
	}
	g, top, err := build(&x)
	if err != nil {
		return false
	}
	same := false
	err = drive(top, nil, func(d *topologytest.Driver) {
		x.send(d)
		for _, n := range c.Topology {
			if n.Store != "" && sameChangelog(halved(d.Changelog(n.Store)),
				c.Changelog[topologytest.Application+"-"+n.Store+"-changelog"]) != nil {
				return
			}
		}
		closes, err := c.closes()
		if closes != nil && err == nil {
			_, err = closes.results() // they follow from the changelog
		}
		same = err == nil
		for _, topic := range g.topics {
			same = same && (closes != nil || sameRecords(halved(d.Records(topic)),
				slices.DeleteFunc(slices.Clone(c.Output), func(r Got) bool { return r.Topic != topic })) == nil)
		}
	})
	return err == nil && same
}

// suppressed is for Suppress with UntilWindowCloses, behind sliding windows and sessions. Kafka
// Streams sends a window when stream time reaches its end plus grace, and again for each further
// record of this time. kolk sends only the last of these results, when stream time has passed.
func (c *Case) suppressed() *allowance {
	var wait, size int64
	session, store := false, ""
	suppress := false
	for _, n := range c.Topology {
		switch n.Op {
		case "session":
			session, wait = true, n.Gap+n.Grace
		case "sliding":
			size, wait = n.Difference, n.Grace
		case "suppress":
			suppress = true
		}
		if n.Store != "" {
			store = n.Store
		}
	}
	if !suppress || !session && size == 0 {
		return nil
	}
	end := func(key []byte) int64 {
		if session {
			return int64(binary.BigEndian.Uint64(key[len(key)-16:]))
		}
		return int64(binary.BigEndian.Uint64(key[len(key)-8:])) + size
	}
	// times has the stream time of the suppression after each input. It is the largest time that
	// the aggregation has sent.
	times := make([]int64, len(c.Input))
	for _, w := range c.Changelog[topologytest.Application+"-"+store+"-changelog"] {
		at := w.Time
		if session {
			at = end(*w.Key)
		}
		times[w.In] = max(times[w.In], at)
	}
	for i := 1; i < len(times); i++ {
		times[i] = max(times[i], times[i-1])
	}
	return &allowance{
		output: func(got []topologytest.Raw, want []Got) ([]topologytest.Raw, []Got) {
			last := make(map[string]Got)
			want = slices.DeleteFunc(slices.Clone(want), func(w Got) bool {
				key := *w.Key
				if times[w.In] != end(key)+wait {
					return false
				}
				last[string(key)] = w
				return true
			})
			for key, w := range last {
				if w.In = slices.IndexFunc(times, func(at int64) bool { return at > end([]byte(key))+wait }); w.In >= 0 {
					want = append(want, w)
				}
			}
			slices.SortStableFunc(want, func(a, b Got) int {
				return cmp.Or(cmp.Compare(a.In, b.In), cmp.Compare(end(*a.Key), end(*b.Key)), bytes.Compare(*a.Key, *b.Key))
			})
			return got, want
		},
		row: func(name string, key []byte) bool { return name != store && slices.Contains(times, end(key)+wait) },
	}
}
