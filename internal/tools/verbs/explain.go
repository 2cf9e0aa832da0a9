package verbs

import (
	"cmp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
)

func explainCommand(e *Env) *cobra.Command {
	var p period
	cmd := &cobra.Command{
		Use:         "explain STORE KEY",
		Short:       "Show the input records that made the value of a key, and those that were dropped",
		Long:        aboutExplain,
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
			case diff.Overall(x.Sent) == diff.Different:
				return exit(Negative, "the application has sent another result; to check all keys, run: %s",
					e.Command("reconcile"))
			case len(x.Doubts) > 0:
				return exit(CannotTell, "the input does not explain the application's value")
			case len(x.Differences) > 0:
				return exit(Negative, "the application has another value; to check all keys, run: %s",
					e.Command("reconcile", "--store", x.Store))
			case x.Unsent > 0:
				return exit(CannotTell, "expired windows were not compared; give a later --since, or compare the outputs: %s",
					e.Command("reconcile"))
			case x.Changes+x.Drops > 0 || x.MayHaveDrops:
				return nil
			case x.LacksRows:
				return exit(CannotTell, "a joined table has lost the rows of that time; give --start a later savepoint")
			case x.Unlisted > 0:
				return exit(CannotTell, "the recomputation drops records that the application has not dropped; "+
					"use the build that it runs")
			}
			return exit(Negative, "no record has changed the key %s of %s, and none was dropped", x.Key, x.Store)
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
	if x.Unlisted > 0 {
		why := "The application has counted fewer such drops."
		if x.LacksRows {
			why = "The rows that the application has joined may be gone."
		}
		e.Out.Say("Not listed: %d records that the recomputation drops. %s", x.Unlisted, why)
	}
	showSent(e, x)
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
	for _, why := range x.NotCompared {
		e.Out.Say("Not compared: %s.", why)
	}
	if x.IsConfirmed() && x.Changes > 0 && x.Expired == 0 {
		e.Out.Say("The application has the same value.")
	}
}

// showSent prints what the output topics have for expired windows.
func showSent(e *Env, x reconcile.Explanation) {
	for _, report := range x.Sent {
		if report.Verdict() == diff.Equal {
			e.Out.Say("For expired windows, %s has the same results: %d compared.", report.Name, report.Equal)
		}
		for _, r := range report.Rows {
			e.Out.Say("In %s at %s: the application sent %s, and the recomputation %s.", report.Name,
				r.Start.Format("2006-01-02T15:04:05.999Z"), cmp.Or(string(r.Got), "nothing"), cmp.Or(string(r.Want), "nothing"))
		}
	}
}
