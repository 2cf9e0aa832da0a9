//go:build scenarios

package recording

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/engine/stores"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/memstore"
)

// The events that the cases must have often enough.
const (
	committed          = "commit"
	committedMidway    = "commit between two steps"
	committedWithCalls = "commit with calls in flight"
	rolledBack         = "rollback"
	failed             = "failure"
	moved              = "new owner"
	corrected          = "correction"
	deadLettered       = "dead letter"
	callEnded          = "end of a call"
)

var allEvents = []string{committed, committedMidway, committedWithCalls, rolledBack, failed, moved, corrected,
	deadLettered, callEnded}

// task is a task of the engine with what outlives it. It is its own sink and storage.
type task struct {
	local.Task
	world     *world
	sub       *graph.Sub
	partition int32
	disk      *memstore.Disk
	stop      engine.Stop
	written   []written // by the open transaction
}

type written struct {
	to local.Partition
	engine.Record
}

func (t *task) open() {
	t.Task, t.written = local.Task{}, nil
	check(t.world.t, t.world.group.Open(&t.Task, t.sub, t.partition, t.world.env(t), t))
	t.recordOffsets()
	t.stopAt(t.stop)
}

func (t *task) stopAt(s engine.Stop) {
	t.stop = s
	_, err := t.StopAt(s)
	check(t.world.t, err)
}

// Emit implements engine.Sink.
func (t *task) Emit(topic string, partition int32, key, value []byte, at int64, headers []engine.Header) error {
	if t.world.refuses(topic, value) {
		return errors.New("the record is too large")
	}
	if partition < 0 {
		partition = t.partition % t.world.partitions(topic)
	}
	t.write(local.Partition{Topic: topic, Number: partition}, key, value, at, headers)
	return nil
}

func (t *task) write(to local.Partition, key, value []byte, at int64, headers []engine.Header) {
	r := engine.Record{Key: bytes.Clone(key), Value: bytes.Clone(value), Time: at}
	for _, h := range headers {
		r.Headers = append(r.Headers, engine.Header{Key: h.Key, Value: bytes.Clone(h.Value)})
	}
	t.written = append(t.written, written{to, r})
}

func (t *task) changelog(d *state.Decl) local.Partition {
	return local.Partition{Topic: graph.LogTopic(app, d), Number: t.partition}
}

// Open implements local.Storage.
func (t *task) Open(func(string) error) (state.Backend, error) { return t.disk.Open(), nil }

// Discard implements local.Storage.
func (t *task) Discard(string, bool) error {
	t.disk = memstore.NewDisk()
	return nil
}

// Bounds implements local.Storage.
func (t *task) Bounds(slot int) (replica.Bounds, error) {
	return replica.Bounds{End: t.world.group.End(t.changelog(t.sub.Stores[slot]))}, nil
}

// Read implements local.Storage.
func (t *task) Read(slot int, r replica.Range, take func([]engine.Record) error) (int64, error) {
	log := t.world.logs[t.changelog(t.sub.Stores[slot])]
	return r.End, take(slices.Clone(log[max(r.From, 0):r.End]))
}

// turn lets the task fetch and process some records. Then it may commit, roll back or move.
func (t *task) turn() (hasWorked bool) {
	w := t.world
	hasFetched := t.fetch()
	_, _, err := w.group.Survey(w.graph, &t.Task)
	steps := 0
	if err == nil {
		steps, err = t.Run(1 + w.IntN(1<<w.IntN(8)))
	}
	if err == nil {
		err = t.Punctuate(w.wall)
	}
	if err != nil {
		t.fail(err)
		return true
	}
	if !t.HasUncommitted() {
		return hasFetched || steps > 0
	}
	t.recordReports()
	switch chance := w.IntN(40); {
	case chance < 2:
		t.rollBack()
	case chance == 2:
		t.commit(false)
		t.move()
	case chance == 3:
		t.commit(true)
		t.disk = memstore.NewDisk()
		t.move()
	case chance == 4:
		t.commit(true)
		t.correct()
	case chance < 28:
		t.commit(true)
	}
	return true
}

func (t *task) fetch() (hasFetched bool) {
	for _, i := range t.Started {
		log := t.world.logs[local.Partition{Topic: t.sub.Inputs[i].Full(app), Number: t.partition}]
		from, end := t.Inputs().Position(i), int64(len(log))
		if from < end {
			to := min(end, from+1+t.world.Int64N(64))
			t.Add(i, slices.Clone(log[from:to]), to, end)
			hasFetched = true
		}
	}
	return hasFetched
}

func (t *task) fail(err error) {
	t.world.tape.events[failed]++
	t.world.tape.commit("failure: %v", err)
	t.rollBack()
}

func (t *task) rollBack() {
	t.world.tape.events[rolledBack]++
	t.world.tape.commit("rollback of %s", t.ID)
	t.written = nil
	check(t.world.t, t.Rollback())
}

func (t *task) move() {
	t.world.tape.events[moved]++
	t.world.tape.commit("new owner of %s", t.ID)
	check(t.world.t, t.Close())
	t.open()
}

// commit commits the open transaction. Unless isAcknowledged, the task does not learn of it.
func (t *task) commit(isAcknowledged bool) {
	w := t.world
	if err := t.Prepare(); err != nil {
		t.fail(err)
		return
	}
	check(w.t, w.group.Commit(&t.Task, func(d *state.Decl, key, value []byte, at int64) error {
		if d.Source == "" {
			t.write(t.changelog(d), key, value, at, stores.LogHeaders(d, value))
		}
		return nil
	}, isAcknowledged))

	w.tape.events[committed]++
	if t.Clocks().Unfinished() {
		w.tape.events[committedMidway]++
	}
	if len(w.calls) > 0 {
		w.tape.events[committedWithCalls]++
	}
	w.tape.commit("commit of %s", t.ID)
	for _, x := range t.written {
		if x.to.Topic == deadLetters {
			w.tape.events[deadLettered]++
		}
		w.tape.commit("  %s %s %s %d %q", x.to, quoted(x.Key), quoted(x.Value), x.Time, x.Headers)
		w.append(x.to, x.Record)
	}
	t.written = nil
	t.recordOffsets()
	if isAcknowledged && w.IntN(3) == 0 {
		t.checkpoint()
	}
}

func quoted(b []byte) string {
	if b == nil {
		return "null"
	}
	return fmt.Sprintf("%q", b)
}

func (t *task) recordOffsets() {
	for _, i := range t.Started {
		p := local.Partition{Topic: t.sub.Inputs[i].Full(app), Number: t.partition}
		o := t.world.group.Offsets[p]
		t.world.tape.commit("  offset of %s: %d %q", p, o.Next, o.Metadata)
	}
}

func (t *task) checkpoint() {
	for slot, d := range t.sub.Stores {
		end := t.world.group.End(t.changelog(d))
		if d.Source != "" {
			end = t.world.group.Offsets[t.changelog(d)].Next
		}
		t.Replica.Advance(slot, end)
	}
	check(t.world.t, t.Replica.Checkpoint())
}

// correct erases the first row of a store, or writes it again.
func (t *task) correct() {
	w := t.world
	if len(t.sub.Stores) == 0 || t.Clocks().Unfinished() {
		return
	}
	slot := w.IntN(len(t.sub.Stores))
	_, isTable := t.sub.Tables[t.sub.Stores[slot].Name]
	_, canErase := t.Stores().All()[slot].(state.Eraser)
	if !isTable && !canErase {
		return
	}
	row, ok := firstRow(t.Stores().All()[slot])
	if !ok {
		return
	}
	var value []byte
	if isTable && w.IntN(2) == 0 {
		value = row.Value
	}
	w.tape.events[corrected]++
	if err := t.Correct(slot, []state.Found{row}, value); err != nil {
		t.fail(err)
	}
}

func firstRow(s state.Live) (first state.Found, ok bool) {
	rows, _, err := state.Begin(s, &state.Question{Op: state.OpRange, Hi: math.MaxInt64}, -1, math.MaxInt)
	if err != nil {
		return first, false
	}
	defer rows.Release()
	err = rows.Visit(func(f state.Found) bool {
		first, ok = f, true
		first.Key, first.Value = bytes.Clone(f.Key), bytes.Clone(f.Value)
		return false
	})
	return first, ok && err == nil
}
