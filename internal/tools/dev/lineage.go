package dev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

type partition struct {
	topic string
	index int32
}

type position struct {
	partition
	offset int64
}

func positionOf(r *kgo.Record) position { return position{partition{r.Topic, r.Partition}, r.Offset} }

// cause is the line that a record was made of, or else the record that it follows from.
type cause struct {
	line   int
	record position
}

// effect is a record of a partition, with its cause.
type effect struct {
	offset int64
	cause
}

// findEffect returns the index that an offset has, or would have.
func findEffect(all []effect, offset int64) (int, bool) {
	if len(all) == 0 || all[len(all)-1].offset < offset {
		return len(all), false
	}
	return slices.BinarySearchFunc(all, offset, func(e effect, at int64) int { return cmp.Compare(e.offset, at) })
}

func withCause(ctx context.Context, c cause) context.Context {
	return context.WithValue(ctx, cause{}, c)
}

func causeOf(r *kgo.Record) cause {
	c, _ := r.Context.Value(cause{}).(cause)
	return c
}

// Drop is a dropped record.
type Drop struct {
	kolk.Drop
	Label  string // of the node
	Prefix string // such as "line 7: "; empty if the record follows from no single line
}

// lineage finds the line of a record, also downstream of repartition topics. It uses the hooks for
// tracing, so the records need no header.
type lineage struct {
	aliases graph.Aliases

	mu     sync.Mutex
	causes map[partition][]effect // by offset; a map of all records of a backlog would be slow
	drops  []kolk.Drop
}

// watch adds hooks to those of the service.
func (l *lineage) watch(c *kolk.Config) {
	own := cmp.Or(c.Hooks, new(kolk.Hooks))
	l.causes, c.Hooks, c.Kafka = make(map[partition][]effect), new(*own), []kgo.Opt{kgo.WithHooks(l)}
	c.Hooks.OnProcess = func(r *kgo.Record, hasState bool) (context.Context, func(error)) {
		ctx, done := context.Background(), func(error) {}
		if own.OnProcess != nil {
			ctx, done = own.OnProcess(r, hasState)
		}
		return withCause(cmp.Or(ctx, context.Background()), cause{record: positionOf(r)}), done
	}
	c.Hooks.OnDrop = func(d kolk.Drop) {
		if own.OnDrop != nil {
			own.OnDrop(d)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.drops = append(l.drops, d)
	}
}

// OnProduceRecordUnbuffered implements kgo.HookProduceRecordUnbuffered.
func (l *lineage) OnProduceRecordUnbuffered(r *kgo.Record, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := causeOf(r); err == nil && c != (cause{}) {
		p := positionOf(r).partition
		i, _ := findEffect(l.causes[p], r.Offset) // dev and the application may both write a topic
		l.causes[p] = slices.Insert(l.causes[p], i, effect{r.Offset, c})
	}
}

// prefix returns Drop.Prefix for a record.
func (l *lineage) prefix(p position) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		i, ok := findEffect(l.causes[p.partition], p.offset)
		if !ok {
			return ""
		}
		c := l.causes[p.partition][i].cause
		if c.line > 0 {
			return fmt.Sprintf("line %d: ", c.line)
		}
		p = c.record
	}
}

// forget is called when all records are processed and shown.
func (l *lineage) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.causes)
}

func (l *lineage) takeDrops() (out []Drop) {
	l.mu.Lock()
	drops := l.drops
	l.drops = nil
	l.mu.Unlock()
	for _, d := range drops {
		at := position{partition{d.Source.Topic, d.Source.Partition}, d.Source.Offset}
		out = append(out, Drop{d, l.aliases.Label(d.Node), l.prefix(at)})
	}
	return out
}

// explain names the line of a failed record, in place of the remedies for production.
func (l *lineage) explain(err error) error {
	e, ok := errors.AsType[*kolk.RecordError](err)
	if !ok || e.Topic == "" || e.Task == global.TaskName { // no flag sets the policy of a global table
		return err
	}
	// The log has the whole stack.
	_, frames, _ := strings.Cut(e.Stack, "runtime/panic.go")
	_, frames, _ = strings.Cut(frames, "\n")
	frames, _, _ = strings.Cut(frames, "\ngithub.com/kolkstreams/kolk/internal/operator.")
	return fmt.Errorf("%snode %s failed to %s: %w; correct it, or try a policy such as --on-%s-error skip\n%s",
		l.prefix(position{partition{e.Topic, e.Partition}, e.Offset}), l.aliases.Label(e.Node), e.Stage, e.Err,
		e.Stage, frames)
}
