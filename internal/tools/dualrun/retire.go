package dualrun

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Handover moves the real outputs without a cut: to an application that was restored, or back to a
// name whose heir is gone. It has the steps of a Cutover, and needs no topology.
type Handover struct {
	From, To string
	Notes    []string

	r        *Run // Old gives the outputs to New
	verb     string
	isDone   bool // the giver has named its heir
	hasState bool
	between  []string // the inputs of the giver that the heir writes
	atRest   func(context.Context) error
}

// Restorer is the holder of the pauses in which the outputs go to a restored application.
const Restorer = "savepoint restore --retire"

// stopWithin is how long the instances of the giver may take to pause.
const stopWithin = 5 * time.Minute

func openHandover(ctx context.Context, c admin.Config, from, verb string) (h *Handover, err error) {
	h = &Handover{From: from, To: c.Application, verb: verb}
	c.Graph = new(graph.Graph)
	h.r = &Run{config: c, Wait: stopWithin}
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
// of the configuration, which a plan restores. It changes nothing.
func PlanRetirement(ctx context.Context, c admin.Config, p *savepoint.Plan) (*Handover, error) {
	s := p.Savepoint
	switch {
	case s.Application == "" || s.Application == c.Application:
		return nil, refuse("--retire needs the savepoint of another application than %s; leave it out", c.Application)
	case graph.IsDual(c.Application):
		return nil, refuse("%s is the name of a dual run, which gets the outputs by a cut-over; choose another name",
			c.Application)
	}
	h, err := openHandover(ctx, c, s.Application, Restorer)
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
		err = h.checkGiver(ctx, c.Graph.Between())
	}
	if h.atRest = p.CheckRestored; err == nil && p.IsDone && !h.isDone {
		err = p.CheckRestored(ctx)
	}
	_, h.between = c.Graph.UserTopics() // the giver may be another build, whose inputs the savepoint has
	h.between = slices.DeleteFunc(h.between, func(topic string) bool {
		return s.Topic(topic) == nil || s.Topic(topic).Role != savepoint.Input
	})
	if err != nil {
		h.Close()
		return nil, err
	}
	return h, nil
}

// checkGiver refuses a giver that could write, during the restore, records that the heir both reads
// and makes again.
func (h *Handover) checkGiver(ctx context.Context, between []string) error {
	n, err := h.r.Old.Pauses.Members(ctx)
	if err != nil || n == 0 || h.isDone || len(between) == 0 {
		return err
	}
	all, err := h.r.Old.Pauses.List(ctx)
	holds := func(p pause.Pause) bool { return p.Lease == 0 && p.Stage == pause.Paused }
	if err != nil || slices.ContainsFunc(all, holds) {
		return err
	}
	return refuse("the topology writes and reads %s, so %s would count twice what %s writes there during the restore; "+
		"pause or stop %[3]s, and take the savepoint after that", between[0], h.To, h.From)
}

// Hold pauses the heir until Execute ends. Call it before the restore: an instance that started
// between the two would be a second writer, and after its first commit no restore can be repeated.
//
// isHeld is set, also with an error, if it may have stored a pause that resume ends.
func (h *Handover) Hold(ctx context.Context) (isHeld bool, err error) {
	if h.isDone {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, stopWithin)
	defer cancel()
	to := h.r.New
	if err := h.claim(ctx); err != nil {
		return false, err
	}
	if stands, err := to.standsStill(ctx); err != nil || stands && !to.Role.IsLive { // a retired name
		return false, err
	}
	x, err := to.Pauses.Set(ctx, holder, pause.Request{Holder: Restorer, NoDrain: true,
		Reason: fmt.Sprintf("%s is not retired yet; if no command is at work, run `%s` again", h.From, Restorer)})
	if err == nil {
		_, err = to.Pauses.Wait(ctx, x)
	}
	return to.Role.IsLive, err
}

// claim writes the role of the heir again. That fails if another command has changed it since the
// plan, or if it may not be written: nothing must be paused then.
func (h *Handover) claim(ctx context.Context) error {
	to := h.r.New
	if err := to.Pauses.Prepare(ctx); err != nil || h.isDone {
		return err
	}
	return to.setRole(ctx, to.Role)
}

// PlanReturn checks that a retired application can have its outputs back, because the version that
// has got them is gone. heir is that of its role. It changes nothing.
func PlanReturn(ctx context.Context, c admin.Config, heir string) (*Handover, error) {
	for asked := []string{c.Application, heir}; ; asked = append(asked, heir) {
		h, err := openHandover(ctx, c, heir, "resume --application "+c.Application)
		if err != nil {
			return nil, err
		}
		if heir = h.r.Old.Role.Heir; heir != "" && !slices.Contains(asked, heir) { // it has passed the outputs on
			h.Close()
			continue
		}
		if err := h.checkReturn(ctx, c.Graph); err != nil {
			h.Close()
			return nil, err
		}
		return h, nil
	}
}

func (h *Handover) checkReturn(ctx context.Context, g *graph.Graph) error {
	from, to := h.r.Old, h.r.New
	n, err := from.Pauses.Members(ctx)
	if err != nil {
		return err
	}
	given, hasState, err := from.state(ctx)
	if err != nil {
		return err
	}
	if n > 0 || hasState {
		return refuse("%s is retired, and its outputs belong to %s; after a dual run, `dualrun cutover --back` gives them "+
			"back; so does `savepoint restore --retire` with a savepoint of %[2]s, once %[1]s is reset; resume does it "+
			"only when %[2]s has neither instances nor offsets (docs/dual-run.md)", h.To, h.From)
	}
	offsets, hasState, err := to.state(ctx)
	if err != nil {
		return err
	}
	between := slices.Compact(slices.Sorted(slices.Values(slices.Concat(to.Role.Between, g.Between()))))
	// The giver's build is not known. It may read what the heir reads, and what it has offsets for.
	_, written := g.UserTopics()
	h.between = append(slices.DeleteFunc(given.Topics(), func(topic string) bool {
		return !slices.Contains(written, topic) || slices.Contains(between, topic)
	}), between...)
	if h.hasState = hasState; !hasState {
		return h.checkEnds(ctx, offsets, between)
	}
	const remedy = "it can begin anew after a reset, which deletes its state"
	if len(between) > 0 {
		return refuse("a build of %s reads %s; if %s has written there, those records would count twice; %s",
			h.To, between[0], h.From, remedy)
	}
	if stands, err := to.standsStill(ctx); err != nil {
		return err
	} else if !stands {
		return refuse("%s has left the pause of its retirement, as after a failed `dualrun cutover --back`; what it has "+
			"processed since would never reach the real outputs; %s", h.To, remedy)
	}
	for _, topic := range offsets.Topics() {
		if len(g.Subs) > 0 && !g.For(h.To).Reads(h.To, topic) { // a former input
			continue
		}
		if err := to.checkRetention(ctx, offsets, remedy, topic); err != nil && !cluster.IsGone(err) {
			return err
		}
	}
	return nil
}

// checkEnds refuses the offsets of a reset in the topics that both versions write and read, if the
// giver may have written there since. A topic without offsets gets only a note. It may have been
// empty at the reset, or the operator may have chosen to read it again.
func (h *Handover) checkEnds(ctx context.Context, offsets cluster.GroupOffsets, between []string) error {
	for _, topic := range between {
		ranges, err := h.r.New.Ranges(ctx, cluster.Written, topic)
		if err != nil && !cluster.IsGone(err) {
			return err
		}
		for _, r := range ranges {
			if max(r.From, offsets.At(topic, r.Partition).Next) >= r.End {
				continue
			}
			if slices.Contains(offsets.Topics(), topic) {
				return refuse("%s has grown since the reset of %s; if %s has sent these records, they would count twice; "+
					"reset %[2]s again, with --from %[4]s=latest, or with earliest if they are from other producers",
					r, h.To, h.From, topic)
			}
			h.Notes = append(h.Notes, fmt.Sprintf("%s has no offsets for %s, and reads it as at a first start. What %s or "+
				"%[1]s has sent there may count twice. To skip it, reset %[1]s with its own binary and --from %[2]s=latest "+
				"before it runs; a table cannot be skipped (docs/reset.md).", h.To, topic, h.From))
			break
		}
	}
	return nil
}

// Resends reports whether the result of PlanReturn goes on from the offsets at which it stopped.
func (h *Handover) Resends() bool { return h.hasState }

// Execute pauses the giver for good, and lets the heir write. After an interruption, plan and
// execute it again.
func (h *Handover) Execute(ctx context.Context) error {
	if err := h.claim(ctx); err != nil {
		return err
	}
	p := Cutover{From: h.From, To: h.To, IsDecided: h.isDone, Resends: true, r: h.r, from: h.r.Old, to: h.r.New,
		verb: h.verb, between: h.between, atRest: h.atRest}
	return p.Execute(ctx)
}
