package inspect

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json/jsontext"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state/extsort"
	"github.com/kolkstreams/kolk/serde"
)

// Large is one of the largest entries of a store, or one of its largest keys.
type Large struct {
	Store     string         `json:"store"`
	Partition int32          `json:"partition"`
	Key       jsontext.Value `json:"key"`
	Bytes     int64          `json:"bytes"`         // of keys and values
	Rows      int64          `json:"rows,omitzero"` // of a key
}

// rank puts l into a list of the n largest, if it belongs there. Only then is its key decoded.
func rank(top []Large, n int, l Large, key func() jsontext.Value) []Large {
	at, _ := slices.BinarySearchFunc(top, l.Bytes-1, func(l Large, size int64) int { return cmp.Compare(size, l.Bytes) })
	if at >= n {
		return top
	}
	l.Key = key()
	return slices.Insert(top[:min(len(top), n-1)], at, l)
}

// Largest returns the n largest entries of a store, the largest first. If a key can have many rows,
// it also returns the n keys whose rows are largest together.
func (c *Changelogs) Largest(ctx context.Context, s *text.Store, n int) (entries, keys []Large, err error) {
	d := s.Decl
	sums := keySums{}
	if sums.runs, err = c.sorter(); err != nil {
		return nil, nil, err
	}
	defer sums.runs.Discard()
	err = c.scan(ctx, s, selection{to: forever, at: forever, hasHistory: true}, func(p int32, e entry) error {
		size := int64(len(e.name) + len(e.value))
		if e.until == forever {
			entries = rank(entries, n, Large{Store: d.Name, Partition: p, Bytes: size}, func() jsontext.Value {
				row, _ := s.Row(e.name, nil, e.at) // the key is raw then
				return row.Key
			})
		}
		if key, err := d.Owner(e.name); err == nil && d.HasManyRows() {
			return sums.add(p, key, size)
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	codec := text.NewCodec(text.ReadOnly(ctx), d.OwnerSerde(),
		serde.Target{Topic: graph.Changelog(c.Application, cmp.Or(d.Layout.Erasure.Like, d)), Key: true, Use: serde.Owns})
	err = sums.each(ctx, func(p int32, key []byte, rows, size int64) {
		keys = rank(keys, n, Large{Store: d.Name, Partition: p, Bytes: size, Rows: rows}, func() jsontext.Value {
			decoded, _ := codec.JSON(key) // it is raw then
			return decoded.Clone()
		})
	})
	return entries, keys, err
}

// keySums adds up the rows of each key in bounded memory. They need not be neighbours: some stores
// are in the order of time. So it sorts the sums of runs of rows.
type keySums struct {
	runs       *extsort.Sorter
	count      int64  // of runs, which keeps their names apart
	name, next []byte // key and partition of the run
	rows, size int64
}

func (k *keySums) add(partition int32, key []byte, size int64) (err error) {
	k.next = binary.BigEndian.AppendUint32(appendName(k.next[:0], key), uint32(partition))
	if !bytes.Equal(k.name, k.next) {
		err = k.endRun()
		k.name, k.next = k.next, k.name
	}
	k.rows, k.size = k.rows+1, k.size+size
	return err
}

func (k *keySums) endRun() error {
	if k.rows == 0 {
		return nil
	}
	b := make([]byte, 0, 24)
	for _, n := range []int64{k.count, k.rows, k.size} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	k.count, k.rows, k.size = k.count+1, 0, 0
	return k.runs.Add(k.name, b[:8], b[8:])
}

func (k *keySums) each(ctx context.Context, visit func(partition int32, key []byte, rows, size int64)) error {
	if err := k.endRun(); err != nil {
		return err
	}
	endKey := func() {
		if k.rows > 0 {
			key, partition := cutName(k.name)
			visit(int32(binary.BigEndian.Uint32(partition)), key, k.rows, k.size)
		}
	}
	defer endKey()
	return k.runs.Each(func(name, run []byte) error {
		if name = name[:len(name)-8]; !bytes.Equal(name, k.name) {
			endKey()
			k.name, k.rows, k.size = append(k.name[:0], name...), 0, 0
		}
		k.rows += int64(binary.BigEndian.Uint64(run))
		k.size += int64(binary.BigEndian.Uint64(run[8:]))
		return ctx.Err()
	})
}
