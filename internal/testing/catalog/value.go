//go:build scenarios

package catalog

import (
	"fmt"
	"math/bits"
	"strings"
)

// All keys are strings and all values int64, so any entry can follow any other. A value has two
// halves. The upper one is a set of marks, which stays the same if a record counts twice. The lower
// one is a sum, which then grows. Functions decide by keys and marks alone. So a result that is
// right under at-least-once has the marks of the batch, and at least its sum. A count is a value
// without marks.

func valueOf(marks, sum uint32) int64 { return int64(marks)<<32 | int64(sum) }
func marksOf(v int64) uint32          { return uint32(v >> 32) }
func sumOf(v int64) uint32            { return uint32(v) }

var keys = strings.Split("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMN", "")

// usualKeys is how many of the keys most cases have.
const usualKeys = 7

func hash(key string, numbers ...uint64) uint64 {
	h := uint64(len(key))
	mix := func(n uint64) {
		h = (h ^ n + 0x9e3779b97f4a7c15) * 0xbf58476d1ce4e5b9
		h ^= h >> 29
	}
	for i := range len(key) {
		mix(uint64(key[i]))
	}
	for _, n := range numbers {
		mix(n)
	}
	mix(0)
	return h >> 8
}

// combine is associative and commutative.
func combine(a, b int64) int64 { return valueOf(marksOf(a)|marksOf(b), sumOf(a)+sumOf(b)) }

func add(_ string, v, sum int64) int64 { return combine(sum, v) }
func step(v int64) int64               { return valueOf(bits.RotateLeft32(marksOf(v), 1), sumOf(v)+1) }

func stepWithKey(k string, v int64) int64 {
	if k == "" { // the key is null
		return step(v)
	}
	return combine(step(v), int64(k[0]))
}

// coarse has only two values, so many updates of a row leave it as it is.
func coarse(v int64) int64 { return valueOf(1<<(score(v)%2), 1) }

// pair is the result of joins. A side that is missing gives other marks.
func pair(l, r *int64) int64 {
	h, sum := uint64(0), uint32(0)
	for _, v := range []*int64{l, r} {
		if h = hash("", h); v != nil {
			h, sum = hash("", h, uint64(marksOf(*v))), sum+sumOf(*v)
		}
	}
	return valueOf(1<<(h%32)|1<<(h>>5%32), sum)
}

func innerPair(l, r int64) int64       { return pair(&l, &r) }
func leftPair(l int64, r *int64) int64 { return pair(&l, r) }

const mostWeight = 997

// weight is a small number above zero that stands for v.
func weight(v int64) int64 { return int64(1 + hash("", uint64(v))%mostWeight) }

// enrich is the result of a look-up. Which row it finds depends on timing, so the marks stay.
func enrich(v int64, row *int64) int64 {
	if row == nil {
		return v
	}
	return combine(v, weight(*row))
}

func innerEnrich(v, row int64) int64 { return enrich(v, &row) }

func score(v int64) int64  { return int64(hash("", uint64(marksOf(v))) % 16) }
func member(v int64) int64 { return score(v) % 5 }

// foldList depends on the order of the list.
func foldList(list []int64) (v int64) {
	for i, x := range list {
		v = combine(v, valueOf(marksOf(x), sumOf(x)*uint32(i+1)))
	}
	return v
}

// rec is a record, an update or a row, as the models see it.
type rec struct {
	name
	value, time int64
	isDelete    bool
	origin      int // the number of the input record that it follows from at once; 0 if unknown
}

// name is a key with its window, if it has one.
type name struct {
	key        string
	start, end int64
}

func (r rec) with(value int64) rec { r.value = value; return r }

func (r rec) withoutOrigin() rec { r.origin = 0; return r }

func (n name) String() string {
	if n.end == 0 {
		return n.key
	}
	return fmt.Sprintf("%s[%s,%s]", n.key, clockText(n.start), clockText(n.end))
}

func (r rec) String() string {
	if r.isDelete {
		return fmt.Sprintf("%v=null@%s", r.name, clockText(r.time))
	}
	return fmt.Sprintf("%v=%d#%x@%s", r.name, int32(r.value), marksOf(r.value), clockText(r.time))
}

// clockText is a time in seconds since the input began.
func clockText(t int64) string {
	if t > liveEpoch-month {
		t -= liveEpoch - epoch
	}
	return fmt.Sprint(float64(t-epoch) / 1000)
}
