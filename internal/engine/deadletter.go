package engine

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// SendsDeadLetters reports whether a record that a Sender sends can become a dead letter.
func (t *Context) SendsDeadLetters() bool {
	return t.env.OnProcess.Kind == graph.DeadLetter || t.env.OnProduce.Kind == graph.DeadLetter ||
		slices.ContainsFunc(t.Sub.Nodes, func(n *graph.Node) bool {
			return n.OnError.Kind == graph.DeadLetter ||
				slices.ContainsFunc(n.OnDrop, func(r graph.DropRule) bool { return r.Policy.Kind == graph.DeadLetter })
		})
}

// sendLetter sends a record for which hasLetter holds, with headers that describe the failure. The
// headers for the source and the error are those of Kafka Streams.
func (t *Context) sendLetter(topic string, n *graph.Node, reason string, cause error, r *Rec) {
	l, h := current.Letter{Key: r.RawKey, Value: r.RawValue}, slices.Clone(r.Headers)
	add := func(key, value string) { h = append(h, Header{Key: key, Value: []byte(value)}) }
	if !r.IsInput() {
		l, h = r.Sender.Encode(), slices.DeleteFunc(h, describesSource)
	} else if !slices.ContainsFunc(h, IsCombined) {
		h = append(h, t.combinedHeaderOf(r)...)
	}
	if r.Reentry != nil {
		h = append(h, r.Reentry.Header())
	}
	if cause != nil {
		add("__streams.errors.exception", typeName(cause))
		add("__streams.errors.message", cause.Error())
	}
	if r.IsInput() {
		add("__streams.errors.topic", t.current.Topic(r))
		add("__streams.errors.partition", strconv.Itoa(int(t.Partition)))
		add("__streams.errors.offset", strconv.FormatInt(r.Offset, 10))
	} else {
		add("kolk.sender", r.Sender.Node.Name)
		add("kolk.key.format", l.KeyFormat)
		add("kolk.value.format", l.ValueFormat)
	}
	name, label := "", ""
	if n != nil {
		name, label = n.Name, n.Label()
	}
	add("kolk.application", t.env.App)
	add("kolk.node", name)
	add("kolk.reason", reason)
	partition := int32(-1)
	if count := t.env.Partitions(topic); count > 0 && l.Key != nil {
		partition = graph.Partition(l.Key, count)
	}
	t.hasUncommitted = true
	err := t.env.Output.Emit(topic, partition, l.Key, l.Value, r.Time, h)
	if err != nil && !current.IsOutage(err) { // the topic may have refused the record for its time
		err = t.env.Output.Emit(topic, partition, l.Key, l.Value, state.NoTime, h)
	}
	if err != nil && !current.IsOutage(err) && !r.IsInput() { // Env.SkipRecords could not get the task past it
		t.env.Log.Warn("dead letter refused; the record is dropped", "task", t.ID, "node", label, "topic", topic,
			"error", err)
		return
	}
	if err != nil {
		// No other topic can take the record.
		current.Fatal(t.current.Wrap("produce", n, fmt.Errorf("send to the dead letter topic %s: %w", topic, err)))
	}
	t.countersOf(n).deadLetters++
	if t.env.DeadLettered != nil {
		t.env.DeadLettered(name, cause)
	}
}

// describesSource reports whether a header holds only for the bytes of an input record. A dead
// letter that was sent to its topic again still names that topic.
func describesSource(h Header) bool {
	ofKey, ofValue := current.SchemaOf(h)
	return ofKey || ofValue || strings.HasPrefix(h.Key, "__streams.errors.")
}

// CombinedHeader is the header of a record that stands for several. Its value is their number.
const CombinedHeader = "kolk.combined"

// IsCombined reports whether h is a CombinedHeader.
func IsCombined(h Header) bool { return h.Key == CombinedHeader }

// combinedHeaderOf returns the CombinedHeader of an input record, if it has one. Operators do not
// see it, but a dead letter without it would count as one record when it is replayed.
func (t *Context) combinedHeaderOf(r *Rec) []Header {
	if head := t.queues.Head(r.Input); head != nil && head.Offset == r.Offset {
		all := head.Headers
		if i := slices.IndexFunc(all, IsCombined); i >= 0 {
			return all[i : i+1]
		}
	}
	return nil
}

// hasLetter reports whether there is a record for a dead letter topic. There is none if a timer
// itself fails, for example.
func hasLetter(r *Rec) bool { return r.IsInput() || r.Sender != nil }

// typeName returns the Go type of an error for the header of a dead letter. Consumers may compare
// that header, so kolk's own types keep the names that releases have written.
func typeName(err error) string {
	switch err.(type) {
	case *current.PanicError:
		return "*engine.PanicError"
	case *current.RecordError:
		return "*engine.RecordError"
	}
	return fmt.Sprintf("%T", err)
}
