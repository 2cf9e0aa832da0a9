package badgerstore

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
)

const (
	levelRatio = 8  // of the sizes of two levels
	mostRuns   = 64 // tables of the first level in one compaction; each needs a buffer
	// detourBytes can be compacted in the time that a scan needs to look into one more table.
	detourBytes  = 2 << 10
	leastCost    = 500 << 10 // of a compaction, however small its tables are
	largestTable = 64 << 20
)

// tableSize returns the size of new tables in a database of the given size. Each table is an open
// file and a mapping, and a compaction of a later level needs room on the disk for about ten.
func (c *Config) tableSize(database int64) int64 {
	return min(max(database, cmp.Or(c.baseLevel, baseLevel))/16, largestTable)
}

func sizeOf(tables []*table.Table) (n int64) {
	for _, t := range tables {
		n += t.Size()
	}
	return n
}

// compaction merges tables into a later level. The levels in between are empty.
type compaction struct {
	all      pinned // the tables of the database at its beginning
	from, to int
	inputs   pinned
}

// weigh returns the sizes of the tables between the first and the last level, with the bytes that
// their deletes may free. By size alone, deletes would never go down.
func (g *guard) weigh(all pinned) (map[*table.Table]int64, error) {
	weights, last := make(map[*table.Table]int64), len(all)-1
	for _, t := range all[1:last].flat() {
		file, err := g.of(t)
		if err != nil {
			return nil, err
		}
		weights[t] = t.Size()
		below := within(all[last], firstKey(t), lastKey(t))
		if file.Deletes > 0 && len(below) > 0 && t.MaxVersion() <= g.oldestRead.Load() {
			sample := below[len(below)/2]
			other, err := g.of(sample)
			if err != nil {
				return nil, err
			}
			weights[t] += min(file.Deletes*sample.Size()/max(other.Rows, 1), sizeOf(below))
		}
	}
	return weights, nil
}

// baseOf returns the level into which the first one is merged.
func baseOf(all pinned, o *badger.Options) int {
	base := len(all) - 1
	for i, limit := base-1, sizeOf(all[base]); i > 0; i-- {
		// The first level passes no table, and a level of up to four times its size is cheap enough.
		if len(all[i]) > 0 || limit > max(o.BaseLevelSize, 4*sizeOf(all[0])) {
			base = i
		}
		limit /= levelRatio
	}
	return base
}

// nextCompaction returns the one that is needed most, or nil. The first level is full with its
// number of tables, or once scans have spent as much on detours through it as its compaction costs.
func nextCompaction(all pinned, weights map[*table.Table]int64, o *badger.Options, detours int64) *compaction {
	last, runs := len(all)-1, o.NumLevelZeroTables
	base, fullest, most, mostBySize := baseOf(all, o), 0, 0.0, 0.0
	for i, limit := last-1, sizeOf(all[last]); i > 0; i-- {
		limit /= levelRatio
		mostBySize = max(mostBySize, float64(sizeOf(all[i]))/float64(limit+1))
		var weight int64
		for _, t := range all[i] {
			weight += weights[t]
		}
		if share := float64(weight) / float64(limit+1); share > most {
			fullest, most = i, share
		}
	}
	if len(all[0]) >= runs && float64(len(all[0])) >= mostBySize*float64(runs) ||
		most < 1 && len(all[0]) > 0 && detours*detourBytes > max(leastCost, sizeOf(all[0])+sizeOf(all[base])) {
		return newCompaction(all, 0, base, all[0][max(0, len(all[0])-mostRuns):]...)
	}
	if most < 1 {
		return nil
	}
	return newCompaction(all, fullest, fullest+1, cheapest(all[fullest], all[fullest+1], weights))
}

// nextCleaning returns the compaction of one table of the last level, or nil. Deletes get there
// with their rows while a read needs these, and no later table may ever overlap them.
// Each call opens one table at most, so that a large store does not read all its indexes at once.
// So after an open, it may take a checkpoint for each table to find all deletes.
func (g *guard) nextCleaning(all pinned) (*compaction, error) {
	last, mayOpen := len(all)-1, true
	for _, t := range all[last] {
		_, isOpen := g.files.Load(t)
		if t.MaxVersion() > g.oldestRead.Load() || !isOpen && !mayOpen {
			continue
		}
		mayOpen = mayOpen && isOpen
		file, err := g.of(t)
		if err != nil {
			return nil, err
		}
		if file.Deletes > file.Rows/4 {
			return newCleaning(all, t), nil
		}
	}
	return nil, nil
}

// newCleaning returns the compaction that rewrites a table of the last level.
func newCleaning(all pinned, t *table.Table) *compaction {
	last := len(all) - 1
	c := &compaction{all: all, from: last - 1, to: last, inputs: make(pinned, len(all))}
	c.inputs[last] = []*table.Table{t}
	return c
}

// choose returns the next compaction, or nil.
func (g *guard) choose(all pinned) (*compaction, error) {
	weights, err := g.weigh(all)
	if err != nil {
		return nil, err
	}
	if c := nextCompaction(all, weights, &g.options, g.detours.Load()); c != nil {
		return c, nil
	}
	if c := g.sweeps.next(all, baseOf(all, &g.options), g.oldestRead.Load()); c != nil {
		return c, nil
	}
	return g.nextCleaning(all)
}

// cheapest returns the table that overlaps the fewest bytes below for its weight.
func cheapest(tables, below []*table.Table, weights map[*table.Table]int64) *table.Table {
	cost := func(t *table.Table) float64 {
		return float64(sizeOf(within(below, firstKey(t), lastKey(t)))) / float64(weights[t])
	}
	return slices.MinFunc(tables, func(a, b *table.Table) int { return cmp.Compare(cost(a), cost(b)) })
}

// fromKey leaves out the tables of a sorted level that end before a key.
func fromKey(tables []*table.Table, key []byte) []*table.Table {
	return tables[sort.Search(len(tables), func(i int) bool { return bytes.Compare(lastKey(tables[i]), key) >= 0 }):]
}

// within returns the tables of a sorted level that may have rows with first <= key <= last.
func within(tables []*table.Table, first, last []byte) []*table.Table {
	tables = fromKey(tables, first)
	return tables[:sort.Search(len(tables), func(i int) bool { return bytes.Compare(firstKey(tables[i]), last) > 0 })]
}

func newCompaction(all pinned, from, to int, upper ...*table.Table) *compaction {
	c := &compaction{all: all, from: from, to: to, inputs: make(pinned, len(all))}
	low := firstKey(slices.MinFunc(upper, byFirstKey))
	high := lastKey(slices.MaxFunc(upper, func(a, b *table.Table) int { return bytes.Compare(lastKey(a), lastKey(b)) }))
	c.inputs[from], c.inputs[to] = upper, within(all[to], low, high)
	return c
}

func byFirstKey(a, b *table.Table) int { return bytes.Compare(firstKey(a), firstKey(b)) }

// mayBeBelow reports whether a level after that of the outputs may have a key.
func (c *compaction) mayBeBelow(key []byte) bool {
	return slices.ContainsFunc(c.all[c.to+1:], func(l []*table.Table) bool { return len(within(l, key, key)) > 0 })
}

// limitFrom returns the key at which a new table ends if it begins with key, or nil. One that lay
// over more tables would make its own compaction too large.
func (c *compaction) limitFrom(key []byte) []byte {
	if c.to+1 < len(c.all) {
		if below := fromKey(c.all[c.to+1], key); len(below) > levelRatio {
			return firstKey(below[levelRatio])
		}
	}
	return nil
}
