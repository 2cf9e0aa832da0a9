package drops

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
)

// hasLetter reports whether there is a record for a dead letter topic. There is none if a timer
// itself fails, for example.
func hasLetter(r *current.Rec) bool { return r.IsInput() || r.Sender != nil }

// SendsDeadLetters reports whether a record that a current.Sender sends can become a dead letter,
// or be kept as one.
func (s *Counters) SendsDeadLetters() bool {
	if s.config.KeepsDrops || s.config.OnProcess.Kind == graph.DeadLetter || s.config.OnProduce.Kind == graph.DeadLetter {
		return true
	}
	keepsDrops := func(r graph.DropRule) bool { return r.Policy.Kind == graph.DeadLetter }
	return slices.ContainsFunc(s.config.Sub.Nodes, func(n *graph.Node) bool {
		return n.OnError.Kind == graph.DeadLetter || slices.ContainsFunc(n.OnDrop, keepsDrops)
	})
}

// sendLetter sends a record for which hasLetter holds. cause is nil for a dropped record.
func (s *Counters) sendLetter(topic string, n *graph.Node, reason string, cause error, r *current.Rec) {
	name, label := "", ""
	if n != nil {
		name, label = n.Name, n.Label()
	}
	l, headers := s.letter(name, reason, cause, r)
	partition := int32(-1)
	if count := s.config.Partitions(topic); count > 0 && l.Key != nil {
		partition = graph.Partition(l.Key, count)
	}
	s.hasUncommitted = true
	err := s.config.Emit(topic, partition, l.Key, l.Value, r.Time, headers)
	if isRefusal(err) { // the topic may have refused the record for its time
		err = s.config.Emit(topic, partition, l.Key, l.Value, state.NoTime, headers)
	}
	if isRefusal(err) && !r.IsInput() {
		// The record has no offset by which a user could skip it, so stopping would be for good.
		s.config.Log.Warn("dead letter refused; the record is dropped", "task", s.task, "node", label, "topic", topic,
			"error", err)
		return
	}
	if err != nil { // no other topic can take the record
		s.stop("produce", n, fmt.Errorf("send to the dead letter topic %s: %w", topic, err))
	}
	s.Node(n).deadLetters++
	if s.config.DeadLettered != nil {
		s.config.DeadLettered(name, cause)
	}
}

func isRefusal(err error) bool { return err != nil && !current.IsOutage(err) }

// letter returns the bytes of a dead letter, and headers that describe the failure. Those for the
// source and the error are the headers of Kafka Streams.
func (s *Counters) letter(node, reason string, cause error, r *current.Rec) (current.Letter, []input.Header) {
	l, h := current.Letter{Key: r.RawKey, Value: r.RawValue}, slices.Clone(r.Headers)
	add := func(key, value string) { h = append(h, input.Header{Key: key, Value: []byte(value)}) }
	if !r.IsInput() {
		l, h = r.Sender.Encode(), slices.DeleteFunc(h, describesSource)
	} else if !slices.ContainsFunc(h, IsCombined) {
		h = append(h, s.combinedHeaderOf(r)...)
	}
	if r.Reentry != nil {
		h = append(h, r.Reentry.Header())
	}
	if cause != nil {
		add("__streams.errors.exception", fmt.Sprintf("%T", cause))
		add("__streams.errors.message", cause.Error())
	}
	if r.IsInput() {
		topic, offset := s.config.Current.Source(r)
		add("__streams.errors.topic", topic)
		add("__streams.errors.partition", strconv.Itoa(int(s.config.Partition)))
		add("__streams.errors.offset", strconv.FormatInt(offset, 10))
	} else {
		add("kolk.sender", r.Sender.Node.Name)
		add("kolk.key.format", l.KeyFormat)
		add("kolk.value.format", l.ValueFormat)
	}
	add("kolk.application", s.config.App)
	add("kolk.node", node)
	add("kolk.reason", reason)
	return l, h
}

// describesSource reports whether a header holds only for the bytes of an input record. A dead
// letter that was sent to its topic again still names that topic.
func describesSource(h input.Header) bool {
	ofKey, ofValue := current.SchemaOf(h)
	return ofKey || ofValue || strings.HasPrefix(h.Key, "__streams.errors.")
}

// CombinedHeader is the header of a record that stands for several. Its value is their number.
const CombinedHeader = "kolk.combined"

// IsCombined reports whether h is a CombinedHeader.
func IsCombined(h input.Header) bool { return h.Key == CombinedHeader }

// combinedHeaderOf returns the CombinedHeader of an input record, if it has one. Operators do not
// see it, but a dead letter without it would count as one record when it is replayed.
func (s *Counters) combinedHeaderOf(r *current.Rec) []input.Header {
	if head := s.config.Queues.Head(r.Input); head != nil && head.Offset == r.Offset {
		all := head.Headers
		if i := slices.IndexFunc(all, IsCombined); i >= 0 {
			return all[i : i+1]
		}
	}
	return nil
}
