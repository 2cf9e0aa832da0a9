package reconcile

import (
	"encoding/binary"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/internal/tools/diff"
)

// Shape says what counts of the records in a topic or a changelog.
type Shape struct {
	// HasEvents is set if each record counts, and not only the last one of a key.
	HasEvents bool
	// HasSlots is set if the keys are slots of a ranking whose index means nothing. The values of a
	// key are then compared as a set.
	HasSlots bool
	// HasOnePerKey is set if the events are final results under the keys of their windows. A second
	// one is then about the same window, whatever its time.
	HasOnePerKey bool

	tail    int  // of a topic: the bytes of a key that are its window
	isMixed bool // it has updates of a table, and not just its rows
	isAsked bool // only the last values of its events count
	// followsRows is set if its events are one table's changes, or some updates, under their keys.
	followsRows bool
	endsInSlots bool // HasSlots of AsTable
	hasSessions bool // of a topic: the windows in its keys are sessions
}

// AsTable returns the shape in which only the last record of each key counts.
func (s Shape) AsTable() Shape {
	s.HasEvents, s.isAsked, s.HasSlots = false, s.HasEvents, s.endsInSlots
	return s
}

// Limits returns the notes about records that do not count.
func (s Shape) Limits() []string {
	if !s.isAsked {
		return nil
	}
	return []string{"only the last value of each key counts"}
}

// TableHint is the remedy for a doubt that may concern only records before the last of their keys.
func TableHint(topic string) string {
	return "; if only the last value of each key counts, give --table " + topic
}

// Compaction says that a topic is compacted, or may be. It is empty if not.
func Compaction(s cluster.Settings) string {
	switch {
	case s.Compacts:
		return "the topic is compacted"
	case s.MayCompact():
		return "the topic may be compacted, since the brokers do not tell its cleanup.policy"
	}
	return ""
}

// WhyLast says why the last value of each key counts beside the events, given Compaction. It is
// empty if the order of events does not matter.
func (s Shape) WhyLast(compaction string) string {
	if compaction == "" && (s.followsRows || !s.HasEvents) {
		return "the topic follows the rows of a table"
	}
	return compaction
}

// LastValues is the note of a report that has a topic of events as a table: see WhyLast.
func LastValues(why string) string { return why + ", so these are the last values of its keys" }

// ShapeOf returns the shape of an output. A name that the graph lacks is one that records choose.
func ShapeOf(g *graph.Graph, topic string) Shape { return newFlow(g).shapeOf(sinksOf(g, topic)) }

// sinksOf returns the nodes that may write a user's topic.
func sinksOf(g *graph.Graph, topic string) []*graph.Node {
	var named, dynamic []*graph.Node
	for _, out := range g.Outputs() {
		if out.Dynamic {
			dynamic = append(dynamic, out.Node)
		} else if !out.Repartition && out.Name == topic {
			named = append(named, out.Node)
		}
	}
	if named == nil {
		return dynamic
	}
	return named
}

func (f *flow) shapeOf(sinks []*graph.Node) (s Shape) {
	hasUpdates, hasFinals, hasOthers, eachCounts := false, false, len(sinks) > 1, false
	for _, n := range f.Upstream(func(n *graph.Node) bool { return n.StreamsUpdates() || isFinal(n) }, sinks...) {
		if n.StreamsUpdates() {
			hasUpdates = true
		} else if isFinal(n) {
			hasFinals = true
		} else {
			hasOthers = hasOthers || !hasOwnKeys(n) || n.SendsSeveral || len(f.Before[n]) > 1
		}
		eachCounts = eachCounts || n.ShowsChanges || n.Filters || n.Splits
	}
	s.isMixed = hasUpdates && (hasOthers || eachCounts)
	s.followsRows = s.isMixed && !hasOthers
	s.HasEvents = !hasUpdates || s.isMixed
	s.endsInSlots = hasUpdates && !hasOthers && f.hasLooseSlots(sinks...)
	s.HasSlots = !s.HasEvents && s.endsInSlots
	if len(sinks) == 1 || len(sinks) > 1 && !f.Output[sinks[0]].Dynamic {
		if tail := span.TailOf(reflect.ValueOf(sinks[0].Serdes.Key).Elem().Interface()); tail != span.SlotSize {
			s.tail, s.hasSessions = tail, f.writesSessions(sinks, tail)
		}
	}
	s.HasOnePerKey = hasFinals && !hasUpdates && !hasOthers && s.tail > 0
	return s
}

// writesSessions reports whether the keys of sinks end in sessions. JSON has one form for all
// windows, so there the nearest stores with windows decide.
func (f *flow) writesSessions(sinks []*graph.Node, tail int) bool {
	if tail != span.TailOf(span.JSONTail{}) {
		return tail == span.TailOf(span.SessionTail{})
	}
	hasWindows := func(n *graph.Node) bool { return f.StoreOf(n).Layout.Form.Tail() > 0 }
	return slices.ContainsFunc(f.Upstream(hasWindows, sinks...), func(n *graph.Node) bool {
		return f.StoreOf(n).Layout.Form == state.BySession
	})
}

// HasTimes reports whether each row of a topic has a window, or is an event.
func (s Shape) HasTimes() bool { return s.HasEvents || s.tail > 0 }

// WindowStart returns the start of the window in a topic's key, in ms. ok is false without one.
func (s Shape) WindowStart(keys *text.Codec, key []byte) (start int64, ok bool) {
	if s.tail == 0 || len(key) < 8 {
		return 0, false
	}
	if s.tail != span.TailOf(span.JSONTail{}) { // the other forms end in the start
		return int64(binary.BigEndian.Uint64(key[len(key)-8:])), true
	}
	name, _ := keys.JSON(key)
	at := s.Split(name).Start
	if at.IsZero() {
		return 0, false
	}
	return at.UnixMilli(), true
}

// Split takes the window off the JSON of a topic's key.
func (s Shape) Split(key jsontext.Value) diff.Row {
	var r text.Row
	if s.tail == 0 || json.Unmarshal(key, &r) != nil || r.Key == nil {
		return diff.Row{Key: key}
	}
	return diff.Row{Key: r.Key, Start: r.Start, End: r.End}
}

// Plain is Split without the index of a slot.
func (s Shape) Plain(key jsontext.Value) diff.Row {
	r := s.Split(key)
	if s.HasSlots {
		r.Key, _ = cutSlot(r.Key)
	}
	return r
}

// cutSlot takes the JSON of a topology.Slot apart. It returns other keys as they are.
func cutSlot(name jsontext.Value) (key jsontext.Value, index uint16) {
	var slot struct {
		Key   jsontext.Value
		Index uint16
	}
	if json.Unmarshal(name, &slot, json.MatchCaseInsensitiveNames(true)) != nil || slot.Key == nil {
		return name, 0
	}
	return slices.Clone(slot.Key), slot.Index
}
