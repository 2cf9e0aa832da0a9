package overview

import (
	"cmp"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
)

// Pending is work of a node that waits for a later time. Lag does not show it.
type Pending struct {
	Node  string    `json:"node"`
	Kind  string    `json:"kind"`           // results, stream-timers or ttl; dev also has wall-timers
	Due   time.Time `json:"due"`            // the earliest time that moves it
	Tasks int       `json:"tasks,omitzero"` // in Status: how many have it
}

// PendingOf returns the first work of each node and kind in agendas, by name of the node.
func PendingOf(agendas []clocks.Pending) (all []Pending) {
	for _, p := range agendas {
		kind := "results"
		switch {
		case p.Due == engine.Never:
			continue
		case p.Kind.IsOnWall():
			kind = "wall-timers"
		case p.Kind == clocks.KeyedTimers || p.Kind == clocks.PeriodicTimers:
			kind = "stream-timers"
		case p.Kind == clocks.Expiry:
			kind = "ttl"
		}
		all = addPending(all, Pending{Node: p.Node.Name, Kind: kind, Due: printable(time.UnixMilli(p.Due))})
	}
	return all
}

// pendingIn sums up the tasks without lag. In the others, the records to come move event time.
func pendingIn(tasks []Task) (all []Pending) {
	for _, t := range tasks {
		for _, p := range t.Pending {
			if p.Tasks = 1; t.Lag == 0 && !t.LagUnknown {
				all = addPending(all, p)
			}
		}
	}
	return all
}

func addPending(all []Pending, p Pending) []Pending {
	i, ok := slices.BinarySearchFunc(all, p, func(a, b Pending) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Kind, b.Kind))
	})
	if !ok {
		return slices.Insert(all, i, p)
	}
	if all[i].Tasks += p.Tasks; p.Due.Before(all[i].Due) {
		all[i].Due = p.Due
	}
	return all
}

// WaitsFor says what the node has left, and what would make it go on. It follows the node's name.
func (p Pending) WaitsFor() string {
	at := p.Due.Format(time.RFC3339Nano)
	switch p.Kind {
	case "wall-timers":
		return "has timers of the wall clock. The next is due at " + at + "."
	case "stream-timers":
		return "has timers. The next fires when a record of " + at + " or later reaches its task."
	case "ttl":
		return "has rows with a TTL. It sends their deletes when later records reach its task."
	}
	return "has open windows or waiting records. It continues when a record of " + at + " or later reaches it."
}

// EndsWithInput reports whether the work is of a kind for which the end of the input advances event
// time.
func (p Pending) EndsWithInput() bool { return p.Kind == "results" || p.Kind == "stream-timers" }
