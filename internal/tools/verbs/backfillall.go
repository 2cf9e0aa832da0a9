package verbs

import (
	"context"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/tools/backfill"
	"github.com/kolkstreams/kolk/internal/tools/output"
)

// backfillAll is the verb with --all. endProgress ends the progress bar.
func (v *backfillVerb) backfillAll(ctx context.Context, app string, p *backfill.Plan, endProgress func()) error {
	if !v.execute {
		err := p.Rehearse(ctx)
		endProgress()
		if err != nil {
			return err
		}
	}
	return v.Apply(p, func() { v.showPlanOfAll(app, p) }, func() error {
		err := p.Execute(ctx)
		endProgress()
		if err != nil || v.Out.Format == output.JSON {
			return err
		}
		v.showDifferences(p)
		v.suggestPastEvents(p)
		v.Out.Say("%s is paused, and still has the old state. To finish, stop all instances, and run: %s", app, p.Restore)
		return nil
	})
}

func (v *backfillVerb) showPlanOfAll(app string, p *backfill.Plan) {
	v.Out.Say("Recompute all state from %d offsets of the inputs, pause, and write it to the savepoint %s.",
		p.Offsets, p.Recomputed)
	for _, t := range p.Topics {
		v.Out.Say("Output %s gets %s.", t.Name, t.Gets)
	}
	if p.Savepoint != "" {
		v.Out.Say("The old state goes to the savepoint %s.", p.Savepoint)
	}
	v.Out.Say("%s then stays paused until you stop its instances, and restore the recomputed savepoint.", app)
	if !v.execute {
		v.Out.Say("These are the differences so far. Results that are under way count among them.")
		v.showDifferences(p)
		for _, why := range p.MayBeMissing {
			v.Out.Say("Not checked yet: %s.", why)
		}
		v.suggestPastEvents(p)
	}
}

// suggestPastEvents prints the command that also corrects the outputs whose events differ.
func (v *backfillVerb) suggestPastEvents(p *backfill.Plan) {
	var more []string
	for _, t := range p.Topics {
		if !t.IsCorrected && t.Unsent > 0 {
			more = append(more, t.Name)
		}
	}
	if len(more) == 0 {
		return
	}
	words := []string{"backfill", "--all"}
	add := func(flag string, values ...string) {
		for _, value := range values {
			if value != "" {
				words = append(words, flag, value)
			}
		}
	}
	add("--start", v.start)
	add("--send-past", slices.Concat(v.o.SendPast, more)...)
	add("--table", v.o.Tables...)
	add("--save", v.o.Save)
	if v.noSave {
		words = append(words, "--no-save")
	}
	if v.o.AllowsErasedHistory {
		words = append(words, "--allow-erased-history")
	}
	if v.o.MaxPause != defaultRepairPause {
		add("--max-pause", v.o.MaxPause.String())
	}
	topics, command := strings.Join(more, ", "), v.Command(append(words, "--execute")...)
	if v.execute {
		v.Out.Say("Not corrected: %s. If their consumers can take past results, run this first: %s", topics, command)
		return
	}
	v.Out.Say("If the consumers of %s can take past results, run: %s", topics, command)
}

func (v *backfillVerb) showDifferences(p *backfill.Plan) {
	table := v.Out.Table("Store", "Missing", "Wrong", "Surplus", "Right")
	for _, s := range p.Stores {
		if !s.IsInternal {
			table.Row(s.Name, s.Added, s.Changed, s.Deleted-s.Expired, s.Unchanged)
		}
	}
	table.End()
	for _, t := range p.Topics {
		switch {
		case !t.IsCompared:
			v.Out.Say("Output %s is neither compared nor corrected.", t.Name)
		case !t.IsCorrected:
			v.Out.Say("Results that %s lacks, or has with another value: %d.", t.Name, t.Unsent)
		case v.execute:
			v.Out.Say("Records sent to %s: %d.", t.Name, t.Sent)
		default:
			v.Out.Say("Records to send to %s: %d.", t.Name, t.Unsent)
		}
		v.showLeftovers(t)
		if t.Unmatched > 0 && !slices.Contains(v.o.Tables, t.Name) {
			v.Out.Say("If each of its keys is an id, --table %s deletes them with tombstones.", t.Name)
		}
		if t.Unknown > 0 {
			v.Out.Say("Keys of %s whose right values are not known: %d. Unless they are under way, --execute refuses "+
				"without --table %[1]s, which deletes them.", t.Name, t.Unknown)
		}
	}
	v.showLosses(p)
}
