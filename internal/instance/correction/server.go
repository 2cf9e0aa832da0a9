package correction

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/internal/state"
)

const planType = "application/vnd.kolk.plan+json"

// Server makes the corrections of an instance.
type Server struct {
	Instance      func() *instance.Instance // returns nil unless it runs
	View          func(*state.Decl) state.View
	IsAtLeastOnce bool
	Log           *slog.Logger

	// turn lets one correction run at a time, so that each finds the one before in the journal.
	turn chan struct{}
	// lastWriter has the writer that was logged last.
	lastWriter *atomic.Value
}

// writer is a command at a client.
type writer struct{ host, command string }

// Route returns the route of the server.
func (s Server) Route() serve.Route {
	s.turn, s.lastWriter = make(chan struct{}, 1), new(atomic.Value)
	return serve.Route{Pattern: "POST " + Path, Handler: http.HandlerFunc(s.handle), Added: true, Writes: true}
}

// invalid is a mistake in a request.
type invalid struct{ error }

func (s *Server) handle(w http.ResponseWriter, r *http.Request) {
	x := &correction{Server: s, in: s.Instance(), from: r.RemoteAddr}
	err := json.UnmarshalRead(http.MaxBytesReader(w, r.Body, 16<<20), &x.Request, json.RejectUnknownMembers(true))
	if err != nil {
		err = invalid{err}
	} else {
		x.logRequest(r.Pattern)
		err = x.run(r.Context())
	}
	temporary := []error{state.ErrMoved, state.ErrRestoring, state.ErrUnreachable, worker.ErrTryAgain}
	switch {
	case err == nil:
		w.Header().Set("Content-Type", planType)
		_ = json.MarshalWrite(w, x.plan, jsontext.AllowInvalidUTF8(true)) // the client asks again
	case current.IsOutage(err) || slices.ContainsFunc(temporary, func(e error) bool { return errors.Is(err, e) }):
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case errors.As(err, new(invalid)):
		http.Error(w, err.Error(), http.StatusBadRequest)
	default:
		http.Error(w, err.Error(), http.StatusConflict)
	}
}

// logRequest warns of a command before its first write, which the process may not survive. One
// erasure sends a request for each store and partition.
func (x *correction) logRequest(pattern string) {
	if !x.Execute {
		return
	}
	host, _, _ := net.SplitHostPort(x.from) // the port changes with the connection
	next := writer{host, commandOf(x.ID)}
	last := x.lastWriter.Swap(next)
	if last != next {
		x.Log.Warn("write request", "pattern", pattern, "from", x.from)
	}
}

func (x *correction) run(ctx context.Context) error {
	if x.in == nil {
		return state.ErrRestoring
	}
	if err := x.parse(ctx); err != nil {
		return x.passOver(err)
	}
	if x.isNote() {
		return x.note(ctx)
	}
	if err := x.locate(ctx); err != nil {
		return err
	}
	x.plan.Task = x.sub.TaskID(x.partition)
	task := x.in.TaskAt(x.sub, x.partition)
	if task == nil {
		owner, ok := x.in.Owner(x.sub, x.partition)
		if !ok || owner.IsHere {
			return state.ErrMoved
		}
		if x.plan.Owner = owner.URL; owner.URL == "" {
			return fmt.Errorf("task %s is on instance %s, which has no URL; give its address with --instance", x.plan.Task,
				owner.Process)
		}
		return nil
	}
	if err := x.readUpstreamTime(ctx); err != nil {
		return err
	}
	// Once the task answers, no earlier owner can add to the journal.
	var err error
	switch {
	case x.Op == Set:
		x.main.found, err = x.look(func(q *state.Question, visit visitor) error {
			return task.Ask(ctx, x.main.slot, q, visit)
		})
		needsClocks := x.decider() != nil || x.main.Decl.TTL > 0
		if err == nil && needsClocks {
			err = task.Look(ctx, func() error { return x.mayBeSet(task) })
		}
	case x.Execute && x.WasEmpty: // the commit shows whether it still is; then the journal is not needed
		err = task.Correct(ctx, func(map[string]int64) (worker.Correction, error) {
			return worker.Correction{}, x.gather(ctx, task)
		})
	case x.Execute:
		err = task.Look(ctx, func() error { return nil })
	default:
		err = task.Look(ctx, func() error { return x.gather(ctx, task) })
	}
	if err != nil {
		return err
	}
	if x.Execute && (!x.WasEmpty || x.total() > 0) {
		return x.write(ctx, task)
	}
	if x.describe(); x.Op == Set {
		_, err = x.entry(0)
	}
	return err
}

func (x *correction) write(ctx context.Context, task *worker.Task) error {
	select {
	case x.turn <- struct{}{}:
		defer func() { <-x.turn }()
	case <-ctx.Done():
		return worker.ErrTryAgain
	}
	journal, err := openJournal(ctx, x.in.Cluster())
	if err != nil {
		return journalError(err)
	}
	e := Entry{ID: x.ID, Time: time.Now().UTC(), Op: x.Op, Store: x.main.Decl.Name, Partition: x.partition,
		KeyHash: keyHash(x.ID, x.main.key), Tail: x.main.Decl.Layout.Erasure.Tail, Window: x.Window, Reason: x.Reason}
	var earlier Entry
	for _, j := range journal {
		if j.ID == e.ID && !x.IsAtLeastOnce { // only the response was lost
			x.plan.IsWritten = true
			return nil
		}
		if j.Op == e.Op && j.Partition == e.Partition && j.Window.Equal(e.Window) && j.Concerns(e.Store, x.main.key) {
			earlier = j
		}
	}
	err = task.Correct(ctx, func(offsets map[string]int64) (c worker.Correction, err error) {
		if err = x.gather(ctx, task); err != nil || !x.mayWrite(earlier, offsets) {
			return c, err
		}
		if c, err = x.change(task); err == nil {
			e.Rows, e.Offsets = max(x.total(), 1), offsets
			c.JournalKey = []byte(JournalPrefix + e.ID)
			c.JournalValue, err = json.Marshal(e)
		}
		return c, err
	})
	x.describe()
	if x.plan.IsWritten = err == nil && e.Rows > 0; x.plan.IsWritten {
		x.Log.Warn("state was corrected", "op", e.Op, "store", e.Store, "task", x.plan.Task, "entries", e.Rows,
			"id", e.ID, "reason", e.Reason, "from", x.from)
	}
	return err
}

// change returns what the task is to do with the rows that were found.
func (x *correction) change(task *worker.Task) (c worker.Correction, err error) {
	if x.Op == Set {
		entry, err := x.entry(max(0, task.Clocks().View().TimeOfNewRow(x.main.slot)))
		return worker.Correction{Slots: []int{x.main.slot}, Value: x.value,
			Entries: func(int) ([]state.Found, error) { return entry, nil }}, err
	}
	c.Outputs = x.outputs
	if x.isMember() {
		c.Member = x.main.key
	}
	targets := make(map[int]*target)
	for _, t := range x.targets {
		if len(t.found) > 0 {
			c.Slots, targets[t.slot] = append(c.Slots, t.slot), t
		}
	}
	c.Entries = func(slot int) ([]state.Found, error) {
		if _, isTable := x.sub.Tables[targets[slot].Decl.Name]; isTable && slot != c.Slots[0] {
			return x.rows(context.Background(), task, targets[slot], new(size)) // it may have followed the store before
		}
		return targets[slot].found, nil
	}
	return c, nil
}

// mayWrite keeps a command that is run again from undoing the records since its first run. earlier
// is the last correction that may have been that run, if there is one.
func (x *correction) mayWrite(earlier Entry, offsets map[string]int64) bool {
	switch {
	case x.Op == Erase && x.total() == 0:
	case expects(x.Expect, x.digest()) || x.Expect == Any && earlier.ID != x.ID:
		return true
	case x.Op == Set && earlier.ID != "" && x.total() == 1 && bytes.Equal(x.main.found[0].Value, x.value):
	case x.Expect != "" && x.Expect != Any:
		x.plan.Conflict = hasChanged
	case earlier.ID != "" && !maps.Equal(earlier.Offsets, offsets):
		x.plan.Conflict = fmt.Sprintf("the key was corrected at %s already, and this would undo the records since then",
			earlier.Time.Format(time.RFC3339))
	default:
		return true
	}
	return false
}

// journalError makes the client try again, unless the brokers have refused.
func journalError(err error) error {
	if err == nil || cluster.IsDenied(err) || errors.As(err, new(*changelog.TopicError)) {
		return err
	}
	return fmt.Errorf("%w: %w", worker.ErrTryAgain, err)
}

// openJournal reads the journal, and makes sure that it can be written: a record that the brokers
// refuse in a transaction would end the instance.
func openJournal(ctx context.Context, c *cluster.Cluster) ([]Entry, error) {
	if err := put(ctx, c, map[string]any{JournalPrefix: nil}); err != nil {
		return nil, err
	}
	return Journal(ctx, c)
}
