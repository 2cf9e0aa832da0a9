package bench

import (
	"encoding/binary"
	"fmt"
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The timed scenarios keep to kolk's default delay. In the join, a row changes for every
// recordsOfARow records of the stream.
const (
	timedJitter   = time.Second
	recordsOfARow = 10
)

func isTimed(scenario string) bool {
	return scenario == TimedSum || scenario == TimedJoin || scenario == TimedProcess
}

// summed adds records, and sums their numbers by key and window.
func (g *generator) summed(topic string, last map[string]uint64) {
	g.stream(topic, g.in.Records, 0, false, func(key int, n uint64, at time.Time) {
		start := at.UnixMilli() - at.UnixMilli()%windowSize.Milliseconds()
		last[string(binary.BigEndian.AppendUint64([]byte(g.keys[key]), uint64(start)))] += n
	})
}

// joinedInTime adds a table that changes, and a stream. It returns for each record of the stream
// the number of the row that holds at its time.
func (g *generator) joinedInTime(stream, table string) (rows []uint64) {
	versions := make([][]pending, g.in.Keys)
	change := func(key int, at time.Time) {
		g.add(table, key, uint64(len(g.out)), at)
		versions[key] = append(versions[key], g.out[len(g.out)-1])
	}
	for key := range g.in.Keys {
		change(key, g.in.Base.Add(-time.Minute))
	}
	for i := 0; i < g.in.Records; i += recordsOfARow {
		key, at := g.key(i), g.timeOf(i)
		// Otherwise the last row of a key in the log would not be its newest.
		if at.UnixMilli() > versions[key][len(versions[key])-1].at {
			change(key, at)
		}
	}
	g.stream(stream, g.in.Records, 0, false, func(key int, _ uint64, at time.Time) {
		all := versions[key]
		later := sort.Search(len(all), func(i int) bool { return all[i].at > at.UnixMilli() })
		rows = append(rows, all[later-1].n)
	})
	g.endGracePeriods(stream)
	return rows
}

// endGracePeriods adds a late record without a row to each partition. Kafka Streams holds the last
// records of a join until one comes.
func (g *generator) endGracePeriods(topic string) {
	byKey, hasRecord := kgo.StickyKeyPartitioner(nil).ForTopic(""), make(map[int]bool)
	for i := 0; len(hasRecord) < g.in.Partitions; i++ {
		key := fmt.Sprintf("end-%08d", i)
		p := byKey.Partition(&kgo.Record{Key: []byte(key)}, g.in.Partitions)
		if !hasRecord[p] {
			hasRecord[p] = true
			g.keys, g.partitions = append(g.keys, key), append(g.partitions, int32(p))
			g.add(topic, len(g.keys)-1, 0, g.timeOf(g.in.Records).Add(time.Minute))
		}
	}
}

// rowCheck counts the results of the timed join that have the right row.
type rowCheck struct {
	want    []uint64
	isRight []bool
	right   int
}

func newRowCheck(want []uint64) *rowCheck {
	return &rowCheck{want: want, isRight: make([]bool, len(want))}
}

func (c *rowCheck) see(result []byte) {
	if len(result) != 16 {
		return
	}
	n, row := binary.BigEndian.Uint64(result), binary.BigEndian.Uint64(result[8:])
	if n < uint64(len(c.want)) && c.want[n] == row && !c.isRight[n] {
		c.isRight[n] = true
		c.right++
	}
}

// wrong returns how many records have another row, or no result.
func (c *rowCheck) wrong() int64 { return int64(len(c.want) - c.right) }
