package control

import (
	"context"
	"encoding/json/v2"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	requestWithin = 20 * time.Second
	retryFor      = time.Minute
	// goneAfter is how long a known topic must be missing to count as deleted. A broker that has just
	// started may not know all topics yet.
	goneAfter = 15 * time.Second
)

// Log follows the topic once Sync has found it. It is safe for concurrent use.
type Log struct {
	// Guarded has the keys that PutSince protects, with those after "<key>/". Set it before any Sync.
	Guarded []string

	c        *cluster.Cluster
	topic    string
	prefixes []string

	turn    chan struct{} // has an element during a Sync, which owns the next two fields
	synced  time.Time     // when the last Sync began that has succeeded
	missing time.Time     // since when a known topic is not found

	mu       sync.Mutex
	reader   *reader                  // nil while there is no topic
	entries  map[string]cluster.Entry // is replaced, never changed
	changed  chan struct{}
	isClosed bool
}

// reader reads one topic id from its beginning.
type reader struct {
	*kgo.Client
	id   [16]byte
	next int64
	err  error // of the last fetch
	// last has the last record of each guarded key, also a void one. It is replaced, never changed.
	last map[string]cluster.Entry
}

// NewLog returns a log of the keys with these prefixes. They must not be written in transactions,
// which the log does not wait for.
func NewLog(c *cluster.Cluster, prefixes ...string) *Log {
	return &Log{c: c, topic: Topic(c.Application), prefixes: prefixes,
		turn: make(chan struct{}, 1), changed: make(chan struct{})}
}

// Close ends the reading.
func (l *Log) Close() {
	l.mu.Lock()
	l.isClosed = true
	l.mu.Unlock()
	l.replace(nil)
}

// Exists reports whether Sync has found the topic.
func (l *Log) Exists() bool { return l.current().Client != nil }

func (l *Log) current() reader {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reader == nil {
		return reader{}
	}
	return *l.reader
}

// Entries returns what was read, and a channel that is closed when there is more.
func (l *Log) Entries() (map[string]cluster.Entry, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries, l.changed
}

// Sync returns when Entries has all that was written before the call.
func (l *Log) Sync(ctx context.Context) error {
	called := time.Now()
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if l.synced.After(called) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestWithin)
	defer cancel()
	began := time.Now()
	err := l.sync(ctx)
	if err == nil {
		l.synced = began
	}
	return topicError("read", l.topic, err)
}

// Retry is Sync that tries again for a minute, unless access is denied.
func (l *Log) Retry(ctx context.Context) error {
	mayPass := func(err error) bool { return !errors.Is(err, kerr.TopicAuthorizationFailed) }
	policy := retry.Policy{If: mayPass, Pause: 100 * time.Millisecond, Within: retryFor}
	return policy.Do(ctx, func() error { return l.Sync(ctx) })
}

func (l *Log) sync(ctx context.Context) error {
	before := l.current()
	id, exists, err := find(ctx, l.c.Client, l.topic)
	switch {
	case err != nil || !exists && before.Client == nil:
		return err
	case !exists:
		return l.forget()
	}
	l.missing = time.Time{}
	end, err := cluster.List(ctx, l.c.Client, cluster.Written, l.topic).At(l.topic, 0)
	if err != nil {
		return err
	}
	if before.Client == nil || before.id != id || before.next > end {
		if err := l.open(ctx, id, end); err != nil {
			return err
		}
	}
	return l.reach(ctx, end)
}

func (l *Log) forget() error {
	if l.missing.IsZero() {
		l.missing = time.Now()
	}
	if time.Since(l.missing) < goneAfter {
		return kerr.UnknownTopicOrPartition
	}
	l.replace(nil)
	l.change(nil, func() { l.entries = nil })
	return nil
}

// reach waits until Entries has the records before an offset.
func (l *Log) reach(ctx context.Context, end int64) error {
	for {
		_, changed := l.Entries()
		r := l.current()
		switch {
		case r.next >= end:
			return nil
		case errors.Is(r.err, kerr.TopicAuthorizationFailed):
			return r.err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return errors.Join(r.err, ctx.Err())
		}
	}
}

func (l *Log) open(ctx context.Context, id [16]byte, end int64) error {
	start, err := cluster.List(ctx, l.c.Client, cluster.First, l.topic).At(l.topic, 0)
	if err != nil {
		return err
	}
	client, err := kgo.NewClient(append(l.c.Options("control"),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{l.topic: {0: kgo.NewOffset().AtStart()}}),
		kgo.FetchIsolationLevel(kgo.ReadUncommitted()), kgo.KeepControlRecords(), kgo.FetchMinBytes(1),
		kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		return err
	}
	r := &reader{Client: client, id: id}
	if l.replace(r); start >= end { // no record would bring the reader there
		l.change(r, func() { r.next, l.entries = end, nil })
	}
	go l.follow(r, end)
	return nil
}

func (l *Log) replace(r *reader) {
	l.mu.Lock()
	if !l.isClosed || r == nil {
		l.reader, r = r, l.reader
	}
	l.mu.Unlock()
	if r != nil {
		r.Close()
	}
}

// change calls f under the lock, unless the reader was replaced.
func (l *Log) change(r *reader, f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reader == r && !l.isClosed {
		f()
		close(l.changed)
		l.changed = make(chan struct{})
	}
}

// follow shows nothing before it has come to end, so that nobody acts on the past.
func (l *Log) follow(r *reader, end int64) {
	entries, last, next := make(map[string]cluster.Entry), make(map[string]cluster.Entry), int64(0)
	for {
		fetches := r.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		fetches.EachRecord(func(k *kgo.Record) {
			key := string(k.Key)
			switch next = k.Offset + 1; {
			case k.Attrs.IsControl():
			case l.guards(key) && !admit(last, k):
			case k.Value == nil:
				delete(entries, key)
			case slices.ContainsFunc(l.prefixes, func(p string) bool { return strings.HasPrefix(key, p) }):
				entries[key] = cluster.Entry{Value: slices.Clone(k.Value), Time: k.Timestamp, Offset: k.Offset}
			}
		})
		l.change(r, func() {
			if r.err = fetches.Err(); next >= end {
				r.next, r.last, l.entries = next, maps.Clone(last), maps.Clone(entries)
			}
		})
		if fetches.NumRecords() == 0 {
			retry.Sleep(r.Context(), time.Second)
		}
	}
}

// Put writes values as JSON, in the order of their keys, and waits until Entries has them. A nil
// value deletes its key. After an error they may still be written.
func (l *Log) Put(ctx context.Context, values map[string]any) error {
	encoded, err := l.encode(values)
	if err != nil {
		return err
	}
	return l.write(ctx, encoded)
}

func (l *Log) encode(values map[string]any) (encoded map[string][]byte, err error) {
	encoded = make(map[string][]byte)
	for key, v := range values {
		if encoded[key] = nil; v != nil {
			if encoded[key], err = json.Marshal(v, json.Deterministic(true), json.FormatNilMapAsNull(true)); err != nil {
				return nil, topicError("write to", l.topic, err)
			}
		}
	}
	return encoded, nil
}

func (l *Log) write(ctx context.Context, values map[string][]byte, headers ...kgo.RecordHeader) (err error) {
	defer func() { err = topicError("write to", l.topic, err) }()
	if len(values) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	t := Table(l.c)
	if t.Writer = l.current().Client; t.Writer == nil {
		return kerr.UnknownTopicOrPartition
	}
	ctx, cancel := context.WithTimeout(ctx, requestWithin)
	defer cancel()
	next, err := t.Write(ctx, values, headers...)
	if err != nil {
		return err
	}
	return l.reach(ctx, next)
}
