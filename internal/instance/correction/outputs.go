package correction

import (
	"bytes"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
)

// A filter or a join may leave out a row that an earlier build has sent, so an erasure must delete
// it too. But that tombstone tells the key to an output that never had it. So the plan names the
// outputs in question, the command reads them, and its request says which of them have the key.

// Lookup is an output in which the command must look for the erased key.
type Lookup struct {
	Topic string `json:"topic"`
	Key   []byte `json:"key"`
	// HasWindows is set if a window follows Key in the records.
	HasWindows bool `json:"has_windows,omitzero"`
	// IsShared is set if a row of the key may be from a table that keeps the key.
	IsShared bool `json:"shared,omitzero"`
}

// Matches reports whether a record's key is the erased one.
func (l Lookup) Matches(key []byte) bool {
	rest, ok := bytes.CutPrefix(key, l.Key)
	if l.HasWindows { // a start, and for a session also an end
		return ok && (len(rest) == 8 || len(rest) == 16)
	}
	return ok && len(rest) == 0
}

// findOutputs sets lookups, and the outputs that get deletes of rows which seem never to have been
// sent. Groups and the results of foreign-key joins have other keys, and always get them.
func (x *correction) findOutputs(catalog *text.Catalog) error {
	c := x.in.Cluster()
	var stores []string
	for _, t := range x.targets {
		stores = append(stores, t.Decl.Name)
	}
	key, err := x.main.keys.Decode(x.main.key)
	if err != nil {
		return err
	}
	for _, out := range c.Graph.ErasedOutputs(stores, x.isMember()) {
		if out.HasOtherKeys {
			if !out.IsShared {
				x.outputs = append(x.outputs, out.Topic)
			}
			continue
		}
		l := Lookup{Topic: out.Topic, Key: x.main.key, HasWindows: true, IsShared: out.IsShared}
		if graph.IsDual(c.Application) && !x.in.Pauses().Role.IsLive {
			l.Topic = graph.TrialTopic(c.Application, out.Topic)
		}
		topic, _ := catalog.Topic(out.Topic)
		if topic.Key.Type() == x.main.keys.Type() {
			l.Key, err = topic.Key.Encode(key)
			l.HasWindows = false
		}
		if current.IsOutage(err) {
			return err
		} else if err != nil { // then the sink cannot have written the key either
			err = nil
			continue
		}
		x.lookups = append(x.lookups, l)
		if slices.Contains(x.Holders, l.Topic) {
			x.outputs = append(x.outputs, out.Topic)
		}
	}
	return nil
}
