// Package backfilled tells other commands whether a backfill has replaced a store, when, and from
// which records.
//
// The offsets have the stamp of each store's last backfill. It changes in one transaction with the
// rows, and savepoints have it too. The control topic has a Note for each stamp. A backfill writes
// its note just before the commit, so a note means nothing unless a stamp leads to it.
//
// A stamp may have no note: 0.5.0 writes none, and a restore under another name brings none along.
// Notes outlive a reset, because a restore can bring their stamps back.
//
// The stamp alone cannot say whether a dead letter was counted, or failed again. Holding back both
// would refuse right replays.
package backfilled

import (
	"context"
	"encoding/json/v2"
	"fmt"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
)

// Prefix begins the keys of notes in the control topic.
const Prefix = "backfill/"

// Note says which records a backfill has recomputed.
type Note struct {
	Stamp int64 `json:"stamp"`
	// Inputs has a range for each partition, by the topic's full name.
	Inputs map[string][]Range `json:"inputs"`
	// Since is the event time from which on the recomputation had all records; -1 if none was missing.
	Since int64 `json:"since"`
	// Earlier has the stamps in the savepoint that the recomputation started from, by the full name
	// of the store.
	Earlier map[string]int64 `json:"earlier,omitempty"`
	// Kept has the stamps that stores had until this backfill, if it has kept some of their rows.
	Kept map[string]int64 `json:"kept,omitempty"`
	// IsDoubted is set if the rows may lack any record of the ranges.
	IsDoubted bool     `json:"doubted,omitzero"`
	Failures  Failures `json:"failures,omitzero"`
	// Corrections has the offsets of the past events that the backfill has sent, by
	// "<topic>/<id of the topic>/<partition>".
	Corrections map[string]Range `json:"corrections,omitempty"`

	// LastAll is the stamp of the last `backfill --all` before this one. Its restore has created the
	// repartition topics of Inputs.
	LastAll int64 `json:"last_all,omitzero"`
	// Letters is set by `backfill --all`. It has the ends of the topics of letters, by Letter.Log.
	Letters map[string]int64 `json:"letters,omitzero"`
	// Outputs are the topics that `backfill --all` has corrected.
	Outputs []string `json:"outputs,omitempty"`
}

// Letter is the place of a dead letter.
type Letter struct {
	Log    string // the partition, with the id of its topic
	Offset int64
}

// Follows reports whether the note is that of a `backfill --all` after a letter. n may be nil.
func (n *Note) Follows(l Letter) bool { return n != nil && l.Offset < n.Letters[l.Log] }

// Range has the offsets from From to End-1. The application was paused at End.
type Range struct {
	From int64 `json:"from"`
	End  int64 `json:"end"`
	// Sorting has the offsets around From and End of which some were still waiting to be sorted.
	// Their offsets do not tell whether they were recomputed.
	Sorting []Range `json:"sorting,omitempty"`
}

// Write adds the note to the control topic, which must exist.
func (n *Note) Write(ctx context.Context, c *cluster.Cluster) error {
	value, err := json.Marshal(n)
	if err == nil {
		_, err = control.Table(c).Write(ctx, map[string][]byte{fmt.Sprint(Prefix, n.Stamp): value})
	}
	if err != nil {
		return fmt.Errorf("note the backfill in %s: %w", control.Topic(c.Application), err)
	}
	return nil
}

// Notes has the notes by their stamps.
type Notes map[int64]*Note

// Read returns the notes of an application. If it cannot decode one, it returns the others and an
// error.
func Read(ctx context.Context, c *cluster.Cluster) (Notes, error) {
	entries, err := control.Read(ctx, c, Prefix)
	if err != nil {
		return nil, fmt.Errorf("read the notes of backfills: %w", err)
	}
	all := make(Notes)
	var damaged error
	for _, e := range entries {
		n := new(Note)
		err := json.Unmarshal(e.Value, n)
		if err != nil { // without its note, a backfill would pass for one of 0.5.0
			damaged = fmt.Errorf("read the note of a backfill: %w", err)
			continue
		}
		all[n.Stamp] = n
	}
	return all, damaged
}
