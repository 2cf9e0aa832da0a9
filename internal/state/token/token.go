// Package token has the text form of marks, and carries it down a query. A token has a part for
// each partition, with commas between them:
//
//	topic:id:partition:offset
//
// The id is in base64url, as Kafka's tools print it, or empty. The offset is that of the record.
package token

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/kolkstreams/kolk/internal/state"
)

// MaxBytes limits a token, which may come from anywhere.
const MaxBytes = 1 << 20

// Format returns the token of some marks.
func Format(marks []state.Mark) string {
	var parts []string
	for _, m := range Merge(marks) {
		id := ""
		if m.ID != [16]byte{} {
			id = base64.RawURLEncoding.EncodeToString(m.ID[:])
		}
		parts = append(parts, fmt.Sprintf("%s:%s:%d:%d", m.Topic, id, m.Partition, m.Next-1))
	}
	return strings.Join(parts, ",")
}

// Merge returns the last mark of each partition.
func Merge(lists ...[]state.Mark) []state.Mark {
	byPlace := func(a, b state.Mark) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), slices.Compare(a.ID[:], b.ID[:]), cmp.Compare(a.Partition, b.Partition))
	}
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b state.Mark) int { return cmp.Or(byPlace(a, b), cmp.Compare(b.Next, a.Next)) })
	return slices.CompactFunc(all, func(a, b state.Mark) bool { return byPlace(a, b) == 0 })
}

// Parse returns the marks of a token. White space around parts, and empty parts, do not count.
func Parse(text string) (marks []state.Mark, err error) {
	if len(text) > MaxBytes {
		return nil, fmt.Errorf("%w: it has %d bytes, and the limit is %d", state.ErrToken, len(text), MaxBytes)
	}
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		m, ok := parsePart(part)
		if !ok {
			return nil, fmt.Errorf("%w: %.80q does not have the form topic:id:partition:offset; "+
				"pass the result of Send unchanged", state.ErrToken, part)
		}
		marks = append(marks, m)
	}
	return Merge(marks), nil
}

func parsePart(part string) (m state.Mark, ok bool) {
	f := strings.SplitN(part, ":", 4)
	if len(f) != 4 || f[0] == "" || state.BadName(f[0], 249) != "" {
		return m, false
	}
	id, badID := base64.RawURLEncoding.DecodeString(strings.TrimRight(f[1], "="))
	partition, badPartition := strconv.ParseUint(f[2], 10, 31)
	offset, badOffset := strconv.ParseUint(f[3], 10, 62)
	m = state.Mark{Topic: f[0], Partition: int32(partition), Next: int64(offset) + 1}
	copy(m.ID[:], id)
	return m, cmp.Or(badID, badPartition, badOffset) == nil && (len(id) == 0 || len(id) == len(m.ID))
}

// Check returns an error unless a mark fits a topic with an id and a number of partitions.
func Check(m state.Mark, id [16]byte, partitions int32) error {
	switch {
	case m.ID != id && m.ID != [16]byte{}:
		return fmt.Errorf("%w: topic %s has another id: the token is of another cluster, or of a topic that was deleted; "+
			"read without it", state.ErrToken, m.Topic)
	case m.Partition >= partitions:
		return fmt.Errorf("%w: the application reads no partition %d of topic %s; pass the result of Send unchanged",
			state.ErrToken, m.Partition, m.Topic)
	}
	return nil
}

// CheckEnd returns an error if a mark is beyond the end of its partition.
func CheckEnd(m state.Mark, end int64) error {
	if m.Next <= end {
		return nil
	}
	return fmt.Errorf("%w: offset %d is beyond the end of %s/%d, whose next offset is %d: "+
		"the token was changed, or the topic has lost records", state.ErrToken, m.Next-1, m.Topic, m.Partition, end)
}

// Wait is the token of a context.
type Wait struct {
	Marks []state.Mark
	Err   error // of Parse
	// Followed keeps what a query has found out for a store, so that each partition need not.
	Followed sync.Map
}

type key struct{}

// With adds a token to that of a context.
func With(ctx context.Context, text string) context.Context {
	w := new(Wait)
	if w.Marks, w.Err = Parse(text); len(w.Marks) == 0 && w.Err == nil {
		return ctx
	}
	if outer := Of(ctx); outer != nil {
		w.Marks, w.Err = Merge(outer.Marks, w.Marks), cmp.Or(outer.Err, w.Err)
	}
	return context.WithValue(ctx, key{}, w)
}

// Of returns nil if a context has no token.
func Of(ctx context.Context) *Wait {
	w, _ := ctx.Value(key{}).(*Wait)
	return w
}
