//go:build scenarios

package catalog

import (
	"fmt"
	"slices"
	"sort"
	"strings"
)

// want is one result, or one row, that a model expects.
type want struct {
	// options are what it may be, depending on order. They have the same name.
	options []rec
	// most makes it a range: from the only option up to these marks, this sum and this time.
	most       *rec
	isOptional bool
	isTimeless bool  // its time depends on order
	due        int64 // it must have come once the operator's clock is here
	isSorted   bool  // the options are in the order of their times
	isEarlyToo bool  // it may also come before it is due
	gone       int64 // a row must have been deleted once the clock is here; 0 if it stays
}

func exactly(r rec) want { return want{options: []rec{r}, due: always} }

func (w want) at(due int64) want { w.due = due; return w }

func (w want) optionalIf(is bool) want { w.isOptional = w.isOptional || is; return w }

// origin returns that of all options, or 0 if they differ.
func (w want) origin() int {
	if slices.ContainsFunc(w.options, func(r rec) bool { return r.origin != w.options[0].origin }) {
		return 0
	}
	return w.options[0].origin
}

func (w want) isCertain() bool { return len(w.options) == 1 && w.most == nil && !w.isOptional }

// fits compares a result with the options.
func (w want) fits(r rec) bool {
	options := w.options
	if w.isSorted && !w.isTimeless && w.most == nil { // there can be thousands
		from := func(t int64) int { return sort.Search(len(options), func(i int) bool { return options[i].time >= t }) }
		options = options[from(r.time):from(r.time+1)]
	}
	for _, least := range options {
		most := least
		if w.most != nil {
			most = *w.most
		}
		marks, sum := marksOf(r.value), sumOf(r.value)
		if r.name == least.name && !least.isDelete && (w.isTimeless || least.time <= r.time && r.time <= most.time) &&
			marksOf(least.value)&^marks == 0 && marks&^marksOf(most.value) == 0 &&
			sumOf(least.value) <= sum && sum <= sumOf(most.value) {
			return true
		}
	}
	return false
}

func (w want) String() string {
	var options []string
	for _, r := range w.options[:min(len(w.options), 4)] {
		if text := r.String(); w.isTimeless {
			options = append(options, text[:strings.LastIndex(text, "@")])
		} else {
			options = append(options, text)
		}
	}
	s := strings.Join(options, " or ")
	if len(w.options) > 4 {
		s += " or others"
	}
	if w.most != nil {
		s = fmt.Sprint("from ", s, " to ", *w.most)
	}
	if w.isOptional {
		s += " or none"
	}
	return s
}

// matching gives as many results as possible a want of their own.
type matching struct {
	fitting  [][]int // the wants of each result
	resultOf []int   // by want; -1 if it has none
	visited  []int
}

// match returns the result of each want, and the first result that has no want, or -1. Only the
// wants for which counts is true take part.
func match(wants []want, results []rec, counts func(want) bool) (m matching, extra int) {
	type place struct {
		name
		time int64
	}
	index := map[place][]int{}
	m = matching{make([][]int, len(results)), make([]int, len(wants)), make([]int, len(wants))}
	for i, w := range wants {
		m.resultOf[i] = -1
		p := place{w.options[0].name, w.options[0].time}
		if w.most != nil || w.isTimeless || w.options[len(w.options)-1].time != p.time {
			p.time = always
		}
		if counts(w) {
			index[p] = append(index[p], i)
		}
	}
	extra = -1
	type look struct {
		place
		value int64
	}
	known := map[look][]int{} // joins of a stream with itself send many equal results
	for i, r := range results {
		key := look{place{r.name, r.time}, r.value}
		if known[key] == nil {
			for _, j := range slices.Concat(index[key.place], index[place{r.name, always}]) {
				if wants[j].fits(r) {
					known[key] = append(known[key], j)
				}
			}
		}
		m.fitting[i] = known[key]
		isPlaced := m.place(i, i+1)
		if !isPlaced && extra < 0 {
			extra = i
		}
	}
	return m, extra
}

// place finds a want for a result, and moves other results if it must.
func (m *matching) place(result, round int) bool {
	for _, j := range m.fitting[result] {
		if m.resultOf[j] < 0 {
			m.resultOf[j] = result
			return true
		}
	}
	for _, j := range m.fitting[result] {
		if m.visited[j] != round {
			if m.visited[j] = round; m.place(m.resultOf[j], round) {
				m.resultOf[j] = result
				return true
			}
		}
	}
	return false
}
