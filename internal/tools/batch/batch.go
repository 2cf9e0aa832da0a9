// Package batch runs an application to the end of its input: the command "run --until-end".
//
// The process takes a leased pause at the present ends of the sources, and starts an instance. It
// moves the lease once for each progress.Round. All instances of the application run that round,
// stop, and report what remains. After the last round the process stops its instance, and then
// releases the lease.
//
// If the process is killed, the next run waits until that lease has expired. Tasks commit their
// round with their offsets, so a run over the same input resumes it.
//
// Several processes may run the command together. The first leads. The others work as plain
// instances and exit with it, or take over if its lease ends early. One that has found more input
// than the leader waits, and runs afterwards. So does one that disagrees with it about KeepOpen.
package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/notice"
)

// ErrRefused means that the job must not go on until the user has acted.
var ErrRefused = errors.New("cannot end the input")

// Mode says how far a job advances event time after it has read its input.
type Mode int

const (
	// ClosePast sends all results that wait. It refuses to pass the start of the run.
	ClosePast Mode = iota
	// CloseAll sends all results that wait, also those that are due in the future.
	CloseAll
	// KeepOpen is for an input that continues. It does not pass the newest record, and may leave the
	// last records unread: see awaitsProducers.
	KeepOpen
)

// Result describes a job that has finished.
type Result struct {
	// Ends has the offsets up to which the sources are processed.
	Ends pause.Offsets `json:"ends"`
	// CutAt is the time up to which they are processed; zero if the job has left no record unread.
	CutAt time.Time `json:"-"`
	// EventTime is how far event time was advanced; zero if no operator has a clock that has started.
	// With KeepOpen it bounds only the nudges of quiet tasks. Records may have moved clocks further.
	EventTime time.Time `json:"event_time,omitzero"`
	// Wrong has the notices that show wrong results.
	Wrong []notice.Notice `json:"-"`
}

// job is one call of Run.
type job struct {
	app      *kolk.App
	mode     Mode
	maxIdle  time.Duration
	maxAhead time.Duration
	graph    *graph.Graph
	log      *slog.Logger
	cluster  *cluster.Cluster
	pauses   *pause.Client

	ends    pause.Offsets
	endedAt time.Time    // ends includes all records that were written before, unless it is cut
	cutAt   time.Time    // see Result
	until   *int64       // see pause.Request
	lease   *pause.Lease // nil while another process leads
}

// Run runs an App that has not run yet until its present input is processed, and the results that
// the mode makes due are committed.
func Run(ctx context.Context, app *kolk.App, mode Mode) (Result, error) {
	settings := host.Of(app).Settings()
	c, err := cluster.New(settings.Cluster(pause.UntilEnd))
	if err != nil {
		return Result{}, err
	}
	defer c.Close()
	j := &job{app: app, mode: mode, maxIdle: settings.MaxIdle, maxAhead: settings.MaxAhead,
		graph: settings.Graph, log: settings.Log, cluster: c, pauses: pause.NewClient(c)}
	defer j.pauses.Close()
	defer j.release(ctx) // after the instance has stopped, or it would read past the ends
	var r Result
	began := time.Now()
	err = j.prepare(ctx)
	if err == nil {
		r, err = j.withInstance(ctx)
	}
	if err == nil {
		r.Wrong, err = j.findWrong(ctx, began)
	}
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return r, fmt.Errorf("stopped before the end of the input; run the command again to continue: %w", ctx.Err())
	}
	return r, err
}

// prepare sets the pause before the instance starts, unless another process has done so.
func (j *job) prepare(ctx context.Context) error {
	all, err := j.pauses.List(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	j.ends, err = j.pauses.SourceEnds(ctx, j.graph)
	if err != nil {
		return err
	}
	j.endedAt = time.Now()
	if slices.ContainsFunc(all, func(p pause.Pause) bool { return p.Lease == 0 }) {
		return fmt.Errorf("%w: %s is paused; resume it first", ErrRefused, j.cluster.Application)
	}
	err = j.awaitTransactions(ctx)
	if err != nil {
		return err
	}
	if j.awaitsProducers() {
		j.endedAt = began // a record that has arrived while the ends were taken may be behind them
		err = j.cutEnds(ctx)
		if err != nil {
			return err
		}
	}
	err = j.pauses.Prepare(ctx)
	if err != nil {
		return err
	}
	return j.awaitTurn(ctx)
}

// withInstance calls finish while the App runs.
func (j *job) withInstance(ctx context.Context) (Result, error) {
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	var failure error
	running.Go(func() {
		failure = j.app.Run(ctx)
		stop()
	})
	running.Go(func() { j.reportProgress(ctx) })
	r, err := j.finish(ctx)
	stop()
	running.Wait()
	return r, cmp.Or(failure, err)
}

// finish returns when this process or another has led the job to its end.
func (j *job) finish(ctx context.Context) (Result, error) {
	for {
		play := j.lead
		if j.lease == nil {
			play = j.follow
		}
		end, err := play(ctx)
		if err == nil {
			return j.announce(ctx, end)
		}
		if errors.Is(err, ErrRefused) && end.Round.Goal >= 0 {
			err = fmt.Errorf("%w (event time has already advanced up to %s, and the results so far are committed)",
				err, time.UnixMilli(end.Round.Goal).UTC().Format(time.RFC3339Nano))
		}
		if !errors.Is(err, pause.ErrEnded) {
			return Result{}, err
		}
		// The leader has died, or an outage has kept it from renewing its lease.
		j.release(ctx)
		err = j.claim(ctx)
		if err != nil {
			return Result{}, err
		}
	}
}

func (j *job) request(end *pause.End) pause.Request {
	return pause.Request{Holder: pause.UntilEnd, Reason: j.reason(), At: pause.Offsets{}, Others: j.ends,
		Until: j.until, End: end}
}

// reason is that of the job's pause. Processes compare it, so no release may change it.
func (j *job) reason() string {
	if j.mode == KeepOpen {
		return "run --until-end --keep-open processes the present input"
	}
	return "run --until-end finishes the present input"
}

// isCoveredBy reports whether the holder of a pause does all the work of this job.
func (j *job) isCoveredBy(p pause.Pause) bool {
	return p.Reason == j.reason() && len(shortOf(p.Others, j.ends)) == 0
}

// newLease makes a lease that is renewed until release, also while an interrupted instance drains.
func (j *job) newLease(ctx context.Context) {
	j.lease = j.pauses.NewLease(context.WithoutCancel(ctx), pause.UntilEnd)
}

func (j *job) release(ctx context.Context) {
	if j.lease != nil {
		j.lease.Release(ctx) // or it expires
		j.lease = nil
	}
}

// claim leaves the job with a lease if this process is to lead.
func (j *job) claim(ctx context.Context) error {
	if others, _ := j.pauses.OfHolder(pause.UntilEnd); len(others) > 0 {
		return nil
	}
	j.newLease(ctx)
	hasWon, err := j.lease.Claim(ctx, j.request(nil))
	if !hasWon {
		j.release(ctx)
	}
	return err
}

// follow waits until the leader is done. It returns pause.ErrEnded if there is none any more.
func (j *job) follow(ctx context.Context) (pause.End, error) {
	j.log.Info("another run --until-end holds the pause; working with it until it ends or its lease expires")
	// A job that was done before this one began may have had less input.
	wasAtWork := make(map[string]bool)
	for {
		others, changed := j.pauses.OfHolder(pause.UntilEnd)
		if len(others) == 0 {
			return pause.End{}, pause.ErrEnded
		}
		for _, p := range others {
			isDone := p.End != nil && p.End.IsDone
			if isDone && wasAtWork[p.Name] && j.isCoveredBy(p) {
				j.ends = p.Others
				return *p.End, nil
			}
			wasAtWork[p.Name] = !isDone
		}
		select {
		case <-ctx.Done():
			return pause.End{}, ctx.Err()
		case <-changed:
		}
	}
}

// announce says that the job is done. Each process keeps the tasks stopped with a lease of its own,
// because the leader may exit first.
func (j *job) announce(ctx context.Context, end pause.End) (Result, error) {
	r := Result{Ends: j.ends, CutAt: j.cutAt}
	if end.Round.Goal >= 0 {
		r.EventTime = time.UnixMilli(end.Round.Goal).UTC()
	}
	if j.lease == nil {
		j.newLease(ctx)
	}
	end.IsDone = true
	request := j.request(&end)
	request.NoDrain = true
	return r, j.lease.Post(ctx, request)
}
