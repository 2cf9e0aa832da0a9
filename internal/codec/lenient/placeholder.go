package lenient

import (
	"bytes"
	"fmt"

	"github.com/kolkstreams/kolk/internal/notice"
)

// placeholder is what Debezium writes for a large text that an update has left unchanged.
const placeholder = "__debezium_unavailable_value"

// placeholderPositions has, for each byte, a bit for each position in the placeholder with it.
var placeholderPositions = func() (bits [256]uint32) {
	for i, b := range []byte(placeholder) {
		bits[b] |= 1 << i
	}
	return bits
}()

// hasPlaceholder probes three bytes at a time, at a distance that no placeholder can slip through.
// bytes.Contains alone stops at every underscore, which is slow with names in snake case.
func hasPlaceholder(src []byte) bool {
	first := bytes.IndexByte(src, placeholder[0]) // even faster over long text without underscores
	if first < 0 {
		return false
	}
	bits := &placeholderPositions
	for i := first + len(placeholder) - 1; i < len(src); i += len(placeholder) - 2 {
		isPart := bits[src[i-2]]&(bits[src[i-1]]>>1)&(bits[src[i]]>>2) != 0
		if !isPart {
			continue
		}
		around := src[i+1-len(placeholder) : min(len(src), i-2+len(placeholder))]
		if bytes.Contains(around, []byte(placeholder)) {
			return true
		}
	}
	return false
}

// checkPlaceholder looks at every record, because few have a placeholder: a sample would miss them.
func (r *Reader) checkPlaceholder(src []byte) {
	if !hasPlaceholder(src) || r.hadPlaceholder.Load() {
		return
	}
	r.hadPlaceholder.Store(true)
	r.topic.NoticeOf(notice.Placeholder, "placeholder",
		fmt.Sprintf("a record has %s, which Debezium writes for an unchanged large column; if %v reads that column, "+
			"this text replaces its value", placeholder, r.typ),
		"let the database log whole rows, in PostgreSQL with REPLICA IDENTITY FULL")
}
