package dualrun

import (
	"context"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Handover moves the real outputs without a cut: to an application that was restored, or back to a
// name whose heir is gone. It has the steps 2 to 4 of a Cutover, and needs no topology.
type Handover struct {
	From, To string

	r        *Run // Old gives the outputs to New
	verb     string
	isDone   bool // the giver has named its heir
	hasState bool
}

// stopWithin is how long the instances of the giver may take to pause.
const stopWithin = 5 * time.Minute

func openHandover(ctx context.Context, c admin.Config, from, verb string) (h *Handover, err error) {
	c.Graph = new(graph.Graph)
	h = &Handover{From: from, To: c.Application, r: &Run{config: c, Wait: stopWithin}, verb: verb}
	if h.r.New, err = h.r.open(ctx, h.To); err != nil {
		return nil, err
	}
	if h.r.Old, err = h.r.open(ctx, from); err != nil {
		h.r.New.close()
		return nil, err
	}
	return h, nil
}

// Close closes the connections.
func (h *Handover) Close() { h.r.Close() }

// PlanRetirement checks that the application of a savepoint can give its outputs to the application
// of the configuration. It changes nothing.
func PlanRetirement(ctx context.Context, c admin.Config, s *savepoint.Savepoint) (*Handover, error) {
	switch {
	case s.Application == "" || s.Application == c.Application:
		return nil, refuse("--retire needs the savepoint of another application than %s; leave it out", c.Application)
	case graph.IsDual(c.Application):
		return nil, refuse("%s is the name of a dual run, which gets the outputs by a cut-over; choose another name",
			c.Application)
	}
	h, err := openHandover(ctx, c, s.Application, "savepoint restore --retire")
	if err != nil {
		return nil, err
	}
	from, to := h.r.Old, h.r.New
	h.isDone = from.handsTo(to) || from.Role.Heir == h.To && to.Role.IsLive
	switch {
	case s.Cluster != from.ID:
		err = refuse("the savepoint is of %s in cluster %s, which --retire does not reach; stop it there", h.From, s.Cluster)
	case !from.Role.IsLive && !h.isDone:
		err = refuse("%s does not write the real outputs, so retiring it would stop no writer; "+
			"give a savepoint of the version that does", h.From)
	default:
		_, err = from.Pauses.Members(ctx)
	}
	if err != nil {
		h.Close()
		return nil, err
	}
	return h, nil
}

// PlanReturn checks that a retired application can have its outputs back, because the version that
// has got them is gone. heir is that of its role. It changes nothing.
func PlanReturn(ctx context.Context, c admin.Config, heir string) (*Handover, error) {
	between := c.Graph.Between()
	for asked := []string{c.Application, heir}; ; asked = append(asked, heir) {
		h, err := openHandover(ctx, c, heir, "resume --application "+c.Application)
		if err != nil {
			return nil, err
		}
		if heir = h.r.Old.Role.Heir; heir != "" && !slices.Contains(asked, heir) { // it has passed the outputs on
			h.Close()
			continue
		}
		if err := h.checkReturn(ctx, between); err != nil {
			h.Close()
			return nil, err
		}
		return h, nil
	}
}

func (h *Handover) checkReturn(ctx context.Context, between []string) error {
	from, to := h.r.Old, h.r.New
	n, err := from.Pauses.Members(ctx)
	if err != nil {
		return err
	}
	offsets, err := from.Pauses.Committed(ctx, false)
	if err != nil {
		return err
	}
	if n > 0 || len(offsets) > 0 {
		return refuse("%s is retired, and its outputs belong to %s; after a dual run, `dualrun cutover --back` gives them "+
			"back; so does `savepoint restore --retire` with a savepoint of %[2]s, once %[1]s is reset; resume does it "+
			"only when %[2]s has neither instances nor offsets (docs/dual-run.md)", h.To, h.From)
	}
	offsets, err = to.Pauses.Committed(ctx, false)
	h.hasState, between = len(offsets) > 0, slices.Concat(to.Role.Between, between)
	if h.hasState && len(between) > 0 {
		return refuse("%s reads %s, which %s has written too, so it would count those records twice; "+
			"it can begin anew after a reset, which deletes its state", h.To, between[0], h.From)
	}
	return err
}

// Resends reports whether the result of PlanReturn goes on from the offsets at which it stopped.
func (h *Handover) Resends() bool { return h.hasState }

// Execute pauses the giver for good, and lets the heir write. After an interruption, plan and
// execute it again.
func (h *Handover) Execute(ctx context.Context) error {
	to := h.r.New
	err := to.Pauses.Prepare(ctx)
	if err == nil && !h.isDone { // the giver must not stop for an heir whose role cannot be written
		err = to.setRole(ctx, to.Role)
	}
	if err != nil {
		return err
	}
	p := Cutover{From: h.From, To: h.To, IsDecided: h.isDone, Resends: true, r: h.r, from: h.r.Old, to: to, verb: h.verb}
	return p.Execute(ctx)
}
