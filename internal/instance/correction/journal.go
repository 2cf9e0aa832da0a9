// Package correction sets and erases the entries of a key through the task that owns them, and
// keeps a journal of this in the control topic.
//
// The journal follows the state, into savepoints and restored applications. Otherwise a new name or
// another cluster would forget the erasures, and the next backfill would bring their keys back. A
// restore runs no operator, so it refuses a savepoint from before an erasure, unless leaving rows
// out equals the erasure.
package correction

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json/v2"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
)

// JournalPrefix begins the keys of entries in the control topic.
const JournalPrefix = "journal/"

// Entry is a correction in the journal. It has no value, and only a hash of the key, so that what
// is erased does not live on here.
type Entry struct {
	ID        string           `json:"id"`
	Time      time.Time        `json:"time"`
	Op        string           `json:"op"` // set or erase
	Store     string           `json:"store"`
	Partition int32            `json:"partition"`
	KeyHash   string           `json:"key_hash"`
	Tail      int              `json:"tail,omitzero"`   // bytes of a slot that follow the key in the store
	Window    time.Time        `json:"window,omitzero"` // its start, if only one was corrected
	Rows      int              `json:"rows"`
	Offsets   map[string]int64 `json:"offsets"` // of the next records of the task's inputs
	Reason    string           `json:"reason,omitzero"`
}

// Command returns the id of the command that has made the entry. An erasure makes an entry for each
// store and partition.
func (e Entry) Command() string { return commandOf(e.ID) }

// commandOf returns the id of a request without the numbers that the steps of an erasure append.
func commandOf(id string) string {
	command, _, _ := strings.Cut(id, "-")
	return command
}

func keyHash(id string, key []byte) string {
	return fmt.Sprintf("%.16x", sha256.Sum256(append([]byte(id), key...)))
}

// Concerns reports whether the correction was of an encoded key, which has no window.
func (e Entry) Concerns(store string, key []byte) bool {
	return e.Store == store &&
		(e.KeyHash == keyHash(e.ID, key) || e.Tail > 0 && e.KeyHash == keyHash(e.ID, key[:max(0, len(key)-e.Tail)]))
}

// Journal returns the corrections of an application, the oldest first.
func Journal(ctx context.Context, c *cluster.Cluster) ([]Entry, error) {
	found, err := control.Read(ctx, c, JournalPrefix)
	if err != nil {
		return nil, fmt.Errorf("read the journal of corrections: %w", err)
	}
	return Decode(c.Application, found)
}

// SetKeys implements worker.SetKeys.
func SetKeys(ctx context.Context, c *cluster.Cluster) (func(store string, key []byte) bool, error) {
	all, err := Journal(ctx, c)
	return func(store string, key []byte) bool {
		return slices.ContainsFunc(all, func(e Entry) bool { return e.Op == Set && e.Concerns(store, key) })
	}, err
}

// Decode returns the corrections among the entries of an application's control topic, the oldest
// first. The result is not nil.
func Decode(app string, records map[string]cluster.Entry) ([]Entry, error) {
	all := []Entry{}
	byOffset := func(a, b string) int { return cmp.Compare(records[a].Offset, records[b].Offset) }
	for _, key := range slices.SortedFunc(maps.Keys(records), byOffset) {
		if !strings.HasPrefix(key, JournalPrefix) {
			continue
		}
		var e Entry
		if err := json.Unmarshal(records[key].Value, &e); err != nil {
			return nil, fmt.Errorf("read the journal of corrections, offset %d of %s: %w", records[key].Offset,
				control.Topic(app), err)
		}
		all = append(all, e)
	}
	slices.SortStableFunc(all, func(a, b Entry) int { return a.Time.Compare(b.Time) }) // Append keeps no order
	return all, nil
}

// Append adds entries to the journal, outside of any transaction.
func Append(ctx context.Context, c *cluster.Cluster, entries []Entry) error {
	if len(entries) == 0 {
		return nil
	}
	values := make(map[string]any)
	for _, e := range entries {
		values[JournalPrefix+e.ID] = e
	}
	return put(ctx, c, values)
}

// put creates the control topic unless it exists, and writes to it.
func put(ctx context.Context, c *cluster.Cluster, values map[string]any) error {
	if _, err := control.Create(ctx, c); err != nil {
		return err
	}
	log := control.NewLog(c)
	defer log.Close()
	if err := log.Retry(ctx); err != nil {
		return err
	}
	return log.Put(ctx, values)
}

// Corrected returns repair.Situation.IsCorrected. It reads the journal once, and only if it is
// called. That serves only advice, so a journal that cannot be read soon counts as empty.
func Corrected(ctx context.Context, c *cluster.Cluster) func(store string) bool {
	journal := sync.OnceValue(func() []Entry {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		entries, _ := Journal(ctx, c)
		return entries
	})
	return func(store string) bool {
		return slices.ContainsFunc(journal(), func(e Entry) bool { return e.Store == store && !e.FoundNothing() })
	}
}
