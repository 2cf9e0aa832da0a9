package scratch

import (
	"bytes"
	"iter"
	"slices"
	"sort"

	"github.com/kolkstreams/kolk/internal/state"
)

// sorted are rows in ascending order. A nil value is a delete.
type sorted interface {
	length() int
	row(i int) (key, value []byte)
}

type batch []state.Row

func (b batch) length() int                   { return len(b) }
func (b batch) row(i int) (key, value []byte) { return b[i].Key, b[i].Value }

// search returns the number of rows before a key, or ifNil.
func search(s sorted, key []byte, ifNil int) int {
	if key == nil {
		return ifNil
	}
	return sort.Search(s.length(), func(i int) bool {
		k, _ := s.row(i)
		return bytes.Compare(k, key) >= 0
	})
}

// merge is a scan over several sources. If they share a key, the last source wins.
type merge struct {
	from, to     []byte
	step         int // 1, or -1 in reverse
	keepsDeletes bool
}

type cursor struct {
	sorted
	at, left   int
	key, value []byte
}

func (m merge) open(all []cursor, s sorted) []cursor {
	c := cursor{sorted: s, at: search(s, m.from, 0)}
	if c.left = search(s, m.to, s.length()) - c.at; c.left <= 0 {
		return all
	}
	if m.step < 0 {
		c.at += c.left - 1
	}
	c.key, c.value = s.row(c.at)
	return append(all, c)
}

func (m merge) rows(runs []*run, newest batch) iter.Seq2[[]byte, []byte] {
	return func(visit func(key, value []byte) bool) {
		all := make([]cursor, 0, 8)
		for _, r := range runs {
			all = m.open(all, r)
		}
		for all = m.open(all, newest); len(all) > 0; {
			next, isReplaced := 0, false
			for i := 1; i < len(all); i++ {
				if order := bytes.Compare(all[i].key, all[next].key) * m.step; order < 0 {
					next, isReplaced = i, false
				} else if order == 0 {
					isReplaced = true
				}
			}
			c := &all[next]
			if !isReplaced && (c.value != nil || m.keepsDeletes) && !visit(c.key, c.value) {
				return
			}
			if c.at, c.left = c.at+m.step, c.left-1; c.left == 0 {
				all = slices.Delete(all, next, next+1)
			} else {
				c.key, c.value = c.row(c.at)
			}
		}
	}
}
