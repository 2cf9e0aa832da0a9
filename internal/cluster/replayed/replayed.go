// Package replayed reads the ledger in which `dlq replay` notes what it has sent, for all that must
// count such a record once: instances, recomputations, and the commands that begin a new pass.
package replayed

import (
	"context"
	"encoding/json/v2"
	"fmt"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine/current"
)

// Entry is the value of a letter's record in the ledger.
type Entry struct {
	Node        string `json:"node,omitzero"` // the only one that the letter is about
	HasEntered  bool   `json:"entered,omitzero"`
	IsDismissed bool   `json:"dismissed,omitzero"`
	// CoversNodes is set for a dismissal without a topology, which cannot tell the nodes apart.
	CoversNodes bool `json:"all,omitzero"`
	// IsInherited is set if another application has replayed the letter: see HandOver.
	IsInherited bool `json:"inherited,omitzero"`

	// Of says where the original is, like a current.CopyHeader. It is empty if tasks cannot match the
	// copy with it.
	Of     string `json:"of,omitzero"`
	Reason string `json:"reason,omitzero"` // of the letter
	// CopyOffset is set if later passes are to take the copy, and not the original.
	CopyOffset *int64            `json:"copy,omitzero"`
	Deferral   *current.Deferral `json:"deferral,omitzero"`
}

// Decode reads the value of a record. One that it cannot read is empty: the key alone says that the
// letter is not sent again.
func Decode(value []byte) (e Entry) {
	_ = json.Unmarshal(value, &e)
	return e
}

// Encode returns the value of a record. Node must be valid UTF-8.
func (e *Entry) Encode() []byte {
	value, _ := json.Marshal(e)
	return value
}

// Copy returns Of.
func (e *Entry) Copy() (_ current.Copy, ok bool) { return current.ParseCopy([]byte(e.Of)) }

// IsRepeated reports whether later passes repeat the replay.
func (e *Entry) IsRepeated() bool { return e.CopyOffset != nil || e.Deferral != nil }

// Replay is an entry that tasks can match with its original.
type Replay struct {
	Entry
	Original current.Copy
}

// AddTo makes the tasks that have a set repeat the replay.
func (r *Replay) AddTo(all *current.Replays) {
	all.NoteTime(r.Original.At)
	if r.CopyOffset != nil {
		all.Replace(current.Replacement{Copy: r.Original, CopyOffset: *r.CopyOffset})
	}
	if r.Deferral != nil {
		all.Defer(*r.Deferral)
	}
}

// Read visits the replays of the cluster's application up to a current.Copy.At. It reads no further.
func Read(ctx context.Context, c *cluster.Cluster, until int64, visit func(*Replay)) error {
	return readLedger(ctx, c, c.Application, func(_ string, r *Replay) error {
		if r.Original.At > until && !r.IsInherited {
			return cluster.ErrStop
		}
		visit(r)
		return nil
	})
}

func readLedger(ctx context.Context, c *cluster.Cluster, app string, visit func(key string, r *Replay) error) error {
	ledger := c.Ledger(app)
	entries, err := ledger.Range(ctx, cluster.Stable)
	if err == nil {
		err = c.Read(ctx, entries, func(record changelog.Record) error {
			e := Decode(record.Value)
			if of, ok := e.Copy(); ok {
				return visit(string(record.Key), &Replay{e, of})
			}
			return nil
		})
	}
	if err != nil {
		return fmt.Errorf("read which records were replayed, in topic %s: %w", ledger.Name, err)
	}
	return nil
}

// HandOver prepares a new pass of the cluster's application over the input of another one, or over
// its own. It copies the replays of the other, so that instances need only their own ledger, and
// notes that they do need it. It may be repeated.
func HandOver(ctx context.Context, c *cluster.Cluster, from string) error {
	values, isNeeded := make(map[string][]byte), false
	err := readLedger(ctx, c, from, func(key string, r *Replay) error {
		isNeeded = isNeeded || r.IsRepeated()
		if r.IsRepeated() && from != c.Application {
			r.IsInherited = true
			values[key] = r.Encode()
		}
		return nil
	})
	if cluster.IsDenied(err) { // whoever has never replayed a record needs no such right
		c.Log.Info("it is not known whether records were replayed; if so, grant READ on the topic, and repeat this",
			"topic", c.Ledger(from).Name)
		return nil
	}
	if err != nil || !isNeeded {
		return err
	}
	if err := inherit(ctx, c, values); err != nil {
		return fmt.Errorf("copy the replays of %s to topic %s: %w", from, c.Ledger(c.Application).Name, err)
	}
	if err := control.NoteReplays(ctx, c); !cluster.IsDenied(err) { // that topic is optional
		return err
	}
	return nil
}

// inherit writes the entries that the application's ledger lacks.
func inherit(ctx context.Context, c *cluster.Cluster, values map[string][]byte) error {
	if len(values) == 0 {
		return nil
	}
	ledger := c.Ledger(c.Application)
	if err := ledger.Create(ctx); err != nil {
		return err
	}
	err := readLedger(ctx, c, c.Application, func(key string, _ *Replay) error {
		delete(values, key)
		return nil
	})
	if err == nil {
		_, err = ledger.Write(ctx, values)
	}
	return err
}
