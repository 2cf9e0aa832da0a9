package savepoint

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/state/diskfree"
)

const (
	copiesAtOnce = 4
	fetchBytes   = 2 << 20 // small records take thirty times as much once they are decoded
)

// copier is a running Create.
type copier struct {
	*Savepoint
	c       *admin.Client
	o       CreateOptions
	logs    []*logCopy
	reader  *changelog.Reader
	zip     *zstd.Encoder
	located time.Time // the ends in the manifest are not older

	mu          sync.Mutex
	done, total int64
}

// logCopy is the copy of one partition.
type logCopy struct {
	*Partition
	topic       *Topic
	number      int32
	isCompacted bool
	tombstones  time.Duration // how long the topic keeps them; 0 if it is not compacted

	position   int64     // all before it is copied
	asOf       time.Time // the log had not gone past position then
	offset, at int64     // of the last record
	sum        hash.Hash
}

func (x *copier) open(ctx context.Context) (err error) {
	var names []string
	for _, t := range x.Topics {
		if t.Role == Output || t.Role == Input && len(t.Tables) == 0 {
			continue
		}
		names = append(names, t.Name)
		for p := range t.Count() {
			x.logs = append(x.logs, &logCopy{Partition: &t.Partitions[p], topic: t, number: p, sum: sha256.New()})
		}
	}
	x.zip, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(window),
		zstd.WithEncoderConcurrency(copiesAtOnce))
	if err != nil {
		return err
	}
	return x.c.Retry(ctx, "topic configurations", func() error {
		found, err := cluster.ReadSettings(ctx, x.c.Client, names...)
		for _, name := range names {
			err = cmp.Or(err, found[name].Err)
		}
		if err != nil {
			return fmt.Errorf("read the configurations of %v, which needs DESCRIBE_CONFIGS: %w", names, err)
		}
		for _, l := range x.logs {
			s := found[l.topic.Name]
			l.isCompacted = s.Compacts
			ms := s.DeleteRetentionMs.Or(math.MaxInt64)
			if s.Compacts && ms < 1<<39 { // 17 years count as no limit, and a far longer time would overflow
				l.tombstones = time.Duration(max(ms, 1)) * time.Millisecond
			}
		}
		return nil
	})
}

// left returns what is still to be copied.
func (l *logCopy) left() changelog.Range {
	r := changelog.Range{Topic: l.topic.Name, Partition: l.number, ID: l.topic.id(), From: l.position, End: l.End}
	if l.Records == 0 {
		r.From = max(r.From, l.Start)
	}
	switch l.topic.Role {
	case Input:
		r.End = l.Next
	case Internal:
		r.From = max(r.From, l.Next)
	}
	return r
}

// copyLogs brings the copies of topics with some roles up to the manifest. It returns the number of
// partitions with new records.
func (x *copier) copyLogs(ctx context.Context, roles ...Role) (int64, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	queue := make(chan *logCopy, len(x.logs))
	for _, l := range x.logs {
		switch r := l.left(); {
		case !slices.Contains(roles, l.topic.Role):
		case r.From < r.End:
			x.total += r.End - r.From
			queue <- l
		case l.position > max(r.End, 0):
			return 0, changed("the end of " + r.String())
		default:
			l.asOf = x.located
		}
	}
	close(queue)
	var wg sync.WaitGroup
	var copied atomic.Int64
	for range copiesAtOnce {
		wg.Go(func() {
			for l := range queue {
				last, had := l.offset, l.Records
				if err := x.copyLog(ctx, l); err != nil {
					fail(err)
					return
				}
				if l.offset > last || had == 0 && l.Records > 0 {
					copied.Add(1)
				}
			}
		})
	}
	wg.Wait()
	return copied.Load(), context.Cause(ctx)
}

// copyLog begins again if the broker may have removed the tombstone of a row that is in the copy.
func (x *copier) copyLog(ctx context.Context, l *logCopy) (err error) {
	for range 3 {
		if l.Records == 0 {
			l.asOf = time.Now()
		}
		err = x.extend(ctx, l)
		if err == nil && l.tombstones > 0 && time.Since(l.asOf) > l.tombstones {
			err = fmt.Errorf("the copy of %s takes longer than the %v for which the topic keeps tombstones; raise its "+
				"delete.retention.ms", l.left(), l.tombstones)
		} else if !errors.Is(err, changelog.ErrTruncated) || l.topic.Role == Internal {
			l.asOf = x.located
			return err
		}
		l.Records, l.Bytes, l.position, l.offset, l.at, l.sum = 0, 0, 0, 0, 0, sha256.New()
		start, _, lookErr := x.c.Changelogs.End(ctx, l.topic.Name, l.number)
		if err := cmp.Or(lookErr, os.RemoveAll(x.path(l.topic, l.number))); err != nil {
			return err
		}
		l.Start = min(start, l.left().End)
	}
	return err
}

func (x *copier) extend(ctx context.Context, l *logCopy) error {
	r := l.left()
	l.position = r.From
	var plain []byte
	flush := func(next int64) error {
		x.advance(next - l.position)
		full := plain
		l.position, plain = next, plain[:0]
		return x.appendFrame(x.path(l.topic, l.number), l, full)
	}
	var diskErr error
	_, err := x.reader.Restore(ctx, r, func(records []changelog.Record) error {
		for i := 0; i < len(records) && diskErr == nil; i++ {
			r := &records[i]
			plain = l.add(plain, r)
			if len(plain) >= window {
				diskErr = flush(r.Offset + 1)
			}
		}
		return diskErr
	}, nil)
	if err != nil {
		return cmp.Or(diskErr, fmt.Errorf("read %s: %w", r, errors.Unwrap(err)))
	}
	return flush(r.End)
}

// add appends a record to the frame that is being filled.
func (l *logCopy) add(plain []byte, r *changelog.Record) []byte {
	plain = appendRecord(plain, r, l.offset, l.at)
	l.offset, l.at = r.Offset, r.Timestamp
	l.Records++
	return plain
}

func (l *logCopy) checksum() string { return fmt.Sprintf("%x", l.sum.Sum(nil)) }

// appendFrame compresses some records of a partition, and appends them to a file.
func (x *copier) appendFrame(path string, l *logCopy, plain []byte) error {
	if len(plain) == 0 {
		return nil
	}
	packed := x.zip.EncodeAll(plain, nil)
	l.sum.Write(packed)
	l.Bytes += int64(len(packed))
	if err := x.checkRoom(int64(len(packed))); err != nil {
		return err
	}
	return appendFile(path, packed, false)
}

func (x *copier) checkRoom(bytes int64) error {
	if free, err := diskfree.Bytes(x.Dir); err == nil && free-bytes < x.o.MinFreeDisk {
		return fmt.Errorf("the disk has only %d bytes free, and min.free.disk is %d; %s", free, x.o.MinFreeDisk, diskRemedy)
	}
	return nil
}

func (x *copier) advance(n int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.done += n; x.o.Progress != nil {
		x.o.Progress(min(x.done, x.total), x.total)
	}
}
