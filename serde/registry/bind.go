package registry

import (
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde"
)

// Serde returns a serde for a format. The serde must be bound to a topic before it is used.
// Applications do this for their topics; other programs call serde.Bind.
func Serde[T any](r *Registry, f Format[T], opts ...Option) serde.Serde[T] {
	if r == nil { // Bind reports it
		r = new(Registry)
	}
	return unbound[T]{client: r.client, format: f, set: r.defaults.with(opts)}
}

// unbound is a serde before Bind. It is comparable, so that two equal declarations are equal
// serdes.
type unbound[T any] struct {
	client *client
	format Format[T]
	set    settings
}

var errUnbound = errors.New("serde: a serde of a schema registry must know its topic first: " +
	"use Topic.Record and Topic.Decode, or serde.Bind")

// String does not name the schema, which may change as long as older values can be read.
func (u unbound[T]) String() string                         { return u.format.String() }
func (u unbound[T]) Encode(dst []byte, _ T) ([]byte, error) { return dst, errUnbound }
func (u unbound[T]) Decode([]byte) (v T, err error)         { return v, errUnbound }

// JSONType implements shape.Serde.
func (u unbound[T]) JSONType() *shape.Type { return shape.OfSerde(u.format) }

// binding is the last result of Bind for one serde and target.
type binding struct {
	turn       chan struct{} // has one element while a call of Bind sends requests
	topic      *usertopic.Topic
	keyChanges usertopic.KeyChanges
	serde      any
	began      int64 // value of client.clock when these requests began
}

// Bind implements serde.Binder. It sends its requests each time: another version of the application
// may have registered a new schema for state that a task takes over. Tasks that open at the same
// time share one result: a call uses a result whose requests began after the call.
//
// If the registry does not answer, the last result is used again. So tasks can move between
// instances during an outage.
func (u unbound[T]) Bind(ctx context.Context, at serde.Target) (serde.Serde[T], error) {
	type key struct {
		serde any
		at    serde.Target
	}
	u.client, u.set = forTools(ctx, u.client, u.set)
	c := u.client
	if c == nil {
		return nil, errNoRegistry
	}
	usertopic.NoteSchemas(ctx, at.Topic, c)
	if _, hasTwo := u.format.(adaptingFormat[T]); hasTwo && at.Key {
		usertopic.NoteEncoding(ctx, u.set.encoding)
	}
	c.mu.Lock()
	c.clock++
	called := c.clock
	b := c.bindings[key{u, at}]
	if b == nil {
		b = &binding{turn: make(chan struct{}, 1), topic: usertopic.New(ctx, at.Topic, at.Key)}
		c.bindings[key{u, at}] = b
	}
	c.mu.Unlock()
	b.topic.Attach(ctx)
	defer b.keyChanges.Report(ctx)
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	last, _ := b.serde.(*bound[T])
	if last != nil && b.began > called {
		return last, nil
	}
	c.mu.Lock()
	c.clock++
	began := c.clock
	c.mu.Unlock()
	u = u.usedAs(at.Use, b.topic).boundTo(at, b.topic, &b.keyChanges)
	s, err := (&binder[T]{unbound: u, at: at, notices: b.topic}).bind(ctx)
	if _, ok := errors.AsType[*serde.Outage](err); ok && last != nil {
		s, err = last, nil
	}
	if err != nil {
		return nil, err
	}
	if last != nil {
		s.read = last.read
	}
	b.serde, b.began = s, began
	return s, nil
}

// binder binds one serde to one topic.
type binder[T any] struct {
	unbound[T]
	at      serde.Target
	notices *usertopic.Topic
	own     Schema
	name    string // full name of the type in own
	subject string
	// mayBeUnused is set for a type of an output of OneOf, until its first record.
	mayBeUnused bool
}

func (b *binder[T]) bind(ctx context.Context) (*bound[T], error) {
	given := sr.Schema{Schema: b.set.schema}
	if b.set.references != "" {
		if err := json.Unmarshal([]byte(b.set.references), &given.References); err != nil {
			return nil, fmt.Errorf("references of a schema: %w", err)
		}
	}
	full, err := b.resolveGiven(ctx, given)
	if err != nil {
		return nil, requestError("schema of "+b.typeName(), err)
	}
	if b.own, b.name, err = b.format.Own(full); err != nil {
		return nil, fmt.Errorf("schema of %s for topic %s: %w", b.typeName(), b.at.Topic, err)
	}
	s := newBound(b.client, b.format, b.own, b.at.Key)
	switch f, isOneOf := b.format.(oneOfFormat[T]); {
	case isOneOf && b.at.Key:
		return nil, fmt.Errorf("keys of topic %s, type %s: %w", b.at.Topic, b.typeName(), errOneOfKey)
	case isOneOf && b.at.Use != serde.Owns:
		return s, b.bindTypes(ctx, f, s)
	}
	b.subject = topicSubject(b.at.Topic, b.at.Key)
	if b.at.Use != serde.Owns {
		b.subject = b.set.subjectOf(b.at.Topic, b.at.Key, b.name)
		b.client = b.client.of(b.subject)
		s.client = b.client
		if b.set.isByRecord() {
			s.only = b.name
		}
	}
	switch b.at.Use {
	case serde.Reads:
		return s, b.checkLatest(ctx)
	case serde.Owns:
		if err := b.bindOwned(ctx, s); err != nil || s.encode != nil {
			return s, err
		}
	case serde.Copies:
		// Load all schemas into the cache now. Rows on disk are decoded while a record is
		// processed, and the record should not wait for the registry then.
		if _, err := b.versions(ctx); err != nil {
			return nil, err
		}
		if err := b.checkLatest(ctx); err != nil {
			return nil, err
		}
	}
	subject := b.subject // in a dual run, writer may change it
	with, err := b.writer(ctx)
	if err == nil {
		err = b.writeWith(ctx, s, with)
	}
	willWrite := b.at.Use == serde.Writes && !b.set.isReadOnly && (err == nil || isWithheld(err))
	if willWrite {
		b.warnOfEncryption(ctx, subject, with.Version)
	}
	mayOnlyDecode := b.set.isReadOnly || b.at.Use == serde.Unsaid || b.at.Use == serde.Copies && !b.at.Key
	if m, ok := errors.AsType[*MismatchError](err); ok && mayOnlyDecode || isWithheld(err) {
		s.encodeErr, err = m, nil // the serde can still decode; Encode returns the error
	}
	return s, err
}

func (b *binder[T]) typeName() string { return reflect.TypeFor[T]().String() }

// mismatch returns a MismatchError with the fields of this binder.
func (b *binder[T]) mismatch(s sr.SubjectSchema, err error, remedy string) error {
	if errors.Is(err, usertopic.ErrSchema) {
		remedy = "register a corrected schema as a new version of the subject, and let the producers use it"
		if b.at.Use == serde.Owns {
			remedy = "if no record has that schema, delete this version of the subject"
		}
	}
	return &MismatchError{
		Topic: b.at.Topic, Key: b.at.Key, Type: b.typeName(),
		Subject: b.subject, Version: s.Version, Registered: s.Schema.Schema,
		Own: b.own.Text, Err: err, Remedy: remedy,
	}
}

// checkLatest returns an error if the latest schema of the topic cannot be read. A subject without
// schemas is no error, because each record names its own schema.
func (b *binder[T]) checkLatest(ctx context.Context) error {
	s, err := b.client.version(ctx, b.subject, latest)
	if err != nil {
		err = requestError("latest schema of subject "+b.subject, err)
		if isMissing(err) {
			return nil
		}
		return err
	}
	return b.checkReadable(ctx, s, "change the Go type so that the field fits or has a default")
}

// otherFormat returns the error for a schema of another schema language.
func (b *binder[T]) otherFormat(s sr.SubjectSchema, registered sr.SchemaType) error {
	err := fmt.Errorf("the registered schema is %v, not %v", registered, b.own.Type)
	return b.mismatch(s, err, "use the serde of that format")
}

func (b *binder[T]) checkReadable(ctx context.Context, s sr.SubjectSchema, remedy string) error {
	writer, err := b.client.resolve(ctx, s.Schema, 0)
	if err != nil {
		return requestError("subject "+b.subject, err)
	}
	if writer.Type != b.own.Type {
		return b.otherFormat(s, writer.Type)
	}
	if _, err := b.format.Decoder(b.own, writer); err != nil {
		return b.mismatch(s, err, remedy)
	}
	b.client.store(s.ID, writer)
	return nil
}

// bindOwned checks the schemas of a topic that belongs to the application. All schemas that its
// values ever had must be readable. Keys are always written with the first schema, because their
// bytes must not change.
func (b *binder[T]) bindOwned(ctx context.Context, s *bound[T]) error {
	versions, err := b.versions(ctx)
	if err != nil {
		return err
	}
	for _, version := range versions {
		remedy := fmt.Sprintf("give the field a default or its old type, or start with an empty store by store.Version; "+
			"if no record has that schema any more, delete version %d of the subject", version.Version)
		if err := b.checkReadable(ctx, version, remedy); err != nil {
			return err
		}
		if !b.at.Key {
			continue
		}
		full, err := b.client.resolve(ctx, version.Schema, 0)
		if err != nil {
			return requestError("subject "+b.subject, err)
		}
		if !b.mayBeJoined() && !b.format.SameBytes(b.own, full) {
			err := errors.New("the schema of the keys has changed, and rows are found by the bytes of their keys")
			return b.mismatch(version, err, "keep the schema of keys, or start with an empty store by store.Version")
		}
		if err := b.checkJoined(ctx, version); err != nil {
			return err
		}
		return b.writeWith(ctx, s, version)
	}
	return nil
}

// numbers returns the numbers of the subject's versions.
func (b *binder[T]) numbers(ctx context.Context) ([]int, error) {
	numbers, err := b.client.sr.SubjectVersions(ctx, b.subject)
	if err != nil && !isMissing(err) {
		return nil, requestError("versions of subject "+b.subject, err)
	}
	return numbers, nil
}

func (b *binder[T]) version(ctx context.Context, number int) (sr.SubjectSchema, error) {
	s, err := b.client.version(ctx, b.subject, number)
	if err != nil {
		return s, requestError(fmt.Sprintf("version %d of subject %s", number, b.subject), err)
	}
	return s, nil
}

// versions returns all schemas of the subject and adds them to the cache.
func (b *binder[T]) versions(ctx context.Context) (all []sr.SubjectSchema, err error) {
	numbers, err := b.numbers(ctx)
	if err != nil {
		return nil, err
	}
	for _, number := range numbers {
		s, err := b.version(ctx, number)
		if err != nil {
			return nil, err
		}
		full, err := b.client.resolve(ctx, s.Schema, 0)
		if err != nil {
			return nil, requestError("subject "+b.subject, err)
		}
		b.client.store(s.ID, full)
		all = append(all, s)
	}
	return all, nil
}

// writer returns the schema in the registry that values are written with.
func (b *binder[T]) writer(ctx context.Context) (s sr.SubjectSchema, err error) {
	owned := b.at.Use == serde.Owns
	if b.set.version != 0 && !owned {
		s, err = b.client.version(ctx, b.subject, b.set.version)
		if isMissing(err) {
			err = fmt.Errorf("the registry does not have version %d: %w", b.set.version, err)
			return s, b.mismatch(s, err, b.howToRegister())
		}
		if err != nil {
			return s, requestError("subject "+b.subject, err)
		}
		return s, nil
	}
	if b.at.JoinedWith != "" {
		if s, ok, err := b.asJoined(ctx); err != nil || ok {
			return s, err
		}
	}
	s, err = b.lookup(ctx)
	if err == nil || !isMissing(err) && !isRefused(err) {
		return s, err
	}
	s, fits, err := b.fitting(ctx)
	if err != nil || fits {
		return s, err
	}
	if b.set.register == registerAll || owned && b.set.register != registerNone {
		if b.set.trial != "" && !owned {
			b.subject += "-" + b.set.trial
		}
		err := b.setVersions(ctx, b.own.References, true)
		if errors.Is(err, errLater) {
			err = b.checkBeforeImports(ctx)
		}
		if err != nil {
			return s, err
		}
		return b.registerSchema(ctx, b.subject, b.own)
	}
	if s.Version == 0 {
		return s, b.mismatch(s, errors.New("the schema is not registered"), b.howToRegister())
	}
	return s, nil // writeWith will return the error that names the field
}

// fitting returns a version of the subject that has the same fields as the type, and only differs
// in names, comments and the like. For values it is the newest such version. For keys it is the
// first one: their bytes must not change when somebody registers another version. If fits is false,
// s is the newest version, or zero if there is none.
func (b *binder[T]) fitting(ctx context.Context) (s sr.SubjectSchema, fits bool, err error) {
	numbers, err := b.numbers(ctx)
	if err != nil {
		return s, false, err
	}
	slices.Sort(numbers)
	if !b.at.Key {
		slices.Reverse(numbers)
	}
	for _, number := range numbers {
		v, err := b.version(ctx, number)
		if err != nil {
			return s, false, err
		}
		err = b.writeWith(ctx, new(bound[T]), v)
		if err == nil && !b.adapts(ctx, v) {
			return v, true, nil
		}
		if _, ok := errors.AsType[*serde.Outage](err); ok {
			return s, false, err
		}
		if !fits && (err == nil || v.Version > s.Version) {
			s, fits = v, err == nil
		}
	}
	return s, fits, nil
}

// lookup finds the schema of the type in the subject.
func (b *binder[T]) lookup(ctx context.Context) (sr.SubjectSchema, error) {
	if err := b.setVersions(ctx, b.own.References, false); err != nil {
		return sr.SubjectSchema{}, err
	}
	s, err := b.client.sr.LookupSchema(ctx, b.subject, b.own.wire())
	if err != nil {
		return s, requestError("look up a schema in subject "+b.subject, err)
	}
	s.Schema = b.own.wire() // some registries return only a part of the schema
	return s, nil
}

func (b *binder[T]) howToRegister() string {
	with := ""
	for _, r := range b.own.References {
		if r.Version == 0 {
			with += ", after " + r.Name + " to which it refers"
		}
	}
	return fmt.Sprintf("register the schema under subject %s%s, before the application starts, "+
		"or use registry.AutoRegister", b.subject, with)
}

// registerSchema registers a schema and returns it with its id. If the registry refuses the schema,
// the error names the field that does not fit the latest version, where possible.
func (b *binder[T]) registerSchema(ctx context.Context, subject string, s Schema) (sr.SubjectSchema, error) {
	register := b.client.register
	if b.mayBeUnused {
		register = b.client.registerIfNew
	}
	id, err := register(ctx, subject, s.wire(), b.set.isDryRun)
	if err == nil || isWithheld(err) {
		return sr.SubjectSchema{Subject: subject, ID: id, Schema: s.wire()}, err
	}
	if err = requestError("register a schema in subject "+subject, err); !isRefused(err) {
		return sr.SubjectSchema{}, err
	}
	if isReadOnly(err) {
		return sr.SubjectSchema{}, b.mismatch(sr.SubjectSchema{}, err, readOnlyRemedy)
	}
	last, lastErr := b.client.version(ctx, subject, latest)
	if lastErr != nil {
		last = sr.SubjectSchema{Subject: subject}
	}
	if full, resolveErr := b.client.resolve(ctx, last.Schema, 0); lastErr == nil && resolveErr == nil &&
		full.Type == b.own.Type {
		if _, reason := b.format.Decoder(s, full); reason != nil {
			err = fmt.Errorf("%w: %w", reason, err)
		}
	}
	return last, b.mismatch(last, err,
		"change the Go type so that the schema fits, or the compatibility level of the subject")
}

// setVersions sets the subject and version of references that so far only have a text. A referenced
// schema that the registry does not have is registered if registers is true. Otherwise it is an
// error.
func (b *binder[T]) setVersions(ctx context.Context, refs []Reference, registers bool) error {
	for i := range refs {
		r := &refs[i]
		if r.Version > 0 {
			continue
		}
		if err := b.setVersions(ctx, r.Schema.References, registers); err != nil {
			return err
		}
		if r.Subject == "" {
			r.Subject = r.Name
		}
		s, err := b.client.sr.LookupSchema(ctx, b.client.qualify(r.Subject), r.Schema.wire())
		if isMissing(err) && registers {
			if b.set.register != registerAll || b.set.trial != "" {
				// Use a subject of this application, because r.Subject belongs to the owner of the
				// file.
				r.Subject = b.subject + "/" + r.Name
			}
			if _, err = b.registerSchema(ctx, b.client.qualify(r.Subject), r.Schema); err != nil {
				return err
			}
			s, err = b.client.sr.LookupSchema(ctx, b.client.qualify(r.Subject), r.Schema.wire())
		}
		if err != nil {
			return requestError("subject "+r.Subject, err)
		}
		r.Version = s.Version
	}
	return nil
}

// writeWith makes s encode with a schema of the registry.
func (b *binder[T]) writeWith(ctx context.Context, s *bound[T], with sr.SubjectSchema) error {
	full, err := b.client.resolve(ctx, with.Schema, 0)
	if err != nil {
		return requestError("subject "+b.subject, err)
	}
	if full.Type != b.own.Type {
		return b.otherFormat(with, full.Type)
	}
	encode, err := b.format.Encoder(b.own, full)
	if err != nil {
		return b.mismatch(with, err, b.howToRegister())
	}
	b.client.store(with.ID, full)
	s.encode, s.frame = encode, frame(with.ID)
	return nil
}
