// Package replayed reads the ledger in which `dlq replay` notes what it has sent, for all that must
// count such a record once: instances, recomputations, and the commands that begin a new pass.
//
// A later pass over the input repeats each replay. The order of the log decides that a record
// misses its row, so the original would miss it again. The price is that a reset does not undo a
// risky replay, and that other branches get the record in the replay's place too, where their
// windows may have closed.
package replayed

import (
	"cmp"
	"context"
	"encoding/json/v2"
	"fmt"
	"slices"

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
	// IsInternal is set if the copy has gone to a repartition topic.
	IsInternal bool `json:"internal,omitzero"`
	// CopyOffset is nil if the copy is sure to be dropped, so that only the original can count.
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

// IsRepeated reports whether the tasks of a later pass repeat the replay.
func (e *Entry) IsRepeated() bool { return e.CopyOffset != nil && !e.IsInternal || e.Deferral != nil }

// Replay is an entry that tasks can match with its original.
type Replay struct {
	Entry
	Key      string // in the ledger
	Original current.Copy
}

// AddTo makes the tasks that have a set repeat the replay.
func (r *Replay) AddTo(all *current.Replays) {
	all.NoteTime(r.Original.At)
	if r.CopyOffset != nil && !r.IsInternal {
		all.Replace(current.Replacement{Copy: r.Original, CopyOffset: *r.CopyOffset})
	}
	if r.Deferral != nil {
		all.Defer(*r.Deferral)
	}
}

// Read visits the replays of the cluster's application up to a current.Copy.At, and stops there.
func Read(ctx context.Context, c *cluster.Cluster, until int64, visit func(*Replay)) error {
	return readLedger(ctx, c, c.Application, func(r *Replay) error {
		if r.Original.At > until && !r.IsInherited {
			return cluster.ErrStop
		}
		visit(r)
		return nil
	})
}

func readLedger(ctx context.Context, c *cluster.Cluster, app string, visit func(*Replay) error) error {
	ledger := c.Ledger(app)
	entries, err := ledger.Range(ctx, cluster.Stable)
	if err == nil {
		err = c.Read(ctx, entries, func(record changelog.Record) error {
			e := Decode(record.Value)
			if of, ok := e.Copy(); ok {
				return visit(&Replay{e, string(record.Key), of})
			}
			return nil
		})
	}
	if err != nil {
		return fmt.Errorf("read which records were replayed, in topic %s: %w", ledger.Name, err)
	}
	return nil
}

// Announce notes that an application replays records. Who may not read its ledger cannot even tell
// whether that exists, and must not be refused for one that does not.
func Announce(ctx context.Context, c *cluster.Cluster) error {
	if err := control.NoteReplays(ctx, c); !cluster.IsDenied(err) { // that topic is optional
		return err
	}
	return nil
}

// IfAnnounced takes the error of a ledger that may not be read. It returns it with the step to take
// if the application has replayed records, and otherwise nil.
func IfAnnounced(ctx context.Context, c *cluster.Cluster, app string, denial error) error {
	hasReplays, err := control.HasReplays(ctx, c, app)
	switch {
	case hasReplays:
		return Needed(denial)
	case cluster.IsDenied(err):
		return nil
	}
	return err
}

// Needed completes the "grant READ" with which the error of a ledger that may not be read ends.
func Needed(denial error) error {
	return fmt.Errorf("%w on that topic, or the results would lack replayed records", denial)
}

// ReadOf returns those replays of any application whose copies could count, the earliest first.
func ReadOf(ctx context.Context, c *cluster.Cluster, app string) (all []*Replay, err error) {
	err = readLedger(ctx, c, app, func(r *Replay) error {
		if r.CopyOffset != nil {
			all = append(all, r)
		}
		return nil
	})
	if cluster.IsDenied(err) {
		return nil, IfAnnounced(ctx, c, app, err)
	}
	slices.SortFunc(all, func(a, b *Replay) int { return cmp.Compare(a.Original.At, b.Original.At) })
	return all, err
}

// HandOver copies the replays of another application to the ledger of the cluster's, which takes
// over its input. So instances need only their own ledger. It may be repeated.
func HandOver(ctx context.Context, c *cluster.Cluster, from string) error {
	if from == "" || from == c.Application {
		return nil
	}
	all, err := ReadOf(ctx, c, from)
	if err != nil || len(all) == 0 {
		return err
	}
	values := make(map[string][]byte)
	for _, r := range all {
		r.IsInherited = true
		values[r.Key] = r.Encode()
	}
	if err := write(ctx, c, values); err != nil {
		return fmt.Errorf("copy the replays of %s to topic %s: %w", from, c.Ledger(c.Application).Name, err)
	}
	return Announce(ctx, c)
}

// write writes the entries that the application's ledger lacks.
func write(ctx context.Context, c *cluster.Cluster, values map[string][]byte) error {
	ledger := c.Ledger(c.Application)
	if err := ledger.Create(ctx); err != nil {
		return err
	}
	err := readLedger(ctx, c, c.Application, func(r *Replay) error {
		delete(values, r.Key)
		return nil
	})
	if err == nil {
		_, err = ledger.Write(ctx, values)
	}
	return err
}
