package query

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"github.com/kolkstreams/kolk/internal/state"
)

// cursor is the place of an entry in a range of a key-value store. A range goes through the
// partitions in order, and through each by encoded key.
type cursor struct {
	partition int32
	key       []byte
}

func (c cursor) String() string {
	return fmt.Sprintf("%d.%s", c.partition, base64.RawURLEncoding.EncodeToString(c.key))
}

// parseCursor reads the result of String. The empty text is the beginning.
func parseCursor(text string) (cursor, error) {
	if text == "" {
		return cursor{}, nil
	}
	number, encoded, ok := strings.Cut(text, ".")
	partition, badNumber := strconv.ParseUint(number, 10, 31)
	key, badKey := base64.RawURLEncoding.DecodeString(encoded)
	if !ok || badNumber != nil || badKey != nil {
		return cursor{}, fmt.Errorf("%w: cursor: copy it from the last line of the page before, or leave it empty",
			state.ErrQuestion)
	}
	return cursor{int32(partition), key}, nil
}

// page is a view whose ranges begin at a cursor.
type page struct {
	view
	from cursor
	last cursor // of the entry that was visited last
}

func (p *page) Ask(ctx context.Context, partition int32, q *state.Question, visit func(state.Found) bool) error {
	if q.Op != state.OpRange {
		return p.view.Ask(ctx, partition, q, visit)
	}
	if partition < p.from.partition {
		return nil
	}
	rest := *q
	if partition == p.from.partition && bytes.Compare(p.from.key, q.From) > 0 {
		rest.From = p.from.key
	}
	return p.view.Ask(ctx, partition, &rest, func(f state.Found) bool {
		p.last = cursor{partition, append(p.last.key[:0], f.Key...)}
		return visit(f)
	})
}
