package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/serde"
)

// A repartition topic may be joined with a topic of other applications. Then its keys must have the
// same schema id as the keys there, because the id is a part of the bytes that decide the
// partition. So the repartition topic gets the schema of that topic's keys when it is written for
// the first time. From then on, it keeps its schema like all topics of the application.

// mayBeJoined reports whether the topic may have the schema of another one, which only needs to fit
// the Go type. It keeps that schema when the join is gone. No row is found by its keys, and each
// store checks its own.
func (b *binder[T]) mayBeJoined() bool {
	return b.at.JoinedWith != "" || strings.HasSuffix(b.at.Topic, "-repartition")
}

// joined returns a binder for the topic with which the repartition topic is joined.
func (b *binder[T]) joined() *binder[T] {
	other := *b
	other.at = serde.Target{Topic: b.at.JoinedWith, Key: true, Use: serde.Copies}
	other.subject = b.set.subjectOf(other.at.Topic, true, b.name)
	other.client = b.client.of(other.subject)
	return &other
}

// asJoined registers the schema of the other topic's keys for the repartition topic, and returns
// it. If the other topic has no schema yet, ok is false.
func (b *binder[T]) asJoined(ctx context.Context) (s sr.SubjectSchema, ok bool, err error) {
	other := b.joined()
	if all, err := other.versions(ctx); err != nil || len(all) == 0 {
		return s, false, err
	}
	if s, err = other.writer(ctx); err != nil {
		return s, false, err
	}
	if err := other.writeWith(ctx, new(bound[T]), s); err != nil {
		return s, false, err
	}
	if b.set.register == registerNone {
		remedy := fmt.Sprintf("register the schema of subject %s under subject %s before the application starts",
			other.subject, b.subject)
		return s, false, b.mismatch(sr.SubjectSchema{Schema: s.Schema}, errors.New("the schema is not registered"), remedy)
	}
	s.ID, err = b.client.sr.RegisterSchema(ctx, b.subject, s.Schema, -1, -1)
	if isReadOnly(err) {
		return s, false, b.mismatch(sr.SubjectSchema{Schema: s.Schema}, err, readOnlyRemedy)
	}
	if err != nil {
		return s, false, requestError("register a schema in subject "+b.subject, err)
	}
	return s, true, b.checkJoined(ctx, s)
}

// checkJoined returns an error if the keys of the other topic never had the schema that the keys of
// the repartition topic have.
func (b *binder[T]) checkJoined(ctx context.Context, own sr.SubjectSchema) error {
	if b.at.JoinedWith == "" {
		return nil
	}
	all, err := b.joined().versions(ctx)
	if err != nil || len(all) == 0 || slices.ContainsFunc(all, func(v sr.SubjectSchema) bool { return v.ID == own.ID }) {
		return err
	}
	err = fmt.Errorf("the keys of topic %s have another schema, so equal keys are in other partitions there",
		b.at.JoinedWith)
	if name := strings.Trim(b.joined().client.context, ":"); name != "" {
		return b.mismatch(own, err, "each context has its own ids: give the keys a Registry whose URL ends in /contexts/"+
			name+" and a subject without the context, and give the repartition topic another name; "+
			"stores with these keys must then start empty, by store.Version")
	}
	return b.mismatch(own, err, "give the repartition topic another name, and its keys get that schema")
}
