package dev

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/serde"
)

// Record is a line of the input, or of the output.
type Record struct {
	Topic     string                    `json:"topic"`
	Key       jsontext.Value            `json:"key"`
	Value     jsontext.Value            `json:"value"`
	Time      time.Time                 `json:"time"`
	Headers   map[string]jsontext.Value `json:"headers,omitempty"`
	Partition *int32                    `json:"partition,omitzero"`

	// Failure says why the record is a dead letter, if it is one.
	Failure string `json:"-"`
}

const (
	// The first records are committed one by one. So a small file always gives the same output, and a
	// failure aborts no earlier result.
	oneByOne  = 200
	maxBatch  = 5000    // records
	maxRecord = 990_000 // bytes; a batch of Kafka has 1 MB by default
)

// rawBytes is the codec of headers.
var rawBytes = text.NewCodec(context.Background(), nil, serde.Target{})

type line struct {
	Record
	number int
	err    error

	key, value []byte // as its topic encodes them, if isParsed
	isParsed   bool
}

// parse sets key and value. It does that only once, since it takes longer than processing the line.
func (l *line) parse(t *text.Topic) (err error) {
	if l.isParsed {
		return nil
	}
	if len(l.Key) > 0 {
		l.key, err = t.Key.Parse(l.Key)
	}
	if err == nil {
		l.value, err = t.Value.Parse(l.Value)
	}
	l.isParsed = err == nil
	return err
}

// readLines reads in the background, because a terminal blocks.
func readLines(ctx context.Context, r io.Reader) <-chan *line {
	lines := make(chan *line, 16)
	go func() {
		defer close(lines)
		for raw, err := range text.Lines(r) {
			l := &line{number: raw.Number, err: err}
			if err == nil {
				l.err = raw.Unmarshal(&l.Record)
			}
			if errors.Is(l.err, json.ErrUnknownName) {
				l.err = fmt.Errorf(`%w: put the record into "value"; a line may also have "topic", "key", "time", `+
					`"headers" and "partition"`, l.err)
			}
			select {
			case lines <- l:
			case <-ctx.Done():
				return
			}
		}
	}()
	return lines
}

// take adds a line to the batch.
func (s *session) take(ctx context.Context, l *line) error {
	var r *kgo.Record
	r, l.err = s.recordOf(ctx, l)
	if l.err != nil || len(s.batch) == maxBatch || len(s.batch) > 0 && s.batch[0].Topic != r.Topic {
		if err := s.flush(ctx); err != nil {
			return err
		}
	}
	if l.err != nil {
		return s.BadLine(l.err)
	}
	s.checkOrder(r)
	if s.batch = append(s.batch, r); s.summary.Records < oneByOne {
		return s.flush(ctx)
	}
	return nil
}

// recordOf returns the record of the next line.
func (s *session) recordOf(ctx context.Context, l *line) (*kgo.Record, error) {
	if l.err != nil {
		return nil, l.err
	}
	r, err := s.encode(ctx, l)
	if err != nil {
		return nil, text.Line{Number: l.number}.Wrap(err)
	}
	s.lastTime = cmp.Or(l.Time, s.lastTime)
	r.Timestamp, r.Context = s.lastTime, withCause(ctx, cause{line: l.number})
	return r, nil
}

func (s *session) encode(ctx context.Context, l *line) (r *kgo.Record, err error) {
	switch {
	case len(l.Value) == 0:
		return nil, errors.New(`it has no "value": give one, or null for a tombstone`)
	case !l.Time.IsZero() && (l.Time.UnixMilli() < 0 || l.Time.Year() > 2261): // the client counts in ns
		return nil, errors.New("its time is out of range: give one from 1970 to 2261")
	}
	t, err := s.topic(ctx, cmp.Or(l.Topic, s.Topic))
	if err != nil {
		return nil, err
	}
	err = l.parse(t)
	if err != nil {
		return nil, fmt.Errorf("topic %s: %w", t.Name, err)
	}
	r = &kgo.Record{Topic: t.Name, Key: l.key, Value: l.value}
	size := len(r.Key) + len(r.Value)
	for _, name := range slices.Sorted(maps.Keys(l.Headers)) {
		value, err := rawBytes.Parse(l.Headers[name])
		if err != nil {
			return nil, fmt.Errorf("header %q: %w", name, err)
		}
		r.Headers, size = append(r.Headers, kgo.RecordHeader{Key: name, Value: value}), size+len(name)+len(value)
	}
	switch n := s.partitions(t.Name); {
	case size > maxRecord:
		err = fmt.Errorf("its record has %d bytes: give one of at most %d", size, maxRecord)
	case l.Partition == nil:
		r.Partition, err = t.Partition(r.Key, r.Value, n)
	case *l.Partition < 0 || *l.Partition >= n:
		err = fmt.Errorf(`topic %s has no partition %d: leave "partition" out, or raise --partitions`, t.Name, *l.Partition)
	default:
		r.Partition = *l.Partition
	}
	return r, err
}

// inputsOf returns the topics and patterns that a topology reads.
func inputsOf(g *graph.Graph) []string {
	names, _ := g.UserTopics()
	for _, in := range g.Anchors() {
		names = append(names, "/"+in.Pattern.Expr+"/")
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// topic returns the input that a line names. It creates one that a pattern matches.
func (s *session) topic(ctx context.Context, name string) (*text.Topic, error) {
	inputs := s.inputs
	if name == "" {
		if len(inputs) > 1 || len(s.graph.Anchors()) > 0 {
			return nil, fmt.Errorf(`it names no topic: give "topic" or --topic, one of %s`, strings.Join(inputs, ", "))
		}
		name = inputs[0]
	}
	anchors := s.graph.Matching(s.App.Application, name)
	if len(anchors) == 0 && !slices.Contains(inputs, name) || changelog.ValidName(name) != nil {
		return nil, fmt.Errorf("the topology does not read topic %.250q: give one of %s", name, strings.Join(inputs, ", "))
	}
	t, _ := s.catalog.Topic(name)
	if len(anchors) == 0 || s.partitions(name) > 0 {
		return t, nil
	}
	n := anchors[0].Pattern.Partitions
	if problem, remedy := graph.Misfit(anchors, n); problem != "" {
		return nil, fmt.Errorf("topic %s: %s: %s", name, problem, remedy)
	}
	if err := s.broker.CreateTopic(name, n, nil); err != nil {
		return nil, fmt.Errorf("create topic %s: %w", name, err)
	}
	if s.instance == nil { // the application finds it at its start
		return t, nil
	}
	return t, s.await(ctx, func() bool { return s.instance.HasMatched(name) && s.hasCaughtUp(ctx) })
}
