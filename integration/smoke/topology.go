package smoke

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk/integration/chaos"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// program is a topology that chaos runs.
type program struct {
	build         func() (*topology.Topology, error)
	subtopologies int
}

// Tasks implements chaos.Program.
func (p program) Tasks(partitions int32) int { return p.subtopologies * int(partitions) }

// Topology implements chaos.Program. The judges count the updates, so the meter is not needed.
func (p program) Topology(chaos.Meter) (*topology.Topology, error) { return p.build() }

// Slots implements chaos.Program.
func (p program) Slots() int { return 1 }

// rows bounds every table. There are 20 keys in one topology, and as many articles and comments as
// the input has in the other.
var rows = store.FiniteKeys(100_000)

const (
	day = 24 * time.Hour
	// flush is the key of the last records, which are two days younger than the others and close
	// their windows.
	flush = "flush"
)

// numbers aggregates numbers by key in windows, and joins the tables that come of them:
//
//	data -> echo
//	     -> min, max, sum, cnt          in windows of days
//	     -> sws-raw, sws-suppressed     sums in windows of seconds
//	max, min -> dif
//	sum, cnt -> avg
//	     cnt -> tagg                    how many keys have a count
//
// The judge counts on one window a key for each of min, max, sum and cnt.
func numbers() (*topology.Topology, error) {
	b := topology.NewUnordered()
	source := b.Stream(ints("data"))
	source.Filter(notFlush).To(ints("echo"))
	data := source.FilterValues(func(v int32) bool { return v != math.MaxInt32 }).GroupByKey()

	least := data.Windowed(window.Tumbling(day).Grace(time.Minute).Retain(25*time.Hour)).
		AggregateFrom("uwin-min", serde.Int32(), func() int32 { return math.MaxInt32 },
			func(_ string, v, least int32) int32 { return min(v, least) })
	inText(least.Stream()).To(ints("min-raw"))
	inText(least.Suppress("min-suppress", topology.UntilWindowCloses()).Stream()).To(ints("min-suppressed"))
	byKey(least).To(ints("min"))

	sums := data.Windowed(window.Hopping(2*time.Second, time.Second).Grace(30*time.Second)).
		Reduce("sws", func(sum, v int32) int32 { return sum + v })
	inText(sums.Stream()).To(ints("sws-raw"))
	inText(sums.Final()).To(ints("sws-suppressed"))

	days := data.Windowed(window.Tumbling(2 * day))
	byKey(days.AggregateFrom("uwin-max", serde.Int32(), func() int32 { return math.MinInt32 },
		func(_ string, v, most int32) int32 { return max(v, most) })).To(ints("max"))
	byKey(days.Aggregate("win-sum", serde.Int64(),
		func(_ string, v int32, sum int64) int64 { return sum + int64(v) })).To(longs("sum"))
	byKey(days.Count("uwin-cnt")).To(longs("cnt"))

	minTable, maxTable := b.Table("min-table", ints("min"), rows), b.Table("max-table", ints("max"), rows)
	sumTable, cntTable := b.Table("sum-table", longs("sum"), rows), b.Table("cnt-table", longs("cnt"), rows)
	maxTable.Join(minTable, func(most, least int32) int32 { return most - least }).To(ints("dif"))
	sumTable.Join(cntTable, func(sum, n int64) float64 { return float64(sum) / float64(n) }).
		To(topology.NewTopic("avg", serde.String(), serde.Float64()))
	cntTable.GroupBy(func(_ string, n int64) (string, int64) { return strconv.FormatInt(n, 10), 1 }).
		Aggregate("cnt-by-cnt", serde.Int64(), rows,
			func(_ string, v, n int64) int64 { return n + v },
			func(_ string, v, n int64) int64 { return n - v }).
		To(longs("tagg"))
	return b.Build()
}

func ints(name string) topology.Topic[string, int32] {
	return topology.NewTopic(name, serde.String(), serde.Int32())
}

func longs(name string) topology.Topic[string, int64] {
	return topology.NewTopic(name, serde.String(), serde.Int64())
}

func notFlush[V any](k string, _ V) bool { return k != flush }

// byKey drops the windows from the keys of a table.
func byKey[V any](t topology.WindowTable[string, V]) topology.Stream[string, V] {
	return t.Stream().ByKey(func(_ window.Key[string], v V) V { return v }).Filter(notFlush)
}

// inText writes keys and their windows as Java's Windowed.toString does.
func inText(s topology.WindowStream[string, int32]) topology.Stream[string, int32] {
	return s.Filter(func(k window.Key[string], _ int32) bool { return k.Key != flush }).
		Map(func(k window.Key[string], v int32) (string, int32) {
			return fmt.Sprintf("[%s@%d/%d]", k.Key, k.Start().UnixMilli(), k.End().UnixMilli()), v
		})
}

// articles joins articles with the number of their comments, and comments by foreign key with the
// beginning of their article:
//
//	in-article, in-comment -> out-augmented-article, out-augmented-comment
//
// Values stay the bytes that the judge writes, big-endian, as the results only add to them:
//
//	article: key (4) | time (8) | length (4) | text
//	comment: key (4) | time (8) | length (4) | text | article's key (4)
func articles() (*topology.Topology, error) {
	b := topology.NewUnordered()
	topic := func(name string) topology.Topic[int32, []byte] {
		return topology.NewTopic(name, serde.Int32(), serde.Bytes())
	}
	articles := b.Table("articles", topic("in-article"), rows)
	comments := b.Table("comments", topic("in-comment"), rows)

	counts := comments.GroupBy(func(_ int32, comment []byte) (int32, int16) { return articleOf(comment), 1 }).
		Count("comment-counts", rows)
	articles.LeftJoin(counts, withCount).To(topic("out-augmented-article"))
	byArticle := func(_ int32, comment []byte) (int32, bool) { return articleOf(comment), true }
	comments.JoinForeign("article-of-comment", articles, byArticle, withPrefix).To(topic("out-augmented-comment"))
	return b.Build()
}

func articleOf(comment []byte) int32 { return int32(binary.BigEndian.Uint32(comment[len(comment)-4:])) }

// withCount adds the number of comments (8).
func withCount(article []byte, comments *int64) []byte {
	var n int64
	if comments != nil {
		n = *comments
	}
	return binary.BigEndian.AppendUint64(slices.Clone(article), uint64(n))
}

// withPrefix adds the first letters of the article: length (4) | text.
func withPrefix(comment, article []byte) []byte {
	text := article[16:]
	text = text[:min(10, len(text))]
	return append(binary.BigEndian.AppendUint32(slices.Clone(comment), uint32(len(text))), text...)
}
