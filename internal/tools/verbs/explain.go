package verbs

import (
	"cmp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
)

func explainCommand(e *Env) *cobra.Command {
	var p period
	cmd := &cobra.Command{
		Use:         "explain STORE KEY",
		Short:       "Show the input records that made the value of a key, and those that were dropped",
		Args:        cobra.ExactArgs(2),
		Annotations: needsTopology,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := e.mayRepeat("explain"); err != nil {
				return err
			}
			var x reconcile.Explanation
			p.Stores = args[:1]
			err := p.run(cmd.Context(), e, func(c *admin.Client) (err error) {
				x, err = reconcile.Explain(cmd.Context(), c, p.Options, args[1])
				return err
			})
			if err == nil {
				err = e.Out.Result(x, func() { showExplanation(e, x) })
			}
			switch {
			case err != nil:
				return err
			case len(x.Doubts) > 0:
				return exit(CannotTell, "the input does not explain the application's value")
			case len(x.Differences) > 0:
				return exit(Negative, "the application has another value; to see whether the order of records is the "+
					"cause, run: %s", e.Command("reconcile", "--store", x.Store))
			case x.Changes+x.Drops == 0:
				return exit(Negative, "no record has changed the key %s of %s, and none was dropped", x.Key, x.Store)
			}
			return nil
		},
	}
	p.addFlags(cmd)
	showFlag(cmd, &p.Show, 1000, "of the last records")
	cmd.ValidArgsFunction = e.completeStateStore
	return cmd
}

func showExplanation(e *Env, x reconcile.Explanation) {
	from, to := 2, 3 // the column of the window
	if slices.ContainsFunc(x.Steps, func(s reconcile.Step) bool { return !s.Start.IsZero() }) {
		to = from
	}
	t := e.Out.Table(slices.Delete([]string{"record", "time", "window", "old", "new", "dropped", "input"}, from, to)...)
	for _, s := range x.Steps {
		record, dropped := cmp.Or(s.Record, "(time has passed)"), s.Dropped
		if s.IsReleased {
			record = "after " + record
		}
		if dropped != "" {
			dropped += " at " + s.Label
		}
		t.Row(slices.Delete([]any{record, s.Time, s.Start, s.Old, s.New, dropped, s.Input}, from, to)...)
	}
	t.End()
	e.Out.Say("%d changes, %d dropped records", x.Changes, x.Drops)
	if hidden := x.Changes + x.Drops - int64(len(x.Steps)); hidden > 0 {
		e.Out.Say("The first %d are not shown: give --show 0, or --until.", hidden)
	}
	for _, r := range x.Differences {
		window := ""
		if !r.Start.IsZero() {
			window = r.Start.Format(", window 2006-01-02T15:04:05.999Z")
		}
		e.Out.Say("Partition %d%s: the application has %s, and the recomputation %s.", *r.Partition, window,
			cmp.Or(string(r.Got), "no row"), cmp.Or(string(r.Want), "no row"))
	}
	for _, why := range x.Doubts {
		e.Out.Say("A possible reason: %s", why)
	}
	if x.IsCompared && len(x.Differences) == 0 && x.Changes > 0 {
		e.Out.Say("The application has the same value.")
	}
}
