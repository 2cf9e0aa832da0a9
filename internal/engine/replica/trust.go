package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// StaleError says why local rows do not fit the topic that they were read from.
type StaleError struct{ Why string }

// Error returns the reason.
func (e *StaleError) Error() string { return e.Why }

// Origin says where local rows were read from, and when they were last up to date.
type Origin struct {
	Cluster, Topic, TopicID string
	At                      int64 // ms
}

// Stale returns the reason why the topic cannot bring the rows up to date; empty if it can.
func (o Origin) Stale(cluster string, now Topics) string {
	switch age := time.Since(time.UnixMilli(o.At)).Round(time.Minute); {
	case o.Cluster != cluster:
		return fmt.Sprintf("it belongs to cluster %s, this is %s", o.Cluster, cluster)
	case o.TopicID != now.HexID(o.Topic):
		return "the topic " + o.Topic + " is not the one that it was written to"
	case age < -time.Hour: // clocks that are kept in step are not set back by more
		return fmt.Sprintf("by its date it was last up to date in %v from now, so the clock was wrong, "+
			"and deletes may be gone from %s", -age, o.Topic)
	case age > now.TombstoneLife(o.Topic):
		return fmt.Sprintf("it was last up to date %v ago, and deletes may be gone from %s", age, o.Topic)
	}
	return ""
}

// Bounds are the first offset of a partition, and the one after its last record.
type Bounds struct {
	Start, End int64
	Expires    bool // the records before Start have expired in the store
}

// Stale returns the reason why rows that go up to an offset cannot go on there; empty if they can.
func (b Bounds) Stale(topic string, partition int32, next int64) string {
	switch {
	case next < b.Start && !b.Expires:
		return fmt.Sprintf("it goes up to offset %d of %s/%d, which begins at %d now", next, topic, partition, b.Start)
	case next > b.End:
		return fmt.Sprintf("it goes up to offset %d of %s/%d, which ends at %d: the log lost records", next, topic,
			partition, b.End)
	}
	return ""
}

// staleReason returns the reason why the changelogs cannot bring the stores up to date; empty if
// they can.
func (r *Replica) staleReason() string {
	data := r.contents()
	if data.Stores == nil {
		return ""
	}
	if !slices.ContainsFunc(r.committed, func(c meta.Committed) bool { return c.Known }) {
		return "the committed offsets were deleted or set by another tool, so they lack the stream time of its stores"
	}
	for slot, d := range r.Sub.Stores {
		s, ok := r.held(slot)
		if !ok {
			continue
		}
		if s.Next > 0 && d.Source == "" && meta.ClocksLost(r.Resolved, slot, r.committed) {
			return fmt.Sprintf("the offsets do not have the stream time of store %q, but its changelog does", d.Name)
		}
		if s.Next < 0 {
			return fmt.Sprintf("rows of store %q were deleted while another version of the application ran", d.Name)
		}
		origin := Origin{data.Cluster, r.Topic(slot), s.TopicID, cmp.Or(s.RemovedAt, data.At)}
		if why := cmp.Or(origin.Stale(r.Cluster, r.Topics), s.Mismatch(d)); why != "" {
			return why
		}
	}
	return ""
}

// Local stores may be wiped because their changelogs have every row. If a changelog was deleted, or
// has lost records, the local store may be the last copy. It is set aside.

// Contents is what is known of the stores in a directory.
type Contents struct {
	meta.CheckpointData
	isLabel bool // the stores cannot be read, and may have come further
}

// Labelled returns no stores if the label is damaged, or if a release without labels wrote them.
func Labelled(label []byte) Contents {
	data, _ := meta.DecodeCheckpoint(label)
	return Contents{data, true}
}

func (r *Replica) contents() Contents {
	if r.isFilled {
		return Contents{CheckpointData: r.describe()}
	}
	return Contents{CheckpointData: r.found}
}

func (c Contents) mayHaveRows(d *state.Decl) bool {
	onDisk, ok := c.Stores[d.Full()]
	return onDisk.Next > 0 || c.isLabel && !d.InMemory && (ok || c.Stores == nil)
}

// IsLogGone reports whether a local store has rows of a topic that was deleted since.
func (c Contents) IsLogGone(now Topics, app string, d *state.Decl) bool {
	onDisk, ok := c.Stores[d.Full()]
	if d.Source != "" && onDisk.TopicID != c.Inputs[d.Source] {
		return false // the store had a changelog of its own
	}
	return ok && c.mayHaveRows(d) && onDisk.TopicID != now.HexID(graph.LogTopic(app, d))
}

// isLastCopy reports whether a restore would not bring back all that the stores on disk have.
func (r *Replica) isLastCopy(data Contents) (bool, error) {
	if data.Stores != nil && data.Recomputed < meta.RecomputedAt(r.committed) {
		return false, nil // `backfill --all` has replaced these rows
	}
	var ends []int64
	for slot, d := range r.Sub.Stores {
		if data.IsLogGone(r.Topics, r.App, d) {
			return true, nil
		}
		if !data.mayHaveRows(d) || d.Source != "" {
			continue
		}
		b, err := r.log.Bounds(slot)
		if err != nil {
			return false, err
		}
		if data.Stores[d.Full()].Next > b.End || b.Start > 0 && !b.Expires {
			return true, nil
		}
		ends = append(ends, b.End)
	}
	// Without a label, only empty changelogs show that they are new.
	return data.Stores == nil && len(ends) > 0 && slices.Max(ends) == 0, nil
}

var errLastCopy = errors.New("it may be the last copy")

// keepLastCopy returns errLastCopy if stores that cannot be read must not be wiped.
func (r *Replica) keepLastCopy(why string) error {
	isLast, err := r.isLastCopy(Labelled(r.Disk.Label()))
	if isLast {
		return fmt.Errorf("%s; %w", why, errLastCopy)
	}
	return err
}

// wipe empties the stores, so that the state is read from the changelogs.
func (r *Replica) wipe(why string) error {
	isLast, err := r.isLastCopy(r.contents())
	if err != nil {
		return err
	}
	hasDisk := r.disk != nil
	if r.closeBackends(isLast); hasDisk {
		if err := r.Disk.Discard(why, isLast); err != nil {
			return err
		}
	}
	return r.openBackends()
}
