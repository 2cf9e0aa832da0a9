package cluster

import (
	"context"
	"errors"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// CheckKeyChanges refuses a start that would no longer find the keys that the application has
// stored in the legacy encoding. If there are changes and no refusal, tasks must commit
// meta.Source.ConfluentKeys, or the next start takes their keys for legacy ones.
func (c *Cluster) CheckKeyChanges(ctx context.Context, changes []usertopic.KeyChange) error {
	if len(changes) == 0 {
		return nil
	}
	var offsets GroupOffsets
	err := c.Retry(ctx, "offsets", func() (err error) {
		offsets, err = c.Committed(ctx, false)
		return err
	})
	if err != nil || slices.ContainsFunc(offsets, func(o Offset) bool { return o.Meta.Source.ConfluentKeys.IsSet }) {
		return err
	}
	hasState, err := c.HasState(ctx, offsets)
	if err != nil || !hasState {
		return err
	}
	refusals := make(map[string]error) // by topic
	var all []error
	for _, change := range changes {
		isNewInput := c.Graph.Reads(c.Application, change.Topic) && !slices.Contains(offsets.Topics(), change.Topic)
		isStored := change.IsWritten || len(c.Graph.Stores()) > 0
		if isStored && !isNewInput && refusals[change.Topic] == nil {
			refusals[change.Topic] = movedKeys(change)
			all = append(all, refusals[change.Topic])
		}
	}
	return errors.Join(all...)
}

func movedKeys(change usertopic.KeyChange) error {
	r := &upgrade.Refusal{Err: upgrade.ErrIncompatible, Subject: "keys of topic " + change.Topic,
		Cause: "the application may have stored them in the legacy encoding, and Confluent's would move them",
		Step:  "give their serde registry.LegacyEncoding, unless it has always had registry.ConfluentEncoding",
		Page:  "docs/formats.md#two-encodings"}
	if change.MayBeUnchanged {
		r.Cause = "the application has read them in both encodings, and one of them would move stored keys"
		r.Step = "give their serde registry.LegacyEncoding if kolk writes the topic, else registry.ConfluentEncoding"
	}
	return r
}
