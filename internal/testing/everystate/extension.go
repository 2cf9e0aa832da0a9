package everystate

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file has the input of the extension, and the moments at which it is recorded. A change of
// either needs new recordings.

// Scope says which parts an application has.
type Scope int

const (
	BaseOnly      Scope = iota // Topology
	ExtensionOnly              // Extend
	Both                       // these two side by side
	TablesOnly                 // AddTables
	PaymentsOnly               // AddPayments
	TradesOnly                 // AddTrades
	VisitsOnly                 // AddVisits
	FormatsOnly                // package formats, with the input of Topology
)

// HasBase reports whether the application has Topology.
func (s Scope) HasBase() bool { return s == BaseOnly || s == Both }

// HasExtension reports whether the application has Extend.
func (s Scope) HasExtension() bool { return s == ExtensionOnly || s == Both }

// ScopeOf returns the parts that a release can run side by side.
func ScopeOf(release string) Scope {
	if IsBefore(release, "598abfd") {
		return BaseOnly
	}
	return Both
}

// Moment is a situation in which a release has left the extension.
type Moment struct {
	// Name is also that of the recorded application. It must not begin with another one.
	Name string
	Kind MomentKind
	// Step is the last one that was sent.
	Step int
}

// MomentKind says what was left to do at a Moment.
type MomentKind int

const (
	Stopped       MomentKind = iota // nothing
	Paused                          // the whole step
	CallsUnderWay                   // the calls of the step; the instance was killed
	BetweenSteps                    // the rest of what a record has made due; the instance was killed
)

// Moments have a recording each, from 598abfd on.
var Moments = []Moment{
	{"stopped", Stopped, Half - 1},
	{"paused", Paused, Half - 1},
	{"calls", CallsUnderWay, Half - 1},
	{"ranking", BetweenSteps, Half - 1},
	{"sliced", BetweenSteps, Half - 1},
	{"sessions", BetweenSteps, Half - 1},
	{"regroup", BetweenSteps, Half - 1},
	{"timers", BetweenSteps, Half - 1},
	{"release", BetweenSteps, Half - 2},
}

// extensionKeys returns n keys for each partition, on which Java's partitioner and librdkafka's
// agree. Key i is in partition i%Partitions.
func extensionKeys(n int) []string {
	out, partitioner := make([]string, n*Partitions), kgo.StickyKeyPartitioner(nil).ForTopic("")
	var found [Partitions]int
	for i, left := 0, len(out); left > 0; i++ {
		key := fmt.Append(nil, "k", i)
		p := partitioner.Partition(&kgo.Record{Key: key}, Partitions)
		if found[p] < n && int(crc32.ChecksumIEEE(key)%Partitions) == p {
			out[found[p]*Partitions+p] = string(key)
			found[p]++
			left--
		}
	}
	return out
}

// extensionInput returns the records of a step. As in input, tables change in even steps. Streams
// have records only in the first half of a minute, so a step's first record makes much due at once.
func extensionInput(app string, step int) (out []*kgo.Record) {
	add := func(topic, key, value string, second int) {
		r := &kgo.Record{Topic: app + "." + topic, Key: []byte(key),
			Timestamp: epoch.Add(time.Duration(step/2*60+second) * time.Second)}
		if value != "" {
			r.Value = []byte(value)
		}
		out = append(out, r)
	}
	keys, random := extensionKeys(2), rand.NewPCG(3, uint64(step))
	pick := func(n int) int { return int(random.Uint64() % uint64(n)) }
	bid := func() string { return fmt.Sprintf("%c%d", 'a'+pick(3), pick(100)-30) }
	switch {
	case step == Steps-1: // closes all windows
		for _, key := range keys {
			add("bids", key, "a0", 24*3600)
			add("claims", key, "end", 24*3600)
		}
	case step%2 == 1:
		for i := range 36 {
			add("bids", keys[pick(2)*pick(len(keys))], bid(), 8+i/2-pick(3)) // the first key is hot
		}
		for i, key := range keys {
			add("bids", key, bid(), 30)
			for _, topic := range []string{"claims", "claims", "orders", fmt.Sprint("feed-", 1+i%2)} {
				add(topic, key, bid(), 30)
			}
		}
	default:
		for i, key := range keys {
			if step == 0 { // from now on each task has an open window, which holds Regroup back
				add("bids", key, bid(), 0)
			} else if (i+step/2)%3 == 0 {
				add("sellers", key, "", -29)
			} else if i%2 == 0 {
				add("sellers", key, fmt.Sprint("s", step), -29)
			}
			if step == 0 || (i+step/2)%3 == 0 {
				add("customers", key, fmt.Sprint("c", step), 0)
			}
		}
		for i, key := range extensionKeys(4) {
			if step == 0 || pick(4) == 0 {
				add("lots", key, fmt.Sprintf("%c%d", 'p'+i%Partitions, pick(12)-6), 0)
			} else if pick(3) == 0 {
				add("lots", key, "", 0)
			}
		}
	}
	return out
}
