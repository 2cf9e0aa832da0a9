package worker

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
)

// sizes is what a sink knows of records that are too large. A refusal names neither the input nor
// its cause: the client's limit, the batch, or the record. So the transaction is repeated, with one
// cause less each time, until Emit refuses the record itself.
type sizes struct {
	batches *cluster.Batches
	// limits has the admitted topics, whose records the client does not judge. It is nil until a
	// record was refused, and so long records cost nothing here.
	limits map[string]*sizeLimit
	// isUnsure is set if the next refusal proves nothing about its record.
	isUnsure bool
	isAlone  bool // the last record has a batch of its own

	// Of the open transaction:
	flushed   time.Duration // how long it has waited for full batches
	oversized string        // a topic that has got a record above max.request.size
}

// sizeLimit is what a topic takes.
type sizeLimit struct {
	bytes     int // of a batch, after compression
	isAssumed bool
	readAt    time.Time
	least     int         // of bytes and the refused sizes
	refused   map[int]int // how often each size was refused; nil until refusals are left to the tasks
}

// readLimitEvery is how long a limit may refuse records before it is read again.
const readLimitEvery = 10 * time.Second

const largerTopic = "raise its max.message.bytes, or make the record smaller; " +
	"if it fitted into its input, set compression.type to the input's codec"

var errNotSent = fmt.Errorf("not sent, because it is too large even when compressed: %w", kerr.MessageTooLarge)

// prepare comes before each record is produced. A record that is too large fails here, because some
// services and proxies answer it by closing the connection, and it would be repeated for ever.
func (s *sink) prepare(r *kgo.Record, isTooLarge bool) {
	if isTooLarge {
		s.driver.Fail(s.ctx, r, errNotSent)
		return
	}
	// A record of about a refused size goes alone, so that the next refusal is its own.
	followsSuspect := s.isAlone
	s.isAlone = s.limits[r.Topic].suspects(cluster.RecordSize(r))
	if s.batches.IsFull(r) || s.isAlone || followsSuspect {
		s.flush()
	}
	if most := s.batches.RequestLimit(); most > 0 && cluster.RecordSize(r) > most {
		s.oversized = r.Topic
	}
}

func (s *sink) flush() {
	began := time.Now()
	s.driver.Flush(s.ctx)
	s.flushed += time.Since(began)
}

// near is how much the hooks of a client may add to a record.
const near = 1 << 10

func (l *sizeLimit) suspects(size int) bool {
	if l == nil || size+near < l.least {
		return false
	}
	for refused := range l.refused {
		if size <= refused && refused <= size+min(near, refused/8) { // not all records of a small topic
			return true
		}
	}
	return false
}

// mayFit reports whether a record that was refused for its size should be sent again.
func (s *sink) mayFit(e *exactlyonce.ProduceError) bool {
	switch {
	case s.isUnsure:
		s.isUnsure = false
		return true
	case s.batches.Lower(s.ctx, e.Topic, e.RecordSize):
		return true
	case s.limits == nil:
		s.limits = make(map[string]*sizeLimit)
		s.isUnsure = s.batches.HasRequestLimit() // the abort has already made the next client
	}
	s.batches.Admit(e.Topic)
	return s.readLimit(e.Topic)
}

// readLimit looks up the limit of a topic, and reports whether it is new or has been raised.
func (s *sink) readLimit(topic string) (isRaised bool) {
	n, isAssumed := s.batches.RecordLimit(s.ctx, topic)
	l := s.limits[topic]
	if isRaised = l == nil || n > l.bytes; isRaised {
		l = &sizeLimit{least: n}
		s.limits[topic] = l
	}
	l.bytes, l.isAssumed, l.readAt, l.least = n, isAssumed, time.Now(), min(l.least, n)
	return isRaised
}

// otherLimits ends the remedy for a record that is too large, if max.message.bytes may not be why.
func (s *sink) otherLimits(topic string) string {
	switch l, most := s.limits[topic], s.batches.RequestLimit(); {
	case l == nil:
	case l.isAssumed:
		return fmt.Sprintf("; the brokers do not show the topic's limit, so kolk assumes %d bytes: "+
			"if the topic takes more, set max.request.size to that", l.bytes)
	case most > 0 && most < l.bytes:
		return fmt.Sprintf("; a record that fits only when compressed must also fit into max.request.size, which is %d", most)
	}
	return ""
}

// oversizedHint begins the remedy for a failed commit, if the transaction had a request that a
// service may have cut off. That looks like an outage, so it decides nothing.
func (s *sink) oversizedHint() string {
	if s.oversized == "" {
		return ""
	}
	return fmt.Sprintf("a record for topic %s exceeds max.request.size, and perhaps a proxy closes the connection for "+
		"that: if so, lower the topic's max.message.bytes to %d and restart, so that the record fails; else ",
		s.oversized, s.batches.RequestLimit())
}

// refuse makes Emit refuse a record, after mayFit. It returns false if that has not helped before.
func (s *sink) refuse(e *exactlyonce.ProduceError) bool {
	l := s.limits[e.Topic]
	if l.refused == nil {
		l.refused = make(map[int]int)
	}
	l.refused[e.RecordSize]++
	l.least = min(l.least, e.RecordSize)
	return l.refused[e.RecordSize] <= 2
}

// isTooLarge reports whether a record is too large for an admitted topic.
func (s *sink) isTooLarge(r *kgo.Record) bool {
	l := s.limits[r.Topic]
	if l == nil || !s.exceeds(r, l) {
		return false
	}
	return time.Since(l.readAt) < readLimitEvery || !s.readLimit(r.Topic) || s.exceeds(r, s.limits[r.Topic])
}

// exceeds reports whether a record exceeds a limit even when compressed. That is an estimate from
// below, so refusals count too. The first refusal of a size counts for the records of that size
// that come near the limit. The second counts for all of that size, since the limit may be wrong,
// and for those near the limit that hooks of the client may bring to that size.
//
// A record that fits without compression is not held to max.request.size: releases have sent it.
func (s *sink) exceeds(r *kgo.Record, l *sizeLimit) bool {
	n := cluster.RecordSize(r)
	if n+near < l.least {
		return false
	}
	margin := cluster.BatchHeader
	for refused, times := range l.refused {
		switch {
		case refused == n && times > 1:
			return true
		case refused == n || times > 1 && n < refused && refused <= n+near:
			margin = near
		}
	}
	return n+margin > l.bytes && s.compressedSize(r)+margin > min(l.bytes, cmp.Or(s.batches.RequestLimit(), l.bytes))
}

func (s *sink) compressedSize(r *kgo.Record) int {
	c, ok := s.driver.Client().OptValue(kgo.WithCompressor).(kgo.Compressor)
	if !ok {
		return cluster.RecordSize(r)
	}
	all := slices.Concat(r.Key, r.Value)
	for _, h := range r.Headers {
		all = append(append(all, h.Key...), h.Value...)
	}
	compressed, _ := c.Compress(new(bytes.Buffer), all)
	return len(compressed)
}
