package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// The bug: a broker loses a partition of __consumer_offsets, and gets it back while it is still
// loading it. A slow restart after a kill, or a stall of some seconds, can be enough. Its log then
// has "Ignored load completion" with the state ACTIVE. This is confirmed for single brokers of
// Kafka 4.2.2 and 4.4.0. Older versions have the same code, and larger clusters were not tested.
//
// Offsets from before a deploy lack the stores that it has added. If an older store shows that they
// are old, the whole start waits. Otherwise it ends with ErrMovedOffsets, which plan and standbys
// report without looking for old offsets. AllowMovedOffsets does not cover commits after its start.
//
// In these cases old offsets are not detected, so that a task sends its results again:
//
//   - The task is stateless, has only tables with SourceIsChangelog, or has not changed its state
//     since. It waits only if the same process has committed a later offset, or if it writes a
//     repartition topic and its instance has found old offsets for any store at its start.
//   - The outcome of a commit without changelog records is unknown.
//   - The offsets lack the positions of the changelogs. That is so if they were committed under
//     at-least-once, by Kafka Streams, by a reset, a restore or a backfill, or by a task with too
//     many stores for the metadata. Such an offset of a store's former input also turns the check
//     off, until it expires.
//
// There is one false alarm: a deploy has replaced all inputs of a store, a backfill has changed the
// store, and the new inputs were deleted before a rollback. One start with AllowMovedOffsets ends
// it, and nothing counts twice.

// A group coordinator can answer with old offsets. The changelogs reveal that: each exactly-once
// commit stores their positions, and each transaction that writes them also commits offsets.

// OldOffsetsRemedy is the next step after an OldOffsetsError.
const OldOffsetsRemedy = "if this lasts, restart the broker that coordinates the group; " +
	"see docs/requirements.md#old-offsets"

// OldOffsetsError says that the brokers have answered with offsets from before the last commit.
type OldOffsetsError struct {
	Evidence string
	log      changelog.Range // has the evidence, if a changelog does
}

// Error returns the cause and the next step.
func (e *OldOffsetsError) Error() string {
	return "the brokers answer with old offsets: " + e.Evidence + "; " + OldOffsetsRemedy
}

// IsOldOffsets reports whether err is an OldOffsetsError.
func IsOldOffsets(err error) bool {
	_, is := errors.AsType[*OldOffsetsError](err)
	return is
}

// storeOf returns the name that the store of a changelog has in meta.Part.
func (c *Cluster) storeOf(log changelog.Range) uint32 {
	return meta.NameHash(strings.TrimSuffix(strings.TrimPrefix(log.Topic, c.Application+"-"), "-changelog"))
}

// IsListed reports whether an offset of a changelog's partition lists its store.
func (c *Cluster) IsListed(offsets []Offset, log changelog.Range) bool {
	store := c.storeOf(log)
	return slices.ContainsFunc(offsets, func(o Offset) bool {
		return o.Partition == log.Partition && o.Meta.Part(store) != nil
	})
}

// PositionOf returns how far a changelog goes according to offsets. Another version of the topology
// may have written it with other inputs, so the offsets of all topics count. ok is false if the
// last writer may have stored no position.
func (c *Cluster) PositionOf(offsets []Offset, log changelog.Range) (position int64, ok bool) {
	store, key := c.storeOf(log), meta.PositionKey(log.Topic, log.ID)
	var inputs, foreign []uint32
	for i := range offsets {
		o := &offsets[i]
		if o.Partition != log.Partition {
			continue
		}
		next, hasPosition := o.Meta.Position(key)
		isMatch := o.Meta.IsOfMatch()
		switch {
		case hasPosition:
			position, ok = max(position, next), true
			inputs = append(inputs, o.Meta.Inputs...)
		case isMatch: // its anchor is in the same commits
		case o.Err != nil || o.Meta.Part(store) != nil:
			return 0, false
		case o.Meta.Foreign:
			foreign = append(foreign, meta.NameHash(o.Topic))
		}
	}
	// Kafka Streams commits only the inputs that had records, so the others keep stale positions.
	hasForeignInput := slices.ContainsFunc(foreign, func(topic uint32) bool { return slices.Contains(inputs, topic) })
	return position, ok && !hasForeignInput
}

// CheckPositions returns an OldOffsetsError if a changelog, up to its End, is ahead of offsets.
// These must have been stable after the ends were read, or else a new commit looks the same.
func (c *Cluster) CheckPositions(ctx context.Context, offsets []Offset, logs ...changelog.Range) error {
	return c.checkPositions(ctx, offsets, logs, c.isEvidence())
}

// IsAhead is like CheckPositions, but counts the changes from any inputs.
func (c *Cluster) IsAhead(ctx context.Context, offsets []Offset, logs ...changelog.Range) (bool, error) {
	err := c.checkPositions(ctx, offsets, logs, func(r changelog.Record) bool { return r.IsTransactional })
	if IsOldOffsets(err) {
		return true, nil
	}
	return false, err
}

// recordFilter selects changelog records.
type recordFilter func(changelog.Record) bool

// isEvidence selects the records that were committed together with offsets of the present inputs.
// Under at-least-once, a crash leaves records without offsets.
func (c *Cluster) isEvidence() recordFilter {
	inputs := c.inputHashes(c.Graph.Inputs())
	return func(r changelog.Record) bool { return r.IsTransactional && !isFromOtherInputs(r, inputs) }
}

func (c *Cluster) checkPositions(ctx context.Context, offsets []Offset, logs []changelog.Range,
	counts recordFilter) error {
	for _, log := range logs {
		position, ok := c.PositionOf(offsets, log)
		if !ok {
			continue
		}
		log.From = position
		if err := c.checkNoCommit(ctx, log, counts); err != nil {
			return err
		}
	}
	return nil
}

// CheckNoCommit returns an OldOffsetsError if a record in a range was committed with offsets.
func (c *Cluster) CheckNoCommit(ctx context.Context, log changelog.Range) error {
	return c.checkNoCommit(ctx, log, c.isEvidence())
}

func (c *Cluster) checkNoCommit(ctx context.Context, log changelog.Range, counts recordFilter) error {
	if log.From >= log.End {
		return nil
	}
	visit := func(r changelog.Record) error {
		if !counts(r) {
			return nil
		}
		evidence := fmt.Sprintf("%s has a change at offset %d from a later commit", log, r.Offset)
		return &OldOffsetsError{Evidence: evidence, log: log}
	}
	err := c.Read(ctx, log, visit)
	for errors.Is(err, changelog.ErrTruncated) { // expired records were deleted
		log.From = changelog.FromStart
		err = c.Read(ctx, log, visit)
	}
	return err
}

// ChangelogTopics returns the changelogs that the tasks write.
func (c *Cluster) ChangelogTopics() (topics []string) {
	for _, s := range c.Graph.Subs {
		for _, d := range s.Stores {
			topic := graph.LogTopic(c.Application, d)
			if d.Source == "" && !c.Topics.IsMissing(topic) {
				topics = append(topics, topic)
			}
		}
	}
	return topics
}

// FindOldOffsets is CheckPositions for a whole application, which may be running. It waits for no
// transaction, and skips partitions whose end or offsets are not available.
func (c *Cluster) FindOldOffsets(ctx context.Context) error {
	topics := c.ChangelogTopics()
	if len(topics) == 0 {
		return nil
	}
	var logs []changelog.Range
	ends := List(ctx, c.Client, Stable, topics...)
	for _, topic := range topics {
		for _, p := range ends.Partitions(topic) {
			if end, err := ends.At(topic, p); err == nil && end > 0 {
				// The last record is a marker, or belongs to no transaction. Most logs then need no fetch.
				logs = append(logs, changelog.Range{Topic: topic, Partition: p, ID: c.Topics.ID(topic), End: end - 1})
			}
		}
	}
	if len(logs) == 0 {
		return ctx.Err()
	}
	offsets, err := c.groupOffsets(ctx, true)
	if err != nil {
		return err
	}
	err = c.CheckPositions(ctx, offsets, logs...)
	if IsDenied(err) { // a command that compares only outputs needs no ACL for changelogs
		return nil
	}
	return err
}

// CheckAgain returns nil if the offsets are right after an error of FindOldOffsets. That function
// alone could skip the partition with the evidence, as while its broker restarts.
func (c *Cluster) CheckAgain(ctx context.Context, old *OldOffsetsError) error {
	offsets, err := c.Committed(ctx, false)
	if err != nil {
		return err
	}
	if !c.IsListed(offsets, old.log) { // an even older answer
		return old
	}
	if err := c.CheckPositions(ctx, offsets, old.log); err != nil {
		return err
	}
	return c.FindOldOffsets(ctx)
}
