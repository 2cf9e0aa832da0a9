package verbs

import (
	"context"
	"errors"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/batch"
	"github.com/kolkstreams/kolk/internal/tools/plan"
)

const aboutUntilEnd = `A batch job: --until-end

The run processes the input that is there at its start, sends the last windows and timeouts, and exits.
Newer records stay for the next run, and a second run over the same input sends nothing. At the end, it
prints how many records it has dropped. A record that was processed again after a failure counts again there.

Use this only for input that has ended, because further records for the closed windows are dropped as late.
Event time advances in the whole application, so a timer of 30 days in one branch expires a TTL of 7 days in
another. Wall-clock timers do not fire: what a processor holds for one is only sent in the next run.
TTLs, punctuators, timers that set themselves again and loops through a topic of your own do not make event
time advance further. So a window that only they have opened may stay open.

Windows that end after the start of the run are only closed with --allow-future. Their results are then dated
in the future, and MaxAhead can drop them in a task that has missed the run, as after a kill. To rule that
out, set a MaxAhead that reaches past those windows.

The run has no time limit. It waits for calls to services, for brokers, for open transactions in its inputs
and for attached SQL sinks, and it waits MaxIdle for an empty topic that the application itself writes. It
pauses the application at the end of the input, so it needs the ACLs of the command pause.

Several processes can share the job, and exit together. Running instances take part, and continue afterwards.
A process that finds more input than the first one runs after it, and its records are late for the windows
that the first has closed. A process also runs afterwards if only one of the two has --keep-open.

A nightly job: --until-end --keep-open

Windows, sessions and timeouts that later records may change stay open, and a later run sends them. Only
records advance event time, and CloseIdle does not count the time between runs.

Quiet partitions follow the newest record of the topics that the topology connects them with, but only up to
MaxIdle (at least 10 seconds) before the start of the run. Except with NewUnordered, the records of the last
MaxIdle stay for the next run, because earlier ones may still be on their way. So MaxIdle, which is the argument
of NewStrict, must cover your slowest producer. Otherwise that producer's records can be out of order or late in
the next run, a join can miss its rows, and timeouts can fire falsely.

Exit codes of --until-end

  0  The input is processed, and attached SQL sinks have caught up. --output json prints the offsets and the
     event time that were reached. With --keep-open, that is the time of the quiet partitions.
  1  The run has failed or was interrupted. Run it again, and it resumes. After a kill, it first waits 15 s.
  3  The input is processed, but kolk has seen wrong or lost results, in this run or in the five minutes before.
     To accept records that an operator drops, give it an OnDrop. docs/notices.md lists the other cases.
     Or the run is refused. A window ends after its start: add --keep-open or --allow-future. Or the application
     is paused or retired, or an instance runs too old a release of kolk.`

// batchMode returns the mode that the flags of run ask for.
func batchMode(untilEnd, allowsFuture, keepsOpen bool) (mode batch.Mode, err error) {
	switch {
	case allowsFuture && keepsOpen:
		err = exit(Usage, "--allow-future closes all windows, and --keep-open leaves them open; give only one")
	case allowsFuture && !untilEnd:
		err = exit(Usage, "--allow-future applies only to --until-end; give both, or neither")
	case keepsOpen && !untilEnd:
		err = exit(Usage, "--keep-open applies only to --until-end; give both, or neither")
	case allowsFuture:
		mode = batch.CloseAll
	case keepsOpen:
		mode = batch.KeepOpen
	}
	return mode, err
}

// runUntilEnd runs an instance as a batch job.
func (e *Env) runUntilEnd(ctx context.Context, t *Target, mode batch.Mode) error {
	drops := countDrops(&t.Given)
	if e.OwnMain != "" && t.Given.HTTP.Listen == "" {
		t.Given.HTTP.URL = "" // the program's server does not run during a command
	}
	app, err := e.newInstance(ctx, t)
	if err != nil {
		return err
	}
	// All input of a batch job is a backlog, and no notice of order comes in time for it.
	for _, line := range plan.DescribeOrder(t.Graph) {
		e.Out.Note("Order: %s", line)
	}
	err = e.runBatch(ctx, app, mode)
	// Also after an error, because the next run will not drop these records again.
	for _, line := range drops.lines(graph.GraphOf(t.Topology).Aliases()) {
		e.Out.Note("%s", line)
	}
	return err
}

func (e *Env) runBatch(ctx context.Context, app *kolk.App, mode batch.Mode) error {
	r, err := batch.Run(ctx, app, mode)
	if errors.Is(err, batch.ErrRefused) || errors.Is(err, pause.ErrRetired) || errors.Is(err, cluster.ErrOldMember) {
		return exitError{err, Negative}
	}
	if err != nil {
		return err
	}
	err = e.Out.Result(r, func() {
		if mode == batch.KeepOpen {
			e.sayKeptOpen(r)
			return
		}
		e.Out.Say("The input is processed, and all its results are committed.")
		if !r.EventTime.IsZero() {
			e.Out.Say("Event time is at %s. Further records for closed windows will be late.",
				r.EventTime.Format(time.RFC3339Nano))
		}
	})
	if err != nil || len(r.Wrong) == 0 {
		return err
	}
	for _, n := range r.Wrong { // without the problem, which may show keys
		e.Out.Note("Wrong results (%s): %s; %s", n.Kind, n.Subject, n.Remedy)
	}
	return exit(Negative, "results are wrong or missing; `reconcile` finds them")
}

// sayKeptOpen names no event time, because each clock has stopped at a time of its own.
func (e *Env) sayKeptOpen(r batch.Result) {
	extent := ""
	if !r.CutAt.IsZero() {
		extent = " up to " + r.CutAt.Format(time.RFC3339Nano) + " (MaxIdle before the start)"
	}
	e.Out.Say("The input is processed%s, and the results that are due are committed.", extent)
	if !r.EventTime.IsZero() {
		e.Out.Say("Windows and timeouts that later records may change stay open for the next run.")
	}
}
