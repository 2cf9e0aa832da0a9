package savepoint

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"math/big"
	"os"
	"path/filepath"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/extsort"
)

const (
	scratchDir = "scratch" // in unfinishedDir
	sortMemory = 32 << 20
)

// compact rewrites the copies of changelogs as the brokers will compact them, if a key may have
// been erased. Otherwise its value would live on in the savepoint: in the key's earlier records,
// and in those of the aggregates that it was a member of. It runs after the pause.
func (x *copier) compact(ctx context.Context) error {
	isErasure := func(e correction.Entry) bool { return e.Op == correction.Erase }
	if x.Journal != nil && !slices.ContainsFunc(x.Journal, isErasure) {
		return nil
	}
	for _, l := range x.logs {
		if l.topic.Role != Changelog || !l.isCompacted || l.Records == 0 {
			continue
		}
		l.SHA256 = l.checksum()
		kept, err := x.lastRecords(ctx, l)
		if err == nil {
			err = x.rewrite(ctx, l, kept)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// mayHaveVersions also holds for a store that this build lacks, since its kind is not known.
func (x *copier) mayHaveVersions(t *Topic) bool {
	return !slices.ContainsFunc(x.c.Graph.Stores(), func(d *state.Decl) bool {
		return d.Full() == t.Store && d.Layout.Form != state.ByVersion
	})
}

// lastRecords returns a set with a bit for each record that compaction leaves, by its position.
func (x *copier) lastRecords(ctx context.Context, l *logCopy) (*big.Int, error) {
	sorter := &extsort.Sorter{Dir: filepath.Join(x.Dir, unfinishedDir, scratchDir), Memory: sortMemory,
		BeforeRun: x.checkRoom}
	defer sorter.Discard()
	hasVersions := x.mayHaveVersions(l.topic)
	var count uint64
	var name, position []byte
	err := x.Read(ctx, l.topic, l.number, func(r *engine.Record) error {
		name, position = append(name[:0], r.Key...), binary.BigEndian.AppendUint64(position[:0], count)
		count++
		if hasVersions { // a record replaces only the version of its own time, and a tombstone is a version
			name = binary.BigEndian.AppendUint64(name, uint64(r.Time))
		}
		hash := sha256.Sum256(name) // a key may be longer than the sorter allows
		if r.Value == nil && !hasVersions {
			return sorter.Add(nil, hash[:16], nil)
		}
		return sorter.Add(nil, hash[:16], position)
	})
	if err != nil {
		return nil, err
	}
	kept := new(big.Int).SetBit(new(big.Int), int(count), 1) // beyond the records, so that the set never grows
	return kept, sorter.Each(func(_, position []byte) error {
		if position != nil {
			kept.SetBit(kept, int(binary.BigEndian.Uint64(position)), 1)
		}
		return nil
	})
}

// rewrite replaces the file of a partition by one with some of its records.
func (x *copier) rewrite(ctx context.Context, l *logCopy, kept *big.Int) error {
	path, scratch := x.path(l.topic, l.number), filepath.Join(x.Dir, unfinishedDir, scratchDir)
	next := &logCopy{Partition: new(Partition), sum: sha256.New()}
	var plain []byte
	position := -1
	err := x.Read(ctx, l.topic, l.number, func(r *engine.Record) error {
		position++
		if kept.Bit(position) == 0 {
			return nil
		}
		plain = next.add(plain, loggedOf(r))
		if len(plain) < window {
			return nil
		}
		full := plain
		plain = plain[:0]
		return x.appendFrame(scratch, next, full)
	})
	if err == nil {
		err = x.appendFrame(scratch, next, plain)
	}
	if err != nil {
		return err
	}
	l.Records, l.Bytes, l.SHA256, l.sum = next.Records, next.Bytes, "", next.sum
	if l.Records == 0 {
		return os.Remove(path)
	}
	return os.Rename(scratch, path)
}
