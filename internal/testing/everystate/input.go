package everystate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The input comes in steps. Results are the same in every run if each step is processed before the
// next one is sent. A change of the input needs new recordings.
const (
	Steps      = 9
	Half       = Steps / 2
	Partitions = 3
	// KillAt is the value of an event in the middle of the last step of the first half.
	KillAt = "c-kill"
)

var epoch = time.Unix(1_700_000_000, 0)

// keysAt returns two keys for each partition. The last partition has no records in the first half,
// and so may have no committed offsets.
func keysAt(step int) (out []string) {
	missing := [Partitions]int{2, 2, 2 * min(1, step/Half)}
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic("")
	for key := byte('A'); key <= 'Z'; key++ {
		if p := partitioner.Partition(&kgo.Record{Key: []byte{key}}, Partitions); missing[p] > 0 {
			missing[p]--
			out = append(out, string(key))
		}
	}
	return out
}

// input returns the records of a step. Two steps make a minute: the first updates the right sides
// of joins, and the second has the events.
func input(app string, step int) (out []*kgo.Record) {
	add := func(topic, key, value string, second int) {
		out = append(out, &kgo.Record{Topic: app + "." + topic, Key: []byte(key), Value: []byte(value),
			Timestamp: epoch.Add(time.Duration(step/2*60+second) * time.Second)})
	}
	keys, random := keysAt(step), rand.NewPCG(1, uint64(step))
	if step == Steps-1 {
		for _, key := range keys { // closes all windows
			add("events", key, "a-end", 24*3600-60)
		}
		return out
	}
	pick := func(n int) int { return int(random.Uint64() % uint64(n)) }
	for i, key := range keys {
		switch {
		case step > 1 && (i+step/2)%2 == 0: // the row must survive a restart
		case step%2 == 0:
			for _, topic := range []string{"prices", "rates", "shops"} {
				add(topic, key, fmt.Sprint(topic[:1], step), 0)
			}
		default:
			add("owners", key, keys[(i+step/2)%len(keys)], 1)
		}
	}
	if step%2 == 0 {
		return out
	}
	for _, key := range keys[:2] { // after a restart, only the committed clocks say that these are late
		add("events", key, "a-late", -70)
		add("events", key, "b-late", -69)
	}
	for second := 1; second < 60; second += 2 {
		add("events", keys[pick(len(keys))], fmt.Sprintf("%c%d", 'a'+pick(3), step/2*60+second), second-pick(4))
		if step == Half-1 && second == 31 {
			add("events", keys[0], KillAt, second)
		}
	}
	return out
}

// Events returns the records of a step for the topic of events.
func Events(app string, step int) []*kgo.Record {
	return slices.DeleteFunc(input(app, step), func(r *kgo.Record) bool { return r.Topic != app+".events" })
}
