package savepoint

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine"
)

const (
	maxRecord = 128 << 20 // more than the Kafka client fetches
	window    = 1 << 18   // of the compression
)

// path does not come from the manifest, so no manifest can name a file elsewhere.
func (s *Savepoint) path(t *Topic, partition int32) string {
	return filepath.Join(s.Dir, fmt.Sprintf("%d-%d.zst", slices.Index(s.Topics, t), partition))
}

func appendBytes(dst, b []byte) []byte {
	if b == nil {
		return binary.AppendVarint(dst, -1)
	}
	return append(binary.AppendVarint(dst, int64(len(b))), b...)
}

// loggedOf returns a record as a reader of a log has it.
func loggedOf(r *engine.Record) *changelog.Record {
	record := &changelog.Record{Offset: r.Offset, Timestamp: r.Time, Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		record.Headers = append(record.Headers, kgo.RecordHeader(h))
	}
	return record
}

// appendRecord appends r, which follows a record with the given offset and time.
func appendRecord(dst []byte, r *changelog.Record, offset, at int64) []byte {
	dst = binary.AppendVarint(binary.AppendVarint(dst, r.Offset-offset), r.Timestamp-at)
	dst = binary.AppendVarint(appendBytes(appendBytes(dst, r.Key), r.Value), int64(len(r.Headers)))
	for _, h := range r.Headers {
		dst = appendBytes(appendBytes(dst, []byte(h.Key)), h.Value)
	}
	return dst
}

// decoder reads records. After an error, all fields are zero.
type decoder struct {
	from *bufio.Reader
	free []byte // many small fields share one allocation
	room int64  // bytes that the present record may still take
	err  error
}

func (d *decoder) number() (n int64) {
	if d.err == nil {
		n, d.err = binary.ReadVarint(d.from)
	}
	return n
}

// size reads a number of things, each of which takes unit bytes of memory.
func (d *decoder) size(unit int64) int64 {
	n := d.number()
	if d.err == nil && (n < -1 || n > d.room/unit) {
		d.err = errors.New("a record has an impossible size")
	}
	if d.err != nil {
		return -1
	}
	d.room -= max(n, 0) * unit
	return n
}

func (d *decoder) bytes() (b []byte) {
	n := d.size(1)
	if n < 0 {
		return nil
	}
	if n >= int64(len(d.free)) {
		d.free = make([]byte, max(n, 8<<10))
	}
	b, d.free = d.free[:n:n], d.free[n:]
	_, d.err = io.ReadFull(d.from, b)
	return b
}

// next reads the record that follows r into r.
func (d *decoder) next(r *engine.Record) error {
	d.room = maxRecord
	*r = engine.Record{Offset: r.Offset + d.number(), Time: r.Time + d.number(), Key: d.bytes(), Value: d.bytes()}
	for n := d.size(128); n > 0 && d.err == nil; n-- {
		r.Headers = append(r.Headers, engine.Header{Key: string(d.bytes()), Value: d.bytes()})
	}
	return d.err
}

// Read calls visit for the saved records of a partition, in the order of the log. visit may change
// the record, and keep its bytes. t may be nil. Damage may show only after the last record.
func (s *Savepoint) Read(ctx context.Context, t *Topic, partition int32, visit func(*engine.Record) error) error {
	if partition >= t.Count() || t.Partitions[partition].Records == 0 {
		return nil
	}
	p, path := t.Partitions[partition], s.path(t, partition)
	f, err := openFile(path, p.Bytes)
	if err != nil {
		return err
	}
	defer f.Close()
	sum := sha256.New()
	z, err := zstd.NewReader(io.TeeReader(f, sum), zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(8<<20))
	if err != nil {
		return err
	}
	defer z.Close()
	d := decoder{from: bufio.NewReader(z)}
	var r, passed engine.Record
	for i := range p.Records {
		if err := d.next(&r); err != nil {
			return damaged(path, fmt.Sprintf("record %d of %s/%d: %v", i+1, t.Name, partition, err))
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		passed = r
		if err := visit(&passed); err != nil {
			return err
		}
	}
	if _, err := d.from.ReadByte(); err != io.EOF || fmt.Sprintf("%x", sum.Sum(nil)) != p.SHA256 {
		return damaged(path, "its checksum or its number of records is not that in the manifest")
	}
	return nil
}

// Emit takes a record of a partition, as the visit of Read does.
type Emit func(partition int32, r *engine.Record) error

// Rows gives the records of a topic. It may be called more than once.
type Rows func(context.Context, Emit) error

// Rows returns the saved records of all partitions.
func (s *Savepoint) Rows(t *Topic) Rows {
	return func(ctx context.Context, emit Emit) error {
		for p := range t.Count() {
			if err := s.Read(ctx, t, p, func(r *engine.Record) error { return emit(p, r) }); err != nil {
				return err
			}
		}
		return nil
	}
}

// Through returns what step emits for each of the records.
func (rows Rows) Through(step func(partition int32, r *engine.Record, emit Emit) error) Rows {
	return func(ctx context.Context, emit Emit) error {
		return rows(ctx, func(p int32, r *engine.Record) error { return step(p, r, emit) })
	}
}
