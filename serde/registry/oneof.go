package registry

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/codec/oneof"
	"github.com/kolkstreams/kolk/serde"
)

// oneOfFormat is a Format whose values have one of several types. Its Decoder takes the schema of
// each type. Its own schema holds all types, and only changelogs and repartition topics are written
// with that. So they have one subject, whose versions are all that their records can have.
type oneOfFormat[T any] interface {
	// Types returns a Format for each type. Its Own ignores the argument. chosen returns the index
	// of a value's type.
	Types(own Schema) (all []Format[T], chosen func(T) (int, error), err error)
}

var errOneOfKey = errors.New("OneOf is only for values, because Go compares the pointers in a key by their addresses")

// bindTypes binds s to a user's topic. Each type is checked and written as if it were the only one.
func (b *binder[T]) bindTypes(ctx context.Context, f oneOfFormat[T], s *bound[T]) error {
	formats, chosen, err := f.Types(b.own)
	if err == nil {
		err = b.checkSubjects(ctx, formats)
	}
	if err != nil {
		return fmt.Errorf("schema of %s for topic %s: %w", b.typeName(), b.at.Topic, err)
	}
	// Otherwise a program that only reads would register its view of a type over that of the producer.
	register := b.set.register
	if b.at.Use != serde.Writes {
		register = registerNone
	}
	types := make([]atomic.Pointer[bound[T]], len(formats))
	for i, format := range formats {
		binder := b.forType(format, register)
		binder.mayBeUnused = true
		one, err := binder.bind(ctx)
		if err != nil {
			return err
		}
		types[i].Store(one)
	}
	s.client = types[0].Load().client
	if b.at.Use == serde.Reads {
		return nil
	}
	registersLater := b.at.Use != serde.Copies && b.set.register == registerAll
	pending := make([]registration, len(formats))
	s.encode = func(dst []byte, v T) ([]byte, error) {
		i, err := chosen(v)
		if err != nil {
			return dst, err
		}
		one := types[i].Load()
		if one.encode == nil && registersLater {
			if err := b.registerType(ctx, formats[i], &types[i], &pending[i]); err != nil {
				return dst, err
			}
			one = types[i].Load()
		}
		if one.encode == nil {
			return dst, one.encodeErr
		}
		copy(dst[len(dst)-frameSize:], one.frame[:]) // Encode has appended the empty frame of s
		return one.encode(dst, v)
	}
	return nil
}

// forType returns a binder for one of the types.
func (b *binder[T]) forType(format Format[T], register register) *binder[T] {
	one := *b
	one.format, one.set.register = format, register
	return &one
}

// registerType binds a type when it is first written, and stores the result in to. ctx is that of
// Bind, and may have ended.
func (b *binder[T]) registerType(
	ctx context.Context, format Format[T], to *atomic.Pointer[bound[T]], pending *registration,
) error {
	register := func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), registerWithin)
		defer cancel()
		one, err := b.forType(format, registerAll).bind(ctx)
		if err == nil {
			to.Store(one)
		}
		return err
	}
	if b.at.Use == serde.Writes {
		return pending.await(register)
	}
	return register() // the caller is no task: it can wait, and would not try again
}

// checkSubjects returns an error if two schemas would be versions of one subject, or if the ids of
// the topic would belong to two contexts. Messages of one .proto file have the same schema.
func (b *binder[T]) checkSubjects(ctx context.Context, formats []Format[T]) error {
	schemas := make(map[string]Schema) // by subject
	contexts := make(map[string]bool)
	for _, format := range formats {
		own, name, err := format.Own(Schema{})
		if err != nil {
			return err
		}
		subject := b.set.subjectOf(b.at.Topic, b.at.Key, name)
		if other, ok := schemas[subject]; ok && !reflect.DeepEqual(other, own) {
			if b.hasUnion(ctx, subject) { // other subjects would not help then
				return fmt.Errorf("subject %s: %w", subject, oneof.ErrUnion)
			}
			return fmt.Errorf("%s and another type would share the subject %s: give the serde "+
				"registry.ByTopicAndRecord or registry.ByRecord, as the topic's other clients have it", name, subject)
		}
		schemas[subject], contexts[b.client.of(subject).context] = own, true
		if len(contexts) > 1 {
			return fmt.Errorf("subject %s is in another context than the others: name one context for all types", subject)
		}
	}
	return nil
}

// hasUnion reports whether the latest schema of a subject is a union; false if a request fails.
func (b *binder[T]) hasUnion(ctx context.Context, subject string) bool {
	c := b.client.of(subject)
	s, err := c.version(ctx, subject, latest)
	if err != nil {
		return false
	}
	writer, err := c.resolve(ctx, s.Schema, 0)
	if err == nil && writer.Type == b.own.Type {
		_, err = b.format.Decoder(b.own, writer)
	}
	return errors.Is(err, oneof.ErrUnion)
}
