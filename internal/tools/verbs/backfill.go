package verbs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/instance/buildinfo"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/tools/backfill"
	"github.com/kolkstreams/kolk/internal/tools/output"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

const (
	defaultBackfillPause = 2 * time.Minute
	// defaultRepairPause is for --all, whose pause grows with all state, and lasts until its restore
	// anyway. The brokers allow no longer transaction by default.
	defaultRepairPause = 15 * time.Minute
)

type backfillVerb struct {
	*Env
	o      backfill.Options
	start  string
	noSave bool
}

func backfillCommand(e *Env) *cobra.Command {
	v := &backfillVerb{Env: e}
	cmd := e.writes(&cobra.Command{
		Use: "backfill {STORE... | --all}", Short: "Recompute stores, or all state, from the history of the inputs",
		Long: aboutBackfill,
		Args: cobra.ArbitraryArgs, Annotations: needsTopology,
		RunE: func(cmd *cobra.Command, stores []string) error {
			v.o.Stores = stores
			if v.o.All && !cmd.Flags().Changed("max-pause") {
				v.o.MaxPause = defaultRepairPause
			}
			err := v.backfill(cmd.Context())
			if errors.Is(err, recompute.ErrCannotTell) {
				return exitError{err, Negative}
			}
			return savepointExit(err)
		},
	})
	f := cmd.Flags()
	f.BoolVar(&v.o.All, "all", false,
		"repair a wrong function: correct the outputs, and recompute all state into a savepoint")
	f.StringSliceVar(&v.o.Tables, "table", nil,
		"with --all, correct the last value of each key in this `topic` of events, also with tombstones")
	f.StringVar(&v.start, "start", "", "recompute from the savepoint in this `directory`, and not from the first records")
	consentFlags(cmd, &v.o.Consent)
	f.StringSliceVar(&v.o.SendPast, "send-past", nil,
		"send this `topic` the past events and final results that it lacks, or has with another value")
	f.StringVar(&v.o.Save, "save", "", "write the savepoints below this `directory` (default .)")
	f.BoolVar(&v.noSave, "no-save", false, "write no savepoint of the old state")
	f.DurationVar(&v.o.MaxPause, "max-pause", defaultBackfillPause,
		"give up, and resume, if the pause takes longer; with --all, the default is 15m")
	return cmd
}

// consentFlags adds the flags of the commands that rebuild state from the inputs.
func consentFlags(cmd *cobra.Command, c *recompute.Consent) {
	cmd.Flags().BoolVar(&c.AllowsMissingHistory, "allow-missing-history", false,
		"accept short totals, and windows whose history may be missing")
	cmd.Flags().BoolVar(&c.AllowsErasedHistory, "allow-erased-history", false,
		"let the records of erased keys count again where that cannot be prevented")
}

func (v *backfillVerb) backfill(ctx context.Context) error {
	switch {
	case v.o.All == (len(v.o.Stores) > 0):
		return exit(Usage, "give either the names of stores or --all")
	case v.o.All && v.o.AllowsMissingHistory:
		return exit(Usage, "--all needs the whole history; give --start a savepoint in place of --allow-missing-history")
	case !v.o.All && len(v.o.Tables) > 0:
		return exit(Usage, "--table needs --all")
	case slices.ContainsFunc(v.o.Tables, func(topic string) bool { return slices.Contains(v.o.SendPast, topic) }):
		return exit(Usage, "give a topic either to --table or to --send-past")
	case v.noSave && v.o.Save != "" && !v.o.All:
		return exit(Usage, "give --save or --no-save, not both")
	case v.o.MaxPause < time.Second:
		return exit(Usage, "--max-pause must be at least 1s")
	}
	err := v.mayRepeat("backfill")
	if err == nil && v.start != "" {
		v.o.Start, err = savepoint.Open(v.start)
	}
	if err != nil {
		return err
	}
	return v.withAdmin(ctx, func(t *Target, c *admin.Client) error {
		o := v.o
		o.Memory, o.Env, o.SharedOutputs, o.MinFreeDisk = t.Fit.Command(), replayEnv(t), t.SharedOutputs, t.MinFreeDisk
		o.MaxIdle, o.Build = t.MaxIdle, buildinfo.Stamp()
		defer v.limitMemory(o.Memory)()
		err := c.LimitFetches(o.Memory)
		if err != nil {
			return err
		}
		// Each run has its own savepoints, so that the same command can be repeated.
		now := time.Now().UTC().Format("20060102T150405.000")
		newDir := func(kind string) string {
			prefix := filepath.Join(v.o.Save, c.Application+kind)
			if v.execute {
				savepoint.RemoveUnfinished(prefix)
			}
			return prefix + now
		}
		o.Save = ""
		if !v.noSave {
			o.Save = newDir("-before-backfill-")
		}
		if o.All {
			o.Recomputed = newDir("-recomputed-")
			o.Restore = v.Command("savepoint", "restore", o.Recomputed, "--replace", "--execute")
		}
		bar := v.Out.Progress("recomputing")
		o.Progress = bar.Set
		o.Note = func(format string, args ...any) {
			bar.End()
			v.Out.Note(format, args...)
		}
		plan, err := backfill.Prepare(ctx, c, o)
		if err != nil {
			return err
		}
		defer plan.Close()
		if o.All {
			return v.backfillAll(ctx, c.Application, plan, bar.End)
		}
		return v.Apply(plan, func() { v.showPlan(plan) }, func() error {
			known := describeHistory(plan)
			err := plan.Execute(ctx)
			bar.End()
			if err == nil && v.Out.Format != output.JSON {
				v.showHistory(plan, known)
				v.showResult(plan)
			}
			return err
		})
	})
}

func (v *backfillVerb) showPlan(p *backfill.Plan) {
	var names []string
	for _, s := range p.Stores {
		names = append(names, s.Name)
	}
	v.Out.Say("Recompute %d offsets of the inputs, pause, and replace: %s.", p.Offsets, strings.Join(names, ", "))
	for _, t := range p.Topics {
		v.Out.Say("Output %s gets %s.", t.Name, t.Gets)
	}
	for _, out := range p.Uncorrected {
		v.Out.Say("Output %s is not corrected, because it is not downstream of these stores. If it is wrong too, %s.",
			out.Name, v.hint(out.Step))
	}
	v.showHistory(p, nil)
	for _, why := range p.MayBeMissing {
		if v.o.AllowsMissingHistory {
			v.Out.Say("Accepted if --execute finds it: %s.", why)
		} else {
			v.Out.Say("Not checked yet: %s.", why)
		}
	}
	if v.o.AllowsMissingHistory && len(p.MayBeMissing) > 0 {
		v.Out.Say("If it finds one, right values may be overwritten with wrong ones in any of these stores and outputs.")
	}
	if n := len(p.Corrections); n > 0 {
		v.Out.Say("Corrections in the journal: %d. Erasures are repeated where their keys are found; "+
			"values of `state set` are recomputed.", n)
	}
	if p.Savepoint != "" {
		v.Out.Say("The old state goes to the savepoint %s.", p.Savepoint)
	}
	if !v.execute {
		v.Out.Say("To see the differences first, run `%s`.", v.Command(p.Preview()...))
	}
}

// showHistory prints the lines about missing history, except those that were printed before.
func (v *backfillVerb) showHistory(p *backfill.Plan, known []string) {
	for _, line := range describeHistory(p) {
		if !slices.Contains(known, line) {
			v.Out.Say("%s", line)
		}
	}
}

// describeHistory says what is missing, what is kept for that reason, and what is put at risk.
func describeHistory(p *backfill.Plan) (lines []string) {
	for _, why := range p.MissingHistory {
		lines = append(lines, "Accepted: "+why+".")
	}
	var atRisk []string
	describe := func(k backfill.Keeping, name, results, before string) {
		if k.IsAtRisk && !slices.Contains(atRisk, name) { // an output may have the name of its store
			atRisk = append(atRisk, name)
		}
		if k.KeepsUnmatched {
			lines = append(lines, fmt.Sprintf("Kept: keys of %s that the recomputation lacks, because %s. "+
				"--allow-missing-history deletes them.", name, strings.Join(k.KeptBecause, ", and ")))
		}
		if k.KeptBefore == 0 {
			return
		}
		kept := "all " + results
		if k.KeptBefore != engine.Never {
			kept = results + before + time.UnixMilli(k.KeptBefore).UTC().Format("2006-01-02T15:04:05.000Z")
		}
		// Scripts look for "Kept:" to learn that a repair is incomplete, so a new store has it too.
		line := fmt.Sprintf("Kept: %s, because %s.", kept, strings.Join(k.KeptBecause, ", and "))
		if k.IsOfNewStore() && !k.GetsCutWindows {
			line += " They are older than their store, so they are not filled."
		}
		lines = append(lines, line)
		if k.GetsCutWindows {
			lines = append(lines, "Those of them that are older than their store get partial values in "+name+".")
		}
	}
	for _, s := range p.Stores {
		describe(s.Keeping, s.Name, "windows of "+s.Name, " that begin before ")
	}
	for _, t := range p.Topics {
		describe(t.Keeping, t.Name, "results in "+t.Name, " from before ")
	}
	if len(atRisk) > 0 {
		lines = append(lines, "Right values may be overwritten with wrong ones in: "+strings.Join(atRisk, ", ")+".")
	}
	return lines
}

func (v *backfillVerb) showResult(p *backfill.Plan) {
	table := v.Out.Table("Store", "Added", "Changed", "Deleted", "Unchanged")
	for _, s := range p.Stores {
		deleted := s.Deleted
		if v.Out.Format == output.Text { // CSV has the number of JSON
			deleted -= s.Expired
		}
		table.Row(s.Name, s.Added, s.Changed, deleted, s.Unchanged)
	}
	table.End()
	for _, s := range p.Stores {
		if s.Expired > 0 {
			v.Out.Say("Rows of %s that had expired already, and were removed from its changelog: %d.", s.Name, s.Expired)
		}
		v.showKept("Rows of "+s.Name, &s.Keeping, s.Kept, s.Absent)
	}
	for _, t := range p.Topics {
		v.Out.Say("Records sent to %s: %d.", t.Name, t.Sent)
		v.showKept("Results in "+t.Name, &t.Keeping, t.Kept, t.Absent)
		v.showLeftovers(t)
	}
	v.showLosses(p)
	v.Out.Say("The stores are replaced. The pause took %v.", time.Duration(p.PausedMs)*time.Millisecond)
}

// showLeftovers counts the differences that no correction mends.
func (v *backfillVerb) showLeftovers(t *backfill.TopicReport) {
	if t.Withheld > 0 {
		v.Out.Say("Records withheld from %s, because of erased keys: %d.", t.Name, t.Withheld)
	}
	if t.Unchecked > 0 {
		v.Out.Say("Results that %s does not get, because retention or compaction may have removed them there: %d.",
			t.Name, t.Unchecked)
	}
	if t.Unmatched > 0 {
		v.Out.Say("Records that stay in %s, although the recomputation lacks them: %d.", t.Name, t.Unmatched)
	}
}

// showLosses prints what the recomputation has dropped, and what has become of corrected keys.
func (v *backfillVerb) showLosses(p *backfill.Plan) {
	for _, node := range slices.Sorted(maps.Keys(p.Dropped)) {
		for _, reason := range slices.Sorted(maps.Keys(p.Dropped[node])) {
			v.Out.Say("Records dropped as %s at %s: %d.", reason, node, p.Dropped[node][reason])
		}
	}
	for _, entries := range byCommand(p.Corrections) {
		v.Out.Say("%s", describeCorrection(entries, p.Stores))
	}
	if len(p.Corrections) > 0 {
		v.Out.Say("Results under other keys may include records of erased keys (docs/backfill.md#erased-keys).")
	}
}

// showKept counts what differs from the recomputation in the windows that were not replaced. A new
// store has kept only the rows that it had.
func (v *backfillVerb) showKept(what string, k *backfill.Keeping, kept, absent int64) {
	if k.IsOfNewStore() && absent > 0 {
		v.Out.Say("%s that are left out, because their history may be incomplete: %d.", what, absent)
		kept -= absent
	}
	if kept > 0 {
		v.Out.Say("%s that were kept, although the recomputation differs: %d.", what, kept)
	}
}

// byCommand groups the entries of the journal by the command that has made them, the oldest first.
func byCommand(all []*backfill.Correction) (groups [][]*backfill.Correction) {
	index := make(map[string]int)
	for _, c := range all {
		i, isKnown := index[c.Command()]
		if !isKnown {
			i = len(groups)
			index[c.Command()] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], c)
	}
	return groups
}

// describeCorrection says in one line what has become of the key of one command.
func describeCorrection(entries []*backfill.Correction, replaced []*backfill.StoreReport) string {
	outcomes := make(map[string]string) // by store
	for _, c := range entries {
		maps.Copy(outcomes, c.Outcomes)
	}
	for _, c := range entries {
		isReplaced := slices.ContainsFunc(replaced, func(s *backfill.StoreReport) bool { return s.Name == c.Store })
		if isReplaced && outcomes[c.Store] == "" {
			outcomes[c.Store] = "was not found"
		}
	}
	stores := make(map[string][]string) // by outcome
	for _, store := range slices.Sorted(maps.Keys(outcomes)) {
		stores[outcomes[store]] = append(stores[outcomes[store]], store)
	}
	var parts []string
	for _, outcome := range slices.Sorted(maps.Keys(stores)) {
		parts = append(parts, outcome+" in "+strings.Join(stores[outcome], ", "))
	}
	first := entries[0]
	what := "erased"
	if first.Op == correction.Set {
		what = "set in " + first.Store
	}
	what += " at " + first.Time.UTC().Format(time.RFC3339)
	if first.Reason != "" {
		what += fmt.Sprintf(" (reason %q)", first.Reason)
	}
	return fmt.Sprintf("The key that was %s %s.", what,
		cmp.Or(strings.Join(parts, ", and "), "was not found in the replaced stores"))
}
