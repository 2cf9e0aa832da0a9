package reconcile

import (
	"encoding/binary"
	"encoding/json/v2"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/internal/tools/diff"
)

// target is a store or an output topic. The id of a row is its key in the log. An event without a
// window has its time appended.
type target struct {
	number     uint16
	name       string      // as "store totals"
	log        string      // the topic with its rows
	store      *text.Store // nil for a topic
	key, value *text.Codec
	upstream   nodes
	tail       int    // of a topic: the bytes of a key that are its window
	hasEvents  bool   // each record counts, not the last one of a key
	unfit      string // why it cannot be compared
}

func (t *target) hasWindows() bool { return t.tail > 0 || t.store != nil && t.store.IsWindowed() }
func (t *target) hasTimes() bool   { return t.hasEvents || t.hasWindows() }

// time returns the start of a row's window, or the time of an event.
func (t *target) time(id []byte) (at int64) {
	if t.store != nil {
		_, at, _, _ = t.store.Decl.Split(id)
	} else if len(id) >= 8 {
		at = int64(binary.BigEndian.Uint64(id[len(id)-8:]))
	}
	return at
}

// row decodes an id. What cannot be decoded stays raw.
func (t *target) row(id []byte) diff.Row {
	var r text.Row
	switch {
	case t.store != nil:
		r, _ = t.store.Row(id, nil, -1)
	case t.hasEvents && t.tail == 0:
		r.Key, _ = t.key.JSON(id[:len(id)-8])
		r.Start = text.Time(t.time(id))
	default:
		key, err := t.key.JSON(id)
		if err != nil || t.tail == 0 || json.Unmarshal(key, &r) != nil {
			r.Key = key
		}
	}
	return diff.Row{Key: r.Key, Start: r.Start, End: r.End}
}

func (j *job) allTargets() (all []*target) {
	for _, s := range j.catalog.Stores() {
		t := &target{name: "store " + s.Decl.Name, log: s.Changelog, store: s, key: s.Key, value: s.Value,
			upstream: j.upstream(j.Writers[s.Decl.Name]...)}
		switch {
		case s.Decl.Layout.IsInternal:
			t.unfit = "its rows are an operator's own, and show in the results downstream"
		case s.Element != nil:
			t.unfit = "it has many rows for each key, which show in the results downstream"
		case s.Decl.Source != "":
			t.unfit = "its input is its changelog"
		case s.Decl.Layout.Form == state.ByVersion:
			t.unfit = "its changelog forgets versions"
		}
		all = append(all, t)
	}
	for _, out := range j.graph.Outputs() {
		if !out.Repartition && !slices.ContainsFunc(all, func(t *target) bool { return t.name == "topic "+out.Name }) {
			all = append(all, j.topicTarget(out))
		}
	}
	return all
}

func (j *job) topicTarget(out *graph.Output) *target {
	var sinks []*graph.Node
	for _, other := range j.graph.Outputs() {
		if other.Topic == out.Topic {
			sinks = append(sinks, other.Node)
		}
	}
	topic, _ := j.catalog.Topic(out.Name)
	t := &target{name: "topic " + out.Name, log: out.Name, key: topic.Key, value: topic.Value, hasEvents: true,
		upstream: j.upstream(sinks...), tail: span.TailOf(reflect.ValueOf(out.Node.Serdes.Key).Elem().Interface())}
	isMixed := len(sinks) > 1
	for _, n := range j.Upstream(func(n *graph.Node) bool { return sendsUpdates(n) || isFinal(n) }, sinks...) {
		if sendsUpdates(n) {
			t.hasEvents = false
		} else if !isFinal(n) {
			isMixed = isMixed || changesKeys(n) || len(j.Before[n]) > 1
		}
	}
	switch {
	case out.Dynamic:
		t.unfit = "its records choose their topics"
	case isMixed && !t.hasEvents:
		t.unfit = "it has updates of a table under other keys, or among other records"
	case t.hasEvents && t.tail == 0 && j.setting(t.log, "message.timestamp.type") == "LogAppendTime":
		t.unfit = "the brokers replace the times of its records"
	}
	return t
}

// choose sets the targets, and returns a sentence for each that is left out.
func (j *job) choose() (leftOut []string, err error) {
	var asked, names []string
	for _, name := range j.Stores {
		asked = append(asked, "store "+name)
	}
	for _, name := range j.Topics {
		asked = append(asked, "topic "+name)
	}
	for _, t := range j.allTargets() {
		names = append(names, t.name)
		isAsked := slices.Contains(asked, t.name)
		if t.unfit == "" && !t.hasTimes() && !(j.Since.IsZero() && j.Until.IsZero()) {
			t.unfit = "it has no windows, so --since and --until do not apply"
		}
		switch {
		case isAsked && t.unfit != "":
			return nil, misuse("%s cannot be compared: %s", t.name, t.unfit)
		case !isAsked && len(asked) > 0:
		case t.unfit != "":
			leftOut = append(leftOut, fmt.Sprintf("%s: %s", t.name, t.unfit))
		default:
			t.number, j.targets = uint16(len(j.targets)), append(j.targets, t)
		}
	}
	for _, name := range asked {
		if !slices.Contains(names, name) {
			return nil, misuse("the topology writes no %s; it has %s", name, strings.Join(names, ", "))
		}
	}
	return leftOut, nil
}

// inPeriod reports whether a time lies between Since and Until.
func (o *Options) inPeriod(at int64) bool {
	return (o.Since.IsZero() || at >= o.Since.UnixMilli()) && (o.Until.IsZero() || at < o.Until.UnixMilli())
}
