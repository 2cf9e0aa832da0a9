package lenient

import (
	"bytes"
	"fmt"

	"github.com/kolkstreams/kolk/internal/notice"
)

// placeholder is what Debezium writes for a large text that an update has left unchanged.
var placeholder = []byte("__debezium_unavailable_value")

// checkPlaceholder looks at every record, because few have a placeholder: a sample would miss them.
func (r *Reader) checkPlaceholder(src []byte) {
	if !bytes.Contains(src, placeholder) || r.hadPlaceholder.Load() {
		return
	}
	r.hadPlaceholder.Store(true)
	r.topic.NoticeOf(notice.Placeholder, "placeholder",
		fmt.Sprintf("a record has %s, which Debezium writes for an unchanged large column; if %v reads that column, "+
			"this text replaces its value", placeholder, r.typ),
		"let the database log whole rows, in PostgreSQL with REPLICA IDENTITY FULL")
}
