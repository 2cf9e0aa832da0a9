package registry

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/serde"
)

const (
	// lookupWait is how long a record waits for a request. After that the task does other work and
	// tries the record again later.
	lookupWait = time.Second
	// missingWait is how long a record waits for a schema that the registry does not know. It must be
	// shorter than lookupWait. If the registry has several servers, a new schema may reach some of
	// them later than its first record reaches us.
	missingWait = 800 * time.Millisecond
	// missingPause is the time between two requests for such a schema.
	missingPause = 100 * time.Millisecond
	// missingTTL is how long the client remembers that the registry does not know a schema.
	missingTTL = 5 * time.Second
	// requestTimeout limits a request that runs in the background.
	requestTimeout = 30 * time.Second
	// maxLookups is the number of lookups above which the client deletes the expired ones.
	maxLookups = 10_000
	// maxDepth is the longest allowed chain of references from schema to schema.
	maxDepth = 32
)

// client sends requests to a registry, for the ids and references of one context.
type client struct {
	*connection
	subject string
	context string // of subject, such as ":.eu:"; empty for the default context
}

// contextID is an id with the context that has assigned it.
type contextID struct {
	context string
	id      schemaID
}

// connection caches the schemas of ids and versions, which never change.
type connection struct {
	sr *sr.Client

	mu       sync.Mutex
	lookups  map[contextID]*lookup
	versions map[sr.SubjectVersion]sr.SubjectSchema
	bindings map[any]*binding
	clock    int64 // incremented by each call of Bind, and when Bind sends requests
	// missing is when a record last waited in vain for a schema.
	missing time.Time
}

func newClient(cl *sr.Client) *client {
	return &client{connection: &connection{
		sr:       cl,
		lookups:  make(map[contextID]*lookup),
		versions: make(map[sr.SubjectVersion]sr.SubjectSchema),
		bindings: make(map[any]*binding),
	}}
}

// lookup is a request for the schema of an id or GUID. Once done is closed, it also has the answer.
type lookup struct {
	done     chan struct{}
	schema   Schema
	err      error
	failedAt time.Time // zero if the schema was found, which never changes
}

// schema returns the schema of an id or GUID. It is called while a record is decoded, so it waits
// for at most lookupWait. Then it returns an Outage, and the request continues in the background. A
// later call finds the answer.
func (c *client) schema(id schemaID) (Schema, error) {
	c.mu.Lock()
	l := c.lookups[contextID{c.context, id}]
	if l == nil || l.expired() {
		if len(c.lookups) >= maxLookups { // expired lookups are mostly ids from invalid records
			maps.DeleteFunc(c.lookups, func(_ contextID, l *lookup) bool { return l.expired() })
		}
		l = &lookup{done: make(chan struct{})}
		c.lookups[contextID{c.context, id}] = l
		go c.request(id, l)
	}
	c.mu.Unlock()
	wait := time.NewTimer(lookupWait)
	defer wait.Stop()
	select {
	case <-l.done:
		return l.schema, l.err
	case <-wait.C:
		return Schema{}, &serde.Outage{Err: fmt.Errorf("schema registry: no answer yet for schema %v", id)}
	}
}

func (l *lookup) expired() bool {
	select {
	case <-l.done:
		return !l.failedAt.IsZero() && time.Since(l.failedAt) > l.ttl()
	default:
		return false
	}
}

// ttl returns how long a failed lookup is remembered. An Outage is not remembered: it may end at
// any time, and the caller pauses before it tries again.
func (l *lookup) ttl() time.Duration {
	if _, ok := errors.AsType[*serde.Outage](l.err); ok {
		return 0
	}
	return missingTTL
}

func (c *client) request(id schemaID, l *lookup) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	defer close(l.done)
	defer func() {
		p := recover() // of the user's HTTP transport or request hook, so the record is not at fault
		if p != nil {
			l.err = noSchema{&serde.Outage{Err: fmt.Errorf("schema registry: schema %v: panic: %v", id, p)}}
			l.failedAt = time.Now()
		}
	}()
	began, waits := time.Now(), c.waitsForMissing()
	err := c.fetch(ctx, id, l)
	for waits && isMissing(err) {
		if time.Since(began) >= missingWait {
			c.mu.Lock()
			c.missing = time.Now()
			c.mu.Unlock()
			break
		}
		<-time.After(missingPause)
		err = c.fetch(ctx, id, l)
	}
	if err != nil {
		l.err, l.failedAt = noSchema{requestError(fmt.Sprintf("schema %v", id), err)}, time.Now()
	}
}

// noSchema is the error of a lookup. The record may be good, and the registry the wrong one.
type noSchema struct{ error }

func (e noSchema) Unwrap() error { return e.error }

// SerdeIsUnready tells package sqlsink not to blame the record.
func (noSchema) SerdeIsUnready() {}

// waitsForMissing reports whether records wait for a schema that the registry does not know. They
// do not if another one has just waited in vain: there may be many invalid records.
func (c *client) waitsForMissing() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.missing.IsZero() || time.Since(c.missing) > time.Minute
}

func (c *client) fetch(ctx context.Context, id schemaID, l *lookup) (err error) {
	var s sr.Schema
	if id.guid == [16]byte{} {
		s, err = c.byID(ctx, id.number)
	} else {
		var found sr.SubjectSchema
		found, err = c.sr.SchemaByGUID(ctx, id.String())
		s = found.Schema
	}
	if err == nil {
		l.schema, err = c.resolve(ctx, s, 0)
	}
	return err
}

// store adds the schema of an id to the cache.
func (c *client) store(id int, s Schema) {
	l := &lookup{done: make(chan struct{}), schema: s}
	close(l.done)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lookups[contextID{c.context, schemaID{number: id}}] = l
}

// version returns a version of a subject. The constant latest stands for the newest version, which
// the client requests each time.
func (c *client) version(ctx context.Context, subject string, version int) (sr.SubjectSchema, error) {
	key := sr.SubjectVersion{Subject: subject, Version: version}
	c.mu.Lock()
	s, ok := c.versions[key]
	c.mu.Unlock()
	if ok {
		return s, nil
	}
	s, err := c.sr.SchemaByVersion(ctx, subject, version)
	if err != nil {
		return s, err
	}
	key.Version = s.Version
	c.mu.Lock()
	c.versions[key] = s
	c.mu.Unlock()
	return s, nil
}

// resolve returns a schema together with the schemas that it refers to.
func (c *client) resolve(ctx context.Context, s sr.Schema, depth int) (Schema, error) {
	out := Schema{Type: s.Type, Text: s.Schema}
	if depth > maxDepth {
		return out, fmt.Errorf("more than %d schemas refer to each other in a row", maxDepth)
	}
	for _, ref := range s.References {
		found, home, err := c.referred(ctx, ref)
		if err != nil {
			return out, fmt.Errorf("reference %s, version %d of subject %s: %w",
				ref.Name, ref.Version, ref.Subject, err)
		}
		full, err := home.resolve(ctx, found, depth+1)
		if err != nil {
			return out, err
		}
		out.References = append(out.References,
			Reference{Name: ref.Name, Subject: ref.Subject, Version: ref.Version, Schema: full})
	}
	return out, nil
}

// wire returns the schema in the form that the registry's API has.
func (s Schema) wire() sr.Schema {
	out := sr.Schema{Schema: s.Text, Type: s.Type}
	for _, r := range s.References {
		ref := sr.SchemaReference{Name: r.Name, Subject: r.Subject, Version: r.Version}
		out.References = append(out.References, ref)
	}
	return out
}

// requestError returns the error of a request. It is an Outage, unless the registry has clearly
// answered that it does not have or does not accept something.
func requestError(what string, err error) error {
	if r, ok := errors.AsType[*sr.ResponseError](err); ok && r.Message == "" { // a proxy answers with a whole page
		r.Message = fmt.Sprintf("%.200s", string(r.Raw))
	}
	err = fmt.Errorf("schema registry: %s: %w", what, err)
	if isMissing(err) || isRefused(err) {
		return err
	}
	if r, ok := errors.AsType[*sr.ResponseError](err); ok {
		err = fmt.Errorf("%w (status %d of %s)", err, r.StatusCode, r.URL)
	}
	return &serde.Outage{Err: err}
}

// isMissing reports whether the registry does not have the requested subject, version or schema. A
// status 404 without the registry's own error code does not count: it may come from a proxy or a
// wrong address.
func isMissing(err error) bool {
	r, ok := errors.AsType[*sr.ResponseError](err)
	return ok && r.StatusCode == http.StatusNotFound && r.ErrorCode/100 == http.StatusNotFound
}

// isRefused reports whether the registry does not accept a schema.
func isRefused(err error) bool {
	r, ok := errors.AsType[*sr.ResponseError](err)
	return ok && (r.StatusCode == http.StatusConflict || r.StatusCode == http.StatusUnprocessableEntity)
}

// isReadOnly reports whether the registry accepts no schema at all for a subject.
func isReadOnly(err error) bool {
	r, ok := errors.AsType[*sr.ResponseError](err)
	return ok && r.ErrorCode == sr.ErrOperationNotPermitted.Code
}

const readOnlyRemedy = "the registry permits no writes there: set the mode of the subject to READWRITE, " +
	"or register the schema before the application starts"
