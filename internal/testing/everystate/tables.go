package everystate

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// tablesInput returns the records of a step for AddTables. A change needs new recordings.
//
// A group is named after a key of its rows' partition. So each partition of a repartition topic has
// one writer, and the same order in every run.
func tablesInput(app string, step int) (out []*kgo.Record) {
	keys, random := extensionKeys(5), rand.NewPCG(4, uint64(step))
	pick := func(n int) int { return int(random.Uint64() % uint64(n)) }
	bid := func(group int) []byte { return fmt.Appendf(nil, "%s %c%d", keys[group], 'a'+pick(3), pick(6)-1) }
	add := func(topic, key string, value []byte, second int) {
		out = append(out, &kgo.Record{Topic: app + "." + topic, Key: []byte(key), Value: value,
			Timestamp: epoch.Add(time.Duration(step*30+second) * time.Second)})
	}
	for i, key := range keys {
		partition := i % Partitions
		if step == Steps-1 { // closes all windows
			add("sales", key, bid(partition), 24*3600)
			continue
		}
		if i < Partitions || pick(3) > 0 {
			add("sales", key, bid(partition), -25)
		}
		if step == 0 || pick(3) == 0 {
			add("stock", key, bid(partition+Partitions*pick(2)), 0)
		} else if pick(4) == 0 {
			add("stock", key, nil, 0)
		}
	}
	return out
}

// finalsOfTables returns the beginnings of the final results of AddTables for a window.
func finalsOfTables(window string) (prefixes []string) {
	for _, group := range extensionKeys(1) {
		prefixes = append(prefixes, "best-sales "+group+" "+window, "sale-amounts "+group+" "+window)
	}
	return prefixes
}
