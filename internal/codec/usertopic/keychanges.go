package usertopic

import (
	"context"
	"slices"
	"sync"
)

// A KeyChange says that the keys of a topic are read or written otherwise than up to release 0.7.0,
// whose default for keys was the Legacy encoding.
type KeyChange struct {
	Topic string
	// IsWritten is set if the bytes of keys differ, and not only the Go values that they become.
	IsWritten bool
	// MayBeUnchanged is set if the keys stay the same, provided that kolk has not written the topic.
	MayBeUnchanged bool
}

// KeyChanges collects those of all serdes that are bound with a context. The zero value is empty.
// Many goroutines may use it.
type KeyChanges struct {
	mu        sync.Mutex
	all       []KeyChange
	encodings []Encoding // of the serdes of keys
}

type keyChangesKey struct{}

// Collect returns a context for Bind.
func (k *KeyChanges) Collect(ctx context.Context) context.Context {
	return context.WithValue(ctx, keyChangesKey{}, k)
}

// All returns each change once.
func (k *KeyChanges) All() []KeyChange {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.all)
}

// NoteEncoding is called for each serde of keys that has two encodings, whatever its schema.
func NoteEncoding(ctx context.Context, e Encoding) {
	if k, ok := ctx.Value(keyChangesKey{}).(*KeyChanges); ok {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.encodings = append(k.encodings, e)
	}
}

// AreConfluent reports whether a later start must not take the stored keys for legacy ones. That
// does not depend on changes alone, because producers may register their schema after this start.
func (k *KeyChanges) AreConfluent() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.all) > 0 || len(k.encodings) > 0 && !slices.Contains(k.encodings, Legacy)
}

// Report passes the changes on to the KeyChanges of a context, if it has any.
func (k *KeyChanges) Report(ctx context.Context) {
	if to, ok := ctx.Value(keyChangesKey{}).(*KeyChanges); ok {
		for _, change := range k.All() {
			to.add(change)
		}
	}
}

func (k *KeyChanges) add(change KeyChange) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !slices.Contains(k.all, change) {
		k.all = append(k.all, change)
	}
}
