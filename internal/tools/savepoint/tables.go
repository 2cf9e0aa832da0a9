package savepoint

import (
	"context"
	"fmt"
	"hash/maphash"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/state"
)

// Global tables and those with SourceIsChangelog have their rows in topics of the user. A restore
// fills such a topic only if it is empty.

// header marks the records that a restore writes to a user's topic. A repeated restore cannot
// delete them, but it can write the same rows once more.
func (p *Plan) header() kgo.RecordHeader {
	return kgo.RecordHeader{Key: "kolk.savepoint", Value: []byte(p.Savepoint.ID[:16])}
}

// findTables removes the Fills of users' topics that stay as they are.
func (p *Plan) findTables(ctx context.Context) error {
	for _, f := range slices.Clone(p.Fills) {
		if !f.isUsers {
			continue
		}
		isBlank, err := p.isBlank(ctx, f)
		if err == nil && !isBlank {
			p.Fills = slices.DeleteFunc(p.Fills, func(x *Fill) bool { return x == f })
			err = p.checkTable(ctx, f)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) isBlank(ctx context.Context, f *Fill) (isBlank bool, err error) {
	isBlank = f.Saved.Records() > 0 && !p.isSame(f.Topic, f.Saved)
	for _, r := range p.ranges[f.Topic] {
		if !isBlank || err != nil {
			break
		}
		own := p.header()
		err = p.Client.Read(ctx, r, func(r changelog.Record) error {
			if isBlank = slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool {
				return h.Key == own.Key && string(h.Value) == string(own.Value)
			}); isBlank {
				return nil
			}
			return cluster.ErrStop
		})
	}
	return isBlank, err
}

const tableRemedy = "restore with a build that leaves topology.SourceIsChangelog out, and the rows go to a " +
	"changelog; or, at the cost of its unread records, replace the topic by an empty one, and the rows go there"

func lacksOffset(d *state.Decl, partition int32) string {
	return fmt.Sprintf("table %s is restored from %s, and the savepoint has no offset for partition %d. Either its task "+
		"has not committed yet: run the application, and take another savepoint. Or the topic has grown: %s",
		d.Name, d.Source, partition, tableRemedy)
}

// checkTable refuses a source topic from which tasks would not get the saved rows.
func (p *Plan) checkTable(ctx context.Context, f *Fill) error {
	switch {
	case f.Saved.Records() == 0:
		return nil
	case f.Input == nil || !p.isSame(f.Topic, f.Saved):
		p.Note("Table %s has the rows of topic %s, not those of the savepoint.", f.Decl.Name, f.Topic)
		return nil
	case f.Was < f.Partitions && f.Partitions == f.Saved.Count():
		return Refuse("%s", lacksOffset(f.Decl, f.Was))
	case f.Was != f.Partitions:
		return Refuse("table %s is restored from %s, whose records are placed for %d partitions; %s", f.Decl.Name, f.Topic,
			f.Was, tableRemedy)
	}
	for _, r := range p.ranges[f.Topic] {
		r.End = min(r.End, max(r.From, f.Saved.Committed(r.Partition).Next))
		if n, err := p.lostRows(ctx, f.Saved, r); err != nil {
			return err
		} else if n > 0 {
			return Refuse("table %s is restored from %s, where compaction has removed %d of the saved rows; %s", f.Decl.Name,
				r, n, tableRemedy)
		}
	}
	return nil
}

// lostRows counts the keys whose last saved record is no longer in a range.
func (p *Plan) lostRows(ctx context.Context, t *Topic, r changelog.Range) (int, error) {
	var readErr error
	next, stop := iter.Pull(func(yield func(int64) bool) {
		readErr = p.Client.Read(ctx, r, func(r changelog.Record) error {
			if !yield(r.Offset) {
				return cluster.ErrStop
			}
			return nil
		})
	})
	defer stop()
	lost, seed := make(map[uint64]struct{}), maphash.MakeSeed()
	offset, more := next()
	err := p.Savepoint.Read(ctx, t, r.Partition, func(saved *engine.Record) error {
		for more && offset < saved.Offset {
			offset, more = next()
		}
		if key := maphash.Bytes(seed, saved.Key); saved.Value == nil || saved.Key == nil || more && offset == saved.Offset {
			delete(lost, key)
		} else {
			lost[key] = struct{}{}
		}
		return readErr
	})
	return len(lost), err
}
