package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// ensureInternal creates and checks the internal topics. A store that may lag is taken out of
// c.Graph if its changelog is unavailable: 0.3.0 ran the same program without that topic.
func (c *Cluster) ensureInternal(
	ctx context.Context, specs []changelog.Spec, stores map[string]*state.Decl,
) (changelog.Topics, error) {
	var needed []changelog.Spec
	var refusals []*changelog.TopicError
	for _, s := range specs {
		refusal, err := c.tryOptional(ctx, s, stores[s.Name])
		if err != nil {
			return nil, err
		}
		if refusal == nil {
			needed = append(needed, s)
		} else {
			refusals = append(refusals, refusal)
		}
	}
	found, err := c.ensure(ctx, needed)
	if err != nil {
		if !IsTemporary(err) {
			for _, refusal := range refusals { // who creates the other topics should create these too
				err = errors.Join(err, refusal)
			}
		}
		return nil, err
	}
	for _, refusal := range refusals {
		d := stores[refusal.Topic]
		c.Graph = c.Graph.Without(d)
		c.Notice(notice.Notice{Kind: notice.UntrackedRows, Subject: "changelog " + refusal.Topic,
			Problem: fmt.Sprintf("with these credentials kolk does without store %s, so after an aggregate has expired, "+
				"the next one may subtract rows that it never had; the topic %s", d.Name, refusal.Problem),
			Remedy: "before the next start, " + refusal.Remedy})
	}
	return found, nil
}

// tryOptional returns why the application has to do without a topic. It returns nil if the topic is
// available or indispensable. d is nil unless the topic is a changelog.
func (c *Cluster) tryOptional(ctx context.Context, s changelog.Spec, d *state.Decl) (*changelog.TopicError, error) {
	if d == nil || !d.MayLag {
		return nil, nil
	}
	refusal, err := c.obtain(ctx, s)
	if refusal == nil {
		return nil, err
	}
	offsets, err := c.Committed(ctx, false)
	if err != nil {
		return nil, err
	}
	for _, o := range offsets {
		part := o.Meta.Part(meta.NameHash(d.Full()))
		isInUse := part != nil && part.Left < 0 && o.Meta.Lock() == ""
		if isInUse { // a lost topic or ACL must stop the start, and not change the results
			return nil, nil
		}
	}
	return refusal, nil
}

// obtain finds or creates a topic, or returns why the brokers refuse it. A read-only Cluster only
// looks whether access is denied.
func (c *Cluster) obtain(ctx context.Context, s changelog.Spec) (*changelog.TopicError, error) {
	_, ensureErr := c.ensure(ctx, []changelog.Spec{s})
	found, err := c.Find(ctx, []string{s.Name})
	if err != nil {
		return nil, err
	}
	exists := len(found) > 0
	isUnreadable := exists && found[0].IsDenied
	refusal, isRefused := errors.AsType[*changelog.TopicError](ensureErr)
	switch {
	case isUnreadable || IsDenied(ensureErr):
		return denialOf(s)
	case exists: // what else is wrong with it is reported with the other topics
		return nil, nil
	case isRefused:
		return refusal, nil
	}
	return nil, ensureErr
}

// denialOf describes a topic without ACLs, which may not exist either.
func denialOf(s changelog.Spec) (*changelog.TopicError, error) {
	config, err := s.Config()
	if err != nil {
		return nil, err
	}
	command := fmt.Sprintf("kafka-topics.sh --bootstrap-server BROKER:9092 --create --topic %s --partitions %d",
		s.Name, s.Partitions)
	if s.Replicas > 0 {
		command += fmt.Sprint(" --replication-factor ", s.Replicas)
	}
	for _, key := range slices.Sorted(maps.Keys(config)) {
		command += fmt.Sprintf(" --config '%s=%s'", key, config[key])
	}
	return &changelog.TopicError{Topic: s.Name, Problem: "cannot be used: " + kerr.TopicAuthorizationFailed.Message,
		Remedy: "grant the ACLs of the other changelogs on it; if kolk may not create it, do so with: " + command}, nil
}
