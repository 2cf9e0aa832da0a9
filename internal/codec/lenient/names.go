package lenient

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kolkstreams/kolk/internal/codec/fold"
	"github.com/kolkstreams/kolk/internal/codec/shape"
)

// matches reports whether a name is another spelling of a field's. A tag says where delimiters
// stand. A name that is hidden, by a leading underscore as MongoDB's _id, is no part of the data.
func (r *rules) matches(f *shape.Member, name string, isHidden bool) bool {
	if f.AnyCase || r.anyDelimiter || !f.Tagged && !isHidden {
		return !f.OneCase && fold.Equal(f.Name, name)
	}
	return !f.OneCase && strings.EqualFold(f.Name, name)
}

// mayHaveHidden reports whether a string of the text begins with an underscore.
func mayHaveHidden(text []byte) bool {
	for {
		i := bytes.IndexByte(text, '_')
		if i < 0 || i > 0 && text[i-1] == '"' {
			return i > 0
		}
		text = text[i+1:]
	}
}

func (r *rules) hasField(is func(shape.Member) bool) bool {
	return slices.ContainsFunc(r.nodes, func(n shape.Node) bool { return slices.ContainsFunc(n.Members, is) })
}

func hasName(n *shape.Node, name string) bool {
	return slices.ContainsFunc(n.Members, func(m shape.Member) bool { return fold.Equal(m.Name, name) })
}

func namesOf(n *shape.Node) (names []string) {
	for _, m := range n.Members {
		names = append(names, m.Name)
	}
	return names
}

// listed is how many names a notice shows.
const listed = 20

func list(names []string) string {
	if len(names) > listed {
		return list(names[:listed]) + " and more"
	}
	return fmt.Sprintf("%.60q", names)
}

// nameIndex has the fields of a type at all levels, by the sum of the weights of their names.
type nameIndex [256][]*shape.Member

// weights are equal for bytes that fold.Equal takes as equal. Where a byte alone does not tell, the
// weight is unclear.
var weights = func() (w [256]uint64) {
	for c := range w {
		if c >= utf8.RuneSelf || c == '\\' {
			w[c] = unclear
		} else if lower := uint64(c | 0x20); !fold.IsDelimiter(byte(c)) {
			w[c] = lower * lower * lower % 251
		}
	}
	return w
}()

const unclear = 1 << 32

func newNameIndex(nodes []shape.Node) *nameIndex {
	x := new(nameIndex)
	for i := range nodes {
		for _, m := range nodes[i].Members {
			var sum byte
			for _, c := range []byte(strings.ToLower(strings.ToUpper(m.Name))) { // the Kelvin sign is a k
				sum += byte(weights[c])
			}
			x[sum] = append(x[sum], &m)
		}
	}
	return x
}

// mayFold returns false only if no member of the text has a name of the type in another spelling.
// It is much faster than a parser, because it looks only at what stands before colons.
func (r *Reader) mayFold(text []byte) bool {
	for at := 0; ; at++ {
		i := bytes.IndexByte(text[at:], ':')
		if i < 0 {
			return false
		}
		at += i
		end := at - 1
		for end > 0 && text[end] <= ' ' {
			end--
		}
		if end < 1 || text[end] != '"' || text[end-1] == '\\' {
			continue
		}
		before, quote, sum := text[:end], end-1, uint64(0)
		for ; quote >= 0 && before[quote] != '"'; quote-- {
			sum += weights[before[quote]]
		}
		if sum >= unclear {
			return true
		}
		for _, own := range r.names[byte(sum)] {
			if name := before[quote+1:]; own.Name != string(name) && r.matches(own, string(name), text[quote+1] == '_') {
				return true
			}
		}
	}
}
