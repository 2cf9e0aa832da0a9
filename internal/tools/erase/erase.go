// Package erase erases a key from all stores of a running application, and finds what remains.
//
// After a deploy has narrowed a table's Filter, an output can have a stale row of the key. An
// erasure deletes that row only while the table still has the key: see Outputs.
//
// It sends the corrections of package correction store by store, upstream first. Before each, it
// waits for the records in flight to that store: an earlier delete may empty a group there, or
// arrive as an event that writes the key again. It keeps no state, so a run that was killed is
// finished by the next.
package erase

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/state"
)

// Job is an erase of one key.
type Job struct {
	Cluster  *cluster.Cluster
	Request  correction.Request // without a store
	Except   []string           // stores
	Wait     time.Duration      // for the records in flight to a store
	Send     func(correction.Request) (correction.Plan, error)
	Outputs  *Outputs
	Progress interface {
		Set(records, total int64)
		End()
	}
}

// Report is the plan of a job, or its result.
type Report struct {
	Stores  []*Store               `json:"stores"` // upstream first
	Remains []correction.Remainder `json:"remains"`
}

// Store is what a job has found in a store.
type Store struct {
	Name string `json:"store"`
	// Rows are those of the key. In a result, they exclude those that followed a delete upstream.
	Rows int `json:"rows"`
	// Skipped says why the store was not searched.
	Skipped string `json:"skipped,omitzero"`
	// Refused says why rows stay in a store from which keys can be erased.
	Refused string `json:"refused,omitzero"`
	// Left counts the rows without a tombstone in the changelog, after the erase. Only stores of
	// windows and those that follow a table are checked.
	Left int `json:"left,omitzero"`

	decl        *state.Decl
	key         []byte // encoded; nil if the store can have no such key
	table       *Store // the windowed table whose rows it has in groups, if the key is erased there
	isDone      bool
	isJournaled bool
}

// pass is one walk over the stores.
type pass struct {
	*Job
	flow     *graph.Flow
	stores   []*Store
	writes   bool
	requests int
}

// Plan changes nothing.
func (j *Job) Plan(ctx context.Context) (Report, error) { return (&pass{Job: j}).run(ctx) }

// Execute erases the key. A store that refuses does not keep it from the others.
func (j *Job) Execute(ctx context.Context) (Report, error) {
	return (&pass{Job: j, writes: true}).run(ctx)
}

func (p *pass) run(ctx context.Context) (Report, error) {
	p.flow = graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads|graph.Choices, p.Cluster.Resolved().Subs...)
	for _, d := range p.upstreamFirst() {
		s, err := p.newStore(ctx, d)
		if err != nil {
			return Report{}, err
		}
		p.stores = append(p.stores, s)
	}
	for _, s := range p.stores {
		if err := p.visit(ctx, s); err != nil {
			return Report{}, fmt.Errorf("store %q: %w", s.Name, err)
		}
	}
	remains, err := p.remains(ctx)
	return Report{p.stores, remains}, err
}

const leftOut = "left out with --except"

func (p *pass) newStore(ctx context.Context, d *state.Decl) (*Store, error) {
	s := &Store{Name: d.Name, decl: d}
	switch {
	case p.isExcepted(d.Name):
		s.Skipped = leftOut
	case d.Layout.Erasure.Refusal != "":
		s.Skipped = d.Layout.Erasure.Refusal
	case d.Layout.IsByID: // erasing an id that happens to equal the key would let a duplicate pass
		s.Skipped = "it has ids in place of keys; `state erase STORE ID` erases one"
	default:
		key, err := correction.EncodeKey(ctx, p.Cluster.Application, d, p.Request.Key)
		if current.IsOutage(err) {
			return nil, err
		} else if err != nil {
			s.Skipped = "the key does not fit: " + err.Error()
		} else {
			s.key = key
		}
	}
	return s, nil
}

// isExcepted also holds for the other stores of an operator, which are erased only together.
func (p *pass) isExcepted(store string) bool {
	isNamed := func(name string) bool { return slices.Contains(p.Except, name) }
	return isNamed(store) || slices.ContainsFunc(p.flow.Nodes, func(n *graph.Node) bool {
		return !n.IsProcessor && slices.Contains(n.Together, store) && slices.ContainsFunc(n.Together, isNamed)
	})
}

func (p *pass) store(name string) *Store {
	if i := slices.IndexFunc(p.stores, func(s *Store) bool { return s.Name == name }); i >= 0 {
		return p.stores[i]
	}
	return nil
}

// visit erases the key from a store: as a key, and as a member of the groups of other keys.
func (p *pass) visit(ctx context.Context, s *Store) error {
	s.table = p.groupedTable(s)
	if s.Skipped != "" && s.table == nil {
		return nil
	}
	if p.writes {
		if err := p.awaitUpstream(ctx, s); err != nil {
			return err
		}
	}
	if s.Skipped == "" && !s.isDone {
		if err := p.erase(ctx, s, correction.Sweep{}); err != nil {
			return err
		}
	}
	if s.table != nil {
		if err := p.erase(ctx, s, correction.Sweep{Table: s.table.Name}); err != nil {
			return err
		}
	}
	isErased := p.writes && s.Skipped == "" && s.Refused == ""
	// The entry of an operator's first store stands for its second.
	if !isErased || s.isJournaled || s.decl.Layout.Erasure.Like != nil {
		return nil
	}
	r := p.request(s, correction.Sweep{IsNote: true})
	r.Execute = true
	_, err := p.Send(r)
	return err
}

func (p *pass) request(s *Store, step correction.Sweep) correction.Request {
	p.requests++
	r := p.Request
	r.ID, r.Store, r.Sweep, r.Expect = fmt.Sprint(r.ID, "-", p.requests), s.Name, &step, correction.Any
	// A processor loses the key in one transaction, or a timer could fire without its row.
	r.IsWide = !slices.ContainsFunc(p.flow.Writers[s.Name], func(n *graph.Node) bool {
		return slices.ContainsFunc(n.Together, p.isExcepted)
	})
	return r
}

// erase makes one step in all partitions.
func (p *pass) erase(ctx context.Context, s *Store, step correction.Sweep) error {
	e := correction.Erasure{Request: p.request(s, step), Send: p.Send,
		Holders: func(all []correction.Lookup) []string { return p.Outputs.Holders(ctx, all) }}
	plan, err := e.Plan()
	status, hasStatus := errors.AsType[*serve.StatusError](err)
	switch {
	case hasStatus && status.Status == http.StatusConflict:
		s.Refused = status.Text
		return nil
	case err != nil:
		return err
	case plan.Refusal != "" && s.decl.Derived: // its changelog will show whether it has followed
		return nil
	case plan.Refusal != "":
		s.Skipped = plan.Refusal
		return nil
	}
	if p.writes {
		plan, _, err = e.Execute()
		if err != nil {
			return err
		} else if plan.Conflict != "" {
			return errors.New(plan.Conflict)
		}
		s.isJournaled = s.isJournaled || plan.IsWritten
	}
	for _, name := range slices.Sorted(maps.Keys(plan.Rows)) {
		other := p.store(name)
		if other == nil {
			return fmt.Errorf("this build lacks store %q; use the binary of the instances", name)
		}
		other.Rows += plan.Rows[name]
		other.isDone = true
	}
	return nil
}
