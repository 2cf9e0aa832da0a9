package chaos

import (
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ranksKept needs two levels of the index.
const ranksKept = 17

// ranks has the input of count, where each record has a number as its key. It counts the different
// numbers of each word, which all come twice. It also finds the least of the word's best scores.
//
//	in -> by word -> twice -> count distinct -> out
//	              -> top -> by word -> minimum -> least
type ranks struct {
	count
	best map[string][]int64
}

func newRanks(application string, seed uint64) (Job, error) {
	return &ranks{count{app: application, keys: countKeys, random: rand.New(rand.NewPCG(seed, 1)),
		want: make(map[Row]Value)}, make(map[string][]int64)}, nil
}

func (j *ranks) least() string { return j.app + "-least" }

func (j *ranks) Outputs() map[string]Output {
	return map[string]Output{
		j.out():   {Rule: Counted, Changelog: j.app + "-counts-changelog"},
		j.least(): {Rule: Totals, Changelog: j.app + "-minima-changelog"},
	}
}

func (j *ranks) Internal() []string { return append(j.count.Internal(), j.app+"-minima-repartition") }

func (j *ranks) Tasks(partitions int32) int { return 3 * int(partitions) }

// scoreOf scatters the numbers of records.
func scoreOf(number string) int64 {
	n, _ := strconv.ParseInt(number, 10, 64)
	return 1 + n*7919%10_007
}

func (j *ranks) Topology(m Meter) (*topology.Topology, error) {
	b := topology.NewUnordered()
	numbers := b.Stream(topology.NewTopic(j.in(), serde.String(), serde.String())).
		Map(func(number, word string) (string, string) { return word, number }).
		Repartition("by-word").
		ProcessValues("meter", func() *metered { return &metered{m: m, keys: j.keys} })
	numbers.FlatMapValues(func(number string) iter.Seq[string] { return slices.Values([]string{number, number}) }).
		GroupByKey().
		CountDistinct("counts", store.FiniteKeys(100_000_000), func(number string) string { return number }).
		To(topology.NewTopic(j.out(), serde.String(), serde.Int64()))
	minima := topology.Top(numbers.GroupByKey(), "best", store.FiniteKeys(countKeys), ranksKept, scoreOf).Slots().
		GroupBy(func(s topology.Slot[string], number string) (string, string) { return s.Key, number }).
		Min("minima", store.FiniteKeys(countKeys*ranksKept), scoreOf)
	minima.Stream().Peek(func(string, int64) { m.Seen(j.keys) })
	minima.To(topology.NewTopic(j.least(), serde.String(), serde.Int64()))
	return b.Build()
}

func (j *ranks) Add(r *kgo.Record) error {
	word := string(r.Value)
	best := append(j.best[word], scoreOf(string(r.Key)))
	slices.Sort(best)
	j.best[word] = best[max(0, len(best)-ranksKept):]
	j.want[Row{j.least(), word}] = Value{N: j.best[word][0]}
	return j.count.Add(r)
}

// Slots has one more counter than count, for the updates of all minima.
func (j *ranks) Slots() int { return j.keys + 1 }

func (j *ranks) Slot(r Row) int {
	if r.Output == j.least() {
		return j.keys
	}
	return j.count.Slot(r)
}
