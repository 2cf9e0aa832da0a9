package control

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster"
)

// Brokers cannot refuse a write that is late, so readers do. A record with this header is void if
// its key has an earlier record at the header's offset or after it, which the writer had not seen.
const seenHeader = "seen"

func (l *Log) guards(key string) bool {
	return slices.ContainsFunc(l.Guarded, func(g string) bool { return strings.HasPrefix(key+"/", g+"/") })
}

// admit notes a record of a guarded key, and reports whether it counts.
func admit(last map[string]cluster.Entry, k *kgo.Record) bool {
	before, has := last[string(k.Key)]
	last[string(k.Key)] = cluster.Entry{Value: slices.Clone(k.Value), Offset: k.Offset}
	return !has || !slices.ContainsFunc(k.Headers, func(h kgo.RecordHeader) bool {
		seen, err := strconv.ParseInt(string(h.Value), 10, 64)
		return h.Key == seenHeader && err == nil && before.Offset >= seen
	})
}

// Next returns the offset up to which Entries has the records.
func (l *Log) Next() int64 { return l.current().next }

// PutSince is Put, except for the guarded keys that somebody has written since Next returned seen.
// These keep their values, however late the write arrives. Entries tells which value holds.
func (l *Log) PutSince(ctx context.Context, seen int64, values map[string]any) error {
	encoded, err := l.encode(values)
	if err == nil {
		err = l.writeSince(ctx, seen, encoded)
	}
	if err != nil {
		return err
	}
	return l.Mend(ctx)
}

// Keep writes the value of a guarded key again, or its absence, so that writes which are still on
// their way are void.
func (l *Log) Keep(ctx context.Context, seen int64, key string) error {
	entries, _ := l.Entries()
	return l.writeSince(ctx, seen, map[string][]byte{key: entries[key].Value})
}

// EndsVoid reports whether the last record of a guarded key is void, and has another value.
func (l *Log) EndsVoid(key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reader != nil && !bytes.Equal(l.reader.last[key].Value, l.entries[key].Value)
}

// Mend writes the values again that a void record follows. Compaction would leave only that record,
// and release 598abfd takes it for valid.
func (l *Log) Mend(ctx context.Context) error {
	r, values := l.current(), make(map[string][]byte)
	entries, _ := l.Entries() // if they are newer than r, writeSince leaves out what has changed
	for key, last := range r.last {
		if !bytes.Equal(last.Value, entries[key].Value) {
			values[key] = entries[key].Value
		}
	}
	return l.writeSince(ctx, r.next, values)
}

func (l *Log) writeSince(ctx context.Context, seen int64, values map[string][]byte) error {
	last := l.current().last
	maps.DeleteFunc(values, func(key string, _ []byte) bool {
		e, has := last[key]
		return has && e.Offset >= seen
	})
	if len(values) == 0 {
		return nil
	}
	return l.write(ctx, values, kgo.RecordHeader{Key: seenHeader, Value: strconv.AppendInt(nil, seen, 10)})
}
