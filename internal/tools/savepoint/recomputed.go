package savepoint

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/instance/correction"
)

// mostBuffered is how many bytes a Writer keeps for all partitions together.
const mostBuffered = 8 << 20

// Writer writes a savepoint whose changelogs and internal topics come from a recomputation. Only
// the users' topics that serve as changelogs are copied from the brokers.
type Writer struct {
	x        *copier
	release  func(keep bool)
	isSealed bool
	logs     map[string][]*logCopy // by topic
	frames   map[*logCopy][]byte
	buffered int
}

// Recomputed has what a recomputed savepoint needs beside its records.
type Recomputed struct {
	// Offsets are those of the recomputation, and Paused those of the application.
	Offsets, Paused cluster.GroupOffsets
	Journal         []correction.Entry // the corrections that the rows have
	Start           *Savepoint         // may be nil
}

// NewWriter claims an empty directory, and copies what it can while the application runs.
func NewWriter(ctx context.Context, c *admin.Client, dir string, minFreeDisk int64) (*Writer, error) {
	x, release, err := newCopier(ctx, c, dir, CreateOptions{MinFreeDisk: minFreeDisk}, nil)
	if err != nil {
		return nil, fmt.Errorf("create a savepoint in %s: %w", dir, err)
	}
	w := &Writer{x: x, release: release, logs: make(map[string][]*logCopy), frames: make(map[*logCopy][]byte)}
	err = x.open(ctx)
	if err == nil {
		_, err = x.copyLogs(ctx, Input)
	}
	if err != nil {
		w.Close()
		return nil, fmt.Errorf("create a savepoint in %s: %w", dir, err)
	}
	for _, l := range x.logs {
		w.logs[l.topic.Name] = append(w.logs[l.topic.Name], l)
	}
	return w, nil
}

// Close removes the directory, unless Seal has succeeded.
func (w *Writer) Close() {
	w.release(w.isSealed)
	os.Remove(w.x.Dir) // if it is empty
}

// Add appends a record to a changelog or an internal topic. Only in the latter its offset counts.
func (w *Writer) Add(topic string, partition int32, r engine.Record) error {
	if int(partition) >= len(w.logs[topic]) {
		return changed("topic " + topic)
	}
	l := w.logs[topic][partition]
	if l.topic.Role == Changelog {
		r.Offset = l.Records
	}
	frame := l.add(w.frames[l], loggedOf(&r))
	w.buffered += len(frame) - len(w.frames[l])
	w.frames[l] = frame
	if w.buffered < mostBuffered {
		return nil
	}
	return w.Flush()
}

// Flush writes the records that Add has kept in memory.
func (w *Writer) Flush() error {
	for l, frame := range w.frames {
		if err := w.x.appendFrame(w.x.path(l.topic, l.number), l, frame); err != nil {
			return err
		}
	}
	clear(w.frames)
	w.buffered = 0
	return nil
}

// Seal finishes the savepoint, with the present ends of the outputs. The application is paused.
func (w *Writer) Seal(ctx context.Context, r Recomputed) (*Savepoint, error) {
	x := w.x
	x.located = time.Now()
	x.Created, x.Replaces = x.located.UTC().Truncate(time.Millisecond), digestOf(r.Paused)
	x.setJournal(append([]correction.Entry{}, r.Journal...))
	err := cmp.Or(w.Flush(), x.locate(ctx, x.c, r.Offsets, cluster.Written))
	if err != nil {
		return nil, err
	}
	for _, l := range x.logs {
		if l.topic.Role != Input { // the brokers have other records
			l.Start, l.End = max(l.Next, 0), max(l.Next, 0)+l.Records
		}
	}
	w.noteShapes(r.Start)
	_, err = x.copyLogs(ctx, Input)
	for _, step := range []func(context.Context) error{x.saveSchemas, x.seal} {
		if err == nil {
			err = step(ctx)
		}
	}
	w.isSealed = err == nil
	return x.Savepoint, err
}

// noteShapes lists the JSON types of this build, and those that have written the rows of the start.
func (w *Writer) noteShapes(start *Savepoint) {
	for _, d := range w.x.c.Graph.Stores() {
		t := w.x.Log(d)
		own, hasShape := upgrade.ShapeOf(d)
		if t == nil || t.Role != Changelog || !hasShape {
			continue
		}
		if start != nil && start.Log(d) != nil {
			t.Shapes = slices.Clone(start.Log(d).Shapes)
		}
		t.Shapes = append(t.Shapes, own)
	}
}

// IsRepairOf reports whether `backfill --all` has written the savepoint for an application.
func (m *Manifest) IsRepairOf(c *admin.Client) bool {
	return m.Replaces != "" && m.Application == c.Application && m.Cluster == c.ID
}

// HasMoved reports whether an application has gone on since the pause of a recomputed savepoint.
func (m *Manifest) HasMoved(offsets cluster.GroupOffsets) bool {
	return m.Replaces != digestOf(offsets)
}

// digestOf includes the clocks, because CloseIdle sends results without reading a record.
func digestOf(offsets cluster.GroupOffsets) string {
	sum := sha256.New()
	for _, o := range offsets {
		fmt.Fprintln(sum, o.Topic, o.Partition, o.Next, o.Meta.Times, o.Meta.Clocks)
		for _, p := range o.Meta.Parts {
			fmt.Fprintln(sum, p.Name, p.Clocks)
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// checkRepair refuses to change the state of a repair. Later commands take it for what the inputs
// give.
func (p *Plan) checkRepair(context.Context) error {
	isChanged := func(f *Fill) bool {
		isLoaded := f.Decl != nil && f.Saved != p.Savepoint.Log(f.Decl)
		return isLoaded || f.Reader != f.Decl || f.Saved != nil && f.Was != f.Partitions
	}
	if p.IsRepair && (len(p.o.From) > 0 || slices.ContainsFunc(p.Fills, isChanged)) {
		return Refuse("this savepoint finishes `backfill --all`, so its offsets, rows and partitions cannot change; " +
			"restore it as it is, and make other changes with a later savepoint")
	}
	return nil
}
