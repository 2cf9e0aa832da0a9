package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/serde"
)

// An output of OneOf may have a type that the program never writes, such as an empty struct that it
// filters out. That must not become the latest version of somebody's subject. So the start only
// asks whether an existing subject would take the schema, and the type's first record registers it.

// errLater ends the Bind of a type that its first record will register.
var errLater error = &MismatchError{Err: errors.New("the first record registers the schema")}

// registerIfNew registers a schema if its subject has none. Otherwise it returns errLater, or the
// reason why the subject would not take the schema.
func (c *client) registerIfNew(ctx context.Context, subject string, s sr.Schema, isDryRun bool) (int, error) {
	numbers, err := c.sr.SubjectVersions(ctx, subject)
	switch {
	case err != nil && !isMissing(err):
		return 0, err
	case len(numbers) == 0:
		return c.register(ctx, subject, s, isDryRun)
	}
	// Without cannotCheck, the start would wait for ever at a registry that does take the schema.
	if err := c.checkCompatible(ctx, subject, s); err != nil && !cannotCheck(err) {
		return 0, err
	}
	return 0, errLater
}

// cannotCheck reports whether the registry lacks the check of compatibility, or denies it to us.
func cannotCheck(err error) bool {
	r, ok := errors.AsType[*sr.ResponseError](err)
	return ok && slices.Contains([]int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound,
		http.StatusMethodNotAllowed, http.StatusNotImplemented}, r.StatusCode)
}

// checkBeforeImports checks a schema that refers to others which are not registered yet. It returns
// errLater unless the subject would refuse it. The registry can only judge it with the present
// versions of those others, which may lack what it uses. So its refusal only counts if the type
// cannot read the subject's latest schema either.
func (b *binder[T]) checkBeforeImports(ctx context.Context) error {
	unreadable := b.checkLatest(ctx)
	if _, ok := errors.AsType[*MismatchError](unreadable); !ok {
		return cmp.Or(unreadable, errLater)
	}
	s := b.own.wire()
	for i := range s.References {
		if r := &s.References[i]; r.Version == 0 {
			r.Subject = cmp.Or(r.Subject, r.Name)
			present, err := b.client.version(ctx, b.client.qualify(r.Subject), latest)
			if err != nil {
				return errLater // the registry cannot be asked, so the first record finds out
			}
			r.Version = present.Version
		}
	}
	if isRefused(b.client.checkCompatible(ctx, b.subject, s)) {
		return unreadable
	}
	return errLater
}

const (
	// registerWithin limits the requests that register a type at its first record.
	registerWithin = 30 * time.Second
	// registerWait is how long a task waits for them at first. It is more than lookupWait, because
	// they are several, and a command such as backfill does not try a record again.
	registerWait = 5 * time.Second
)

// registration registers one type of an output in the background, once for all tasks that wait for
// it. The zero value is ready.
type registration struct {
	mu      sync.Mutex
	done    chan struct{} // nil unless an attempt is in flight
	err     error         // of the last attempt that has ended
	isTried bool
}

// await starts register unless it runs already, and waits for it for a while. Each error is an
// Outage, also a refusal: the record is not at fault, and an error policy must not skip it.
func (r *registration) await(register func() error) error {
	done, patience := r.start(register)
	wait := time.NewTimer(patience)
	defer wait.Stop()
	var err error
	select {
	case <-done:
		err = r.lastError()
	case <-wait.C:
		err = cmp.Or(r.lastError(), errors.New("schema registry: register a schema: no answer yet"))
	}
	if _, isOutage := errors.AsType[*serde.Outage](err); err != nil && !isOutage {
		return &serde.Outage{Err: err}
	}
	return err
}

func (r *registration) start(register func() error) (done <-chan struct{}, patience time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	patience = registerWait
	if r.isTried { // or each try of the record would hold up the worker's other tasks for long
		patience = lookupWait
	}
	if r.done == nil {
		r.done, r.isTried = make(chan struct{}), true
		go r.run(register)
	}
	return r.done, patience
}

func (r *registration) run(register func() error) {
	var err error
	defer func() {
		p := recover() // of the user's HTTP transport or request hook
		if p != nil {
			err = fmt.Errorf("schema registry: register a schema: panic: %v", p)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		close(r.done)
		r.done, r.err = nil, err
	}()
	err = register()
}

func (r *registration) lastError() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}
