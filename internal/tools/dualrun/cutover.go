package dualrun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/diff"
)

// Cutover moves the real outputs from one version to the other:
//
//  1. Both roles get a new generation, which fences earlier attempts. Their pauses end.
//  2. At a cut, both versions acknowledge a pause without a lease. The heir must have no erased key
//     (erased.go). A transaction gets the rows in which the table outputs differ (tables.go).
//  3. The giver gives up the outputs, and names its heir. This one record decides.
//  4. The transaction commits. The heir becomes live, and its pause ends. The giver stays paused.
//
// An attempt after an interruption begins with step 4 if it finds the record of step 3.
type Cutover struct {
	From      string `json:"from"`
	To        string `json:"to"`
	IsDecided bool   `json:"decided"` // an earlier attempt has come to step 3
	// Resends says that the old version goes on where it stopped, without a cut.
	Resends       bool    `json:"resends"`
	PausedSeconds float64 `json:"paused_seconds"`
	// Tables are the outputs that are corrected, and Corrected has the result.
	Tables    []string     `json:"tables,omitempty"`
	Corrected []*Corrected `json:"corrected,omitempty"`
	// Undone has the corrections by `state set` that the heir lacks.
	Undone []correction.Entry `json:"undone,omitempty"`
	Notes  []string           `json:"notes,omitempty"`
	// Compare chooses the stores that must be equal at the cut, and Stores has the result.
	Compare CompareOptions `json:"-"`
	Stores  []diff.Report  `json:"stores,omitempty"`
	// Cleanup is the command that deletes the internal topics of From.
	Cleanup string `json:"cleanup,omitempty"`

	r        *Run
	from, to *Version
	stores   *storeSet
	tables   *tableSet
	erased   *erasedKeys // nil in a Handover
	verb     string      // that completes it after an interruption
	between  []string    // for Role.Between, if no instance of the giver tells
	// atRest, unless it is nil, may refuse a handover without a cut once the giver has stopped.
	atRest func(context.Context) error
}

// PlanCutover checks a cut-over to the new version, or back.
func (r *Run) PlanCutover(ctx context.Context, back, resend bool) (*Cutover, error) {
	from, to := r.Old, r.New
	if back {
		from, to = to, from
	}
	p := &Cutover{From: from.Application, To: to.Application, Resends: resend, r: r, from: from, to: to,
		IsDecided: to.Role.IsLive || from.handsTo(to), verb: "dualrun cutover"}
	if resend {
		p.atRest = p.keepHeirStill
	}
	if err := r.checkStarted(); err != nil {
		return nil, err
	}
	if err := p.findTables(ctx); err != nil || p.IsDecided {
		return p, err
	}
	if to.handsTo(from) {
		return nil, refuse("the cut-over to %s was interrupted; run it again first", p.From)
	} else if !from.Role.IsLive {
		return nil, from.notLive()
	}
	if err := p.check(ctx); err != nil {
		if left, _ := from.pause(ctx, holder); left != nil {
			err = fmt.Errorf("%w; an earlier attempt has left %s paused, which this command ends with --back=%t",
				err, p.From, !back)
		}
		return nil, err
	}
	return p, p.findUndone(ctx)
}

func (p *Cutover) check(ctx context.Context) error {
	if err := errors.Join(p.r.checkOrigin(ctx), p.checkHeir(ctx)); err != nil {
		return err
	}
	p.erased = &erasedKeys{r: p.r, from: p.from, to: p.to}
	if p.Resends {
		return p.erased.checkRetired(ctx)
	}
	err := errors.Join(p.from.checkRuns(ctx), p.to.checkRuns(ctx))
	if err != nil && p.to == p.r.Old {
		err = fmt.Errorf("%w; if %s cannot run, --resend goes back without it, and repeats results", err, p.From)
	}
	// A retired version must first catch up, and can erase a key only once its pause has ended.
	if err != nil || p.to.Role.Heir != "" {
		return err
	}
	return p.erased.check(ctx, cluster.Stable)
}

// findUndone goes by the numbers of corrections in each store, because journals do not tell keys.
func (p *Cutover) findUndone(ctx context.Context) error {
	given, err := correction.Journal(ctx, p.from.Cluster)
	taken, takenErr := correction.Journal(ctx, p.to.Cluster)
	isSettled := func(e correction.Entry) bool { return e.Op == correction.Erase || !p.r.isAfterCopy(e) }
	given = slices.DeleteFunc(given, isSettled)
	lacks := make(map[string]int)
	for _, e := range given {
		lacks[e.Store]++
	}
	for _, e := range slices.DeleteFunc(taken, isSettled) {
		lacks[e.Store]--
	}
	p.Undone = slices.DeleteFunc(given, func(e correction.Entry) bool { return lacks[e.Store] <= 0 })
	return cmp.Or(err, takenErr)
}

func (v *Version) handsTo(heir *Version) bool {
	return v.Role.Heir == heir.Application && v.Role.HeirGeneration == heir.Role.Generation+1
}

func (v *Version) notLive() error {
	return refuse("%s does not write the real outputs; name the version that does with --application, such as %s",
		v.Application, cmp.Or(v.Role.Heir, v.Role.Of, "the first"))
}

// checkHeir refuses a version that cannot go on where it is.
func (p *Cutover) checkHeir(ctx context.Context) error {
	const remedy = "start its build as a new dual run instead"
	committed, hasState, err := p.to.state(ctx)
	if err != nil {
		return err
	}
	if !hasState {
		return refuse("the offsets of %s have expired, or were reset; %s", p.To, remedy)
	}
	if p.Resends {
		if err := p.checkStill(ctx); err != nil {
			return err
		}
	}
	_, written := p.r.config.Graph.UserTopics()
	for _, topic := range p.to.Role.Between {
		if isWritten := slices.Contains(written, topic); isWritten && p.Resends {
			return refuse("both versions write %s, so %s would count its records twice; leave --resend out", topic, p.To)
		} else if !isWritten && !p.Resends {
			return refuse("%s needs the records of %s, which %s has not written; give --resend", p.To, topic, p.From)
		}
	}
	topics := slices.DeleteFunc(committed.Topics(), func(topic string) bool {
		return !p.to.Graph.Reads(p.To, topic) // it may be a former input
	})
	return p.to.checkRetention(ctx, committed, remedy, topics...)
}

// checkStill refuses an heir that cannot resend all results.
func (p *Cutover) checkStill(ctx context.Context) error {
	stands, err := p.to.standsStill(ctx)
	if err == nil && (!stands || p.to.Role.Heir != p.From) {
		return refuse("%s has gone on without the real outputs, so --resend would lose results; "+
			"let %s run, with --skip or KOLK_SKIP_RECORDS for a record that fails, and leave --resend out", p.To, p.From)
	}
	return err
}

// keepHeirStill checks that again. A cut-over without --resend may have ended the heir's pause
// since the plan, or be about to.
func (p *Cutover) keepHeirStill(ctx context.Context) error {
	if err := p.to.Pauses.Keep(ctx, holder); err != nil {
		return err
	}
	return p.checkStill(ctx)
}

// standsStill reports whether a version is still in the pause in which it gave up the outputs.
func (v *Version) standsStill(ctx context.Context) (bool, error) {
	retired, err := v.pause(ctx, holder)
	return retired != nil && retired.ID == v.Role.Pause, err
}

// checkRetention refuses a version whose next record in one of the topics is deleted.
func (v *Version) checkRetention(ctx context.Context, committed cluster.GroupOffsets, remedy string,
	topics ...string) error {
	ranges, err := v.Ranges(ctx, cluster.Written, topics...)
	for _, r := range ranges {
		next := committed.At(r.Topic, r.Partition).Next
		if next >= 0 && next < r.From && !graph.IsInternalName(v.Application, r.Topic) {
			return refuse("%s would go on at %s, which retention has deleted; %s", v.Application,
				current.RecordName(r.Topic, r.Partition, next), remedy)
		}
	}
	return err
}

// Execute does the cut-over, or what is left of it.
func (p *Cutover) Execute(ctx context.Context) (err error) {
	defer func() { p.PausedSeconds = p.r.Paused.Seconds() }()
	p.tables = &tableSet{r: p.r, life: ctx, to: p.to, options: p.Compare, keepsNewKeys: p.Resends}
	defer p.tables.close()
	if p.IsDecided {
		return p.resume(ctx)
	}
	if p.to == p.r.New { // a schema that a real subject refuses would stop the heir
		for _, bind := range p.to.Graph.Bind {
			if err := bind(ctx, p.To); err != nil {
				return fmt.Errorf("prepare the serdes of the real outputs: %w", err)
			}
		}
	}
	if err = p.from.Pauses.Prepare(ctx); err != nil {
		return err
	}
	if err = p.attempt(ctx); err == nil {
		return nil
	}
	p.tables.close() // consumers would wait for its transaction
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pause.LeaseTime)
	defer cancel()
	if p.from.Role.IsLive && p.undo(ctx) == nil { // fails if step 3 was written after all
		return fmt.Errorf("%w; %s still writes the real outputs", err, p.From)
	}
	return fmt.Errorf("%w; both versions may stay paused until this command is run again", err)
}

// resume does what an interrupted attempt has left of step 4.
func (p *Cutover) resume(ctx context.Context) error {
	if err := p.to.Pauses.Prepare(ctx); err != nil {
		return err
	}
	err := p.openTables(ctx)
	if err == nil {
		err = p.finish(ctx)
	}
	if err != nil && !p.to.Role.IsLive {
		return fmt.Errorf("%w; both versions may stay paused until this command is run again", err)
	}
	return err
}

func (p *Cutover) attempt(ctx context.Context) error {
	if p.Resends {
		if err := p.openTables(ctx); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, p.r.Wait)
		defer cancel()
		// Unfenced, the pause could replace that in which another command has retired the giver.
		renew := func(_ int, v *Version) error { return v.setRole(ctx, v.Role) }
		if err := (pair{p.from, p.to}).each(renew); err != nil {
			return err
		}
		if err := p.tables.readAhead(ctx); err != nil {
			return err
		}
		return p.hand(ctx, nil)
	}
	if err := p.begin(ctx); err != nil {
		return err
	}
	stores, err := p.r.openStores(ctx, p.Compare)
	defer stores.close()
	if err != nil {
		return err
	}
	p.stores = stores
	for tries := 1; ; tries++ {
		both := pair{p.from, p.to}
		err := p.r.catchUp(ctx, both)
		if err == nil {
			err = errors.Join(p.erased.check(ctx, cluster.Stable), p.openTables(ctx))
		}
		if err == nil {
			err = errors.Join(p.tables.readAhead(ctx), stores.readAhead(ctx))
		}
		if err == nil {
			err = p.r.atCut(ctx, both, true, p.hand)
		}
		if !errors.Is(err, errApart) {
			return err
		}
		if tries == 3 || !retry.Sleep(ctx, 5*time.Second) {
			return refuse("%w", err)
		}
	}
}

// begin is step 1. The heir's role is read before the giver's is written, and written after that.
// So no attempt changes it that has not fenced the step 3 which names its generation.
func (p *Cutover) begin(ctx context.Context) error {
	if err := p.from.fence(ctx); err != nil {
		return err
	}
	return p.to.fence(ctx)
}

// undo ends the pauses of a failed attempt.
func (p *Cutover) undo(ctx context.Context) error {
	if err := p.from.fence(ctx); err != nil || p.Resends || p.to.fence(ctx) == nil {
		return err
	}
	role, err := p.to.Pauses.Role(ctx) // an attempt that is fenced may have changed it
	if err != nil {
		return err
	}
	p.to.Role = role
	return p.begin(ctx)
}

// fence ends the pause of a cut-over. A command that has written the role earlier can then neither
// set nor end one.
func (v *Version) fence(ctx context.Context) error {
	if err := v.setRole(ctx, v.Role); err != nil {
		return err
	}
	return v.Pauses.Remove(ctx, holder)
}

// hand is steps 2 to 4. c is nil if the heir resends.
func (p *Cutover) hand(ctx context.Context, c *cut) error {
	if c != nil {
		if err := c.compareWaiting(ctx); err != nil {
			return err
		}
		if err := c.closeGaps(ctx); err != nil {
			return err
		}
		if err := p.checkStores(ctx, c); err != nil {
			return err
		}
		if _, _, err := p.stop(ctx, p.to); err != nil {
			return err
		}
	}
	stopped, held, err := p.stop(ctx, p.from)
	if err == nil {
		err = p.passChosen(ctx, held.Offsets)
	}
	var starts pause.Offsets
	if err == nil && p.erased != nil {
		starts, err = p.prepareOutputs(ctx, held.Acks)
	}
	if err == nil && c != nil {
		err = c.check(ctx)
	} else if err == nil && p.atRest != nil {
		err = p.atRest(ctx)
	}
	if err != nil {
		return err
	}
	role := pause.Role{IsStarted: true, Of: p.from.Role.Of, Heir: p.To, HeirGeneration: p.to.Role.Generation + 1,
		Pause: stopped.ID, Starts: starts, Copied: p.from.Role.Copied, AlwaysCut: p.from.Role.AlwaysCut && c != nil}
	if !graph.IsDual(p.From) {
		role.Between = p.between
		for _, ack := range held.Acks {
			role.Between = ack.Between
		}
	}
	if err := p.from.setRole(ctx, role); err != nil {
		return err
	}
	return p.finish(context.WithoutCancel(ctx))
}

// prepareOutputs does the part of step 2 for which both versions must have stopped. It returns the
// giver's Role.Starts.
func (p *Cutover) prepareOutputs(ctx context.Context, acks []pause.Ack) (pause.Offsets, error) {
	var err error
	if p.Resends {
		err = p.erased.checkRetired(ctx)
	} else {
		err = p.erased.check(ctx, cluster.Written)
	}
	if err == nil {
		err = p.erased.pass(ctx)
	}
	if err == nil {
		err = p.openTables(ctx)
	}
	if err != nil {
		return nil, err
	}
	starts, err := p.r.endsOfOutputs(ctx, p.from, acks)
	if err != nil {
		return nil, err
	}
	return starts, p.tables.stage(ctx)
}

// passChosen tells `reconcile` of the heir which topics the giver has written with ToEach.
func (p *Cutover) passChosen(ctx context.Context, offsets cluster.GroupOffsets) error {
	list, err := control.AllChosen(ctx, p.from.Cluster, offsets)
	if err != nil {
		return err
	}
	return control.AddChosen(ctx, p.to.Cluster, list)
}

// stop waits for acknowledgements, since an instance that has missed this pause would go on when
// the lease expires.
func (p *Cutover) stop(ctx context.Context, v *Version) (x pause.Pause, h pause.Held, err error) {
	by := holder
	if p.verb == Restorer { // so that resume may end it, if this process dies before step 3
		by = Restorer
	}
	x, err = v.Pauses.Set(ctx, holder, pause.Request{Holder: by, NoDrain: true,
		Reason: fmt.Sprintf("cut-over from %s to %s; if both stay paused, run `%s` again", p.From, p.To, p.verb)})
	if err == nil {
		h, err = v.Pauses.Wait(ctx, x)
	}
	return x, h, err
}

// finish is step 4. If the heir is live already, it takes back an interrupted cut-over from there.
func (p *Cutover) finish(ctx context.Context) (err error) {
	p.Corrected, err = p.tables.commit(ctx)
	if err != nil {
		return fmt.Errorf("correct the table outputs: %w", err)
	}
	live := pause.Role{IsLive: true, IsStarted: true, Of: p.to.Role.Of, Copied: p.to.Role.Copied,
		AlwaysCut: p.to.Role.AlwaysCut && p.from.Role.AlwaysCut}
	if left, err := p.to.pause(ctx, holder); err != nil {
		return err
	} else if left != nil {
		live.Pause = left.ID // so that resume may end it, if this process dies before
	}
	if err := p.to.setRole(ctx, live); err != nil {
		return err
	}
	if err := p.to.Pauses.Remove(ctx, holder); err != nil || p.from.Role.Heir != "" || p.from.Role.Generation == 0 {
		return err
	}
	return p.from.fence(ctx)
}
