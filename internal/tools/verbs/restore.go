package verbs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
	"github.com/kolkstreams/kolk/internal/tools/migrate"
	"github.com/kolkstreams/kolk/internal/tools/replace"
	"github.com/kolkstreams/kolk/internal/tools/reset"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/spf13/cobra"
)

func restoreCommand(e *Env) *cobra.Command {
	var m migrate.Options
	var from, rows []string
	var assumed uint16
	var replaces bool
	retire := &retirement{Env: e}
	cmd := e.writes(&cobra.Command{
		Use: "restore [DIR]", Short: "Fill the empty topics of an application from a savepoint or from rows",
		Long: aboutRestore,
		Args: cobra.MaximumNArgs(1), Annotations: needsTopology,
		RunE: func(cmd *cobra.Command, args []string) error {
			if replaces && retire.isAsked {
				return exit(Usage, "--retire is for a new name, and --replace for the same one; give one of them")
			}
			ctx, s := cmd.Context(), new(savepoint.Savepoint)
			m.Funcs, m.Registers = e.Migrations, e.execute
			o, err := restoreOptions(m, from, rows)
			if err == nil && len(args) > 0 {
				s, err = savepoint.Open(args[0])
			} else if err == nil && len(rows) == 0 {
				err = exit(Usage, "give the directory of a savepoint, or --rows STORE=FILE")
			}
			if err != nil {
				return savepointExit(err)
			}
			return savepointExit(e.withAdmin(ctx, func(t *Target, c *admin.Client) error {
				bar := e.Out.Progress("restoring")
				o.Progress, o.Assumed, o.IsHeir = bar.Set, int32(assumed), retire.isAsked
				notes := readTablesWhole(c.Resolved(), s, rows, &o)
				prepare := replace.Prepare
				if replaces && assumed == 0 { // --assume-partitions does not look at the old state
					prepare = replace.Options{Reset: e.withPatience(t, reset.Options{}), IsDryRun: !e.execute}.Prepare
				}
				plan, err := prepare(ctx, c, s, o)
				if err != nil {
					return err
				}
				plan.Notes = append(plan.Notes, notes...)
				mustDelete, err := noteRisks(ctx, plan)
				if err != nil {
					return err
				}
				defer retire.close()
				if err := retire.plan(ctx, t, plan); err != nil {
					return err
				}
				if assumed > 0 && !e.execute {
					return e.showDryRestore(plan, "Grow the inputs, and restore without --assume-partitions.")
				}
				if err := replace.CheckStopped(plan); err != nil { // exit code 0 promises scripts that --execute can follow
					return cmp.Or(e.showDryRestore(plan, "Stop all instances, and add --execute to do this."), err)
				}
				return e.Apply(plan, func() { e.showRestore(plan) }, func() error {
					if assumed > 0 { // before --retire pauses the application, which may run
						return savepoint.ErrAssumed
					}
					err := retire.around(ctx, func() error {
						defer bar.End()
						return plan.Execute(ctx)
					})
					if err == nil {
						e.sayRestored(c.Application, mustDelete)
					}
					return err
				})
			}))
		},
	})
	retire.flag(cmd)
	f := cmd.Flags()
	f.BoolVar(&replaces, "replace", false, "after all checks, delete the offsets and state that the application has")
	f.StringSliceVar(&from, "from", nil, "`where` inputs resume: "+restoreFromForms)
	f.StringSliceVar(&m.Convert, "convert", nil, "apply cli.ConvertValues to this `store`")
	f.StringSliceVar(&m.ByKey, "by-key", nil, "this `store` of a processor has the keys of its records")
	f.StringArrayVar(&rows, "rows", nil, "replace the rows of a store by JSON Lines: `STORE=FILE`")
	f.StringSliceVar(&m.AllowEmpty, "allow-empty", nil, "the file of this `store` may have no rows")
	f.Uint16Var(&assumed, "assume-partitions", 0, "only check whether the state could move to `n` partitions")
	return cmd
}

func restoreOptions(m migrate.Options, from, rows []string) (o savepoint.RestoreOptions, err error) {
	m.Rows = make(map[string]string)
	for _, arg := range rows {
		store, file, _ := strings.Cut(arg, "=")
		if file == "" || m.Rows[store] != "" {
			return o, exit(Usage, "--rows %q: give STORE=FILE, once for each store", arg)
		}
		m.Rows[store] = file
	}
	for _, arg := range from {
		f, err := savepoint.ParseFrom(arg)
		if err != nil {
			return o, exit(Usage, "--from %q: %w; give %s", arg, err, restoreFromForms)
		}
		o.From = append(o.From, f)
	}
	o.Migrate, o.Variant = m.Apply, m.Variant()
	return o, nil
}

// readTablesWhole keeps a --from without a topic away from the tables that would stay empty.
func readTablesWhole(g *graph.Graph, s *savepoint.Savepoint, rows []string, o *savepoint.RestoreOptions) (
	notes []string) {
	flow := graph.NewFlow(graph.Parents|graph.Repartitions, g.Subs...)
	isLoaded := func(n *graph.Node) bool { // a file has its results
		return slices.ContainsFunc(rows, func(arg string) bool { return strings.HasPrefix(arg, n.WrittenStore+"=") })
	}
	names := func(topic string) bool {
		return slices.ContainsFunc(o.From, func(f savepoint.From) bool { return f.Topic == topic && !f.IsOffset })
	}
	for _, sub := range g.Subs {
		for _, in := range sub.Inputs {
			fills, _ := fillsTable(flow, in)
			if _, was := s.Source(sub, in); was == 0 && !in.IsInternal() && names("") && !names(in.Name) &&
				fills && !slices.ContainsFunc(flow.Downstream(nil, in.Node), isLoaded) {
				o.From = append([]savepoint.From{{Topic: in.Name}}, o.From...)
				notes = append(notes, in.Name+" fills a table that gets no rows, so it is read from its beginning.")
			}
		}
	}
	return notes
}

// noteRisks adds to a plan what the operator has to look after.
func noteRisks(ctx context.Context, p *savepoint.Plan) (mustDeleteDirs bool, err error) {
	noteLetters(ctx, p)
	noteAnswersOfRestore(p)
	return noteOldDirs(ctx, p.Client, &p.Notes)
}

// noteLetters adds to a plan the dead letters whose records would be missing, or count twice.
func noteLetters(ctx context.Context, p *savepoint.Plan) {
	s, ends := p.Savepoint, make(map[string][]int64)
	for _, name := range p.Client.DeadLetters {
		for t, i := s.Topic(name), int32(0); i < t.Count(); i++ {
			ends[t.ID] = append(ends[t.ID], t.Partitions[i].End)
		}
	}
	if p.IsDone || p.IsRepair {
		return
	}
	isInput := func(topic string) bool { return s.Topic(topic) != nil && s.Topic(topic).Role == savepoint.Input }
	unread := func(topic string, partition int32) (from, end int64) {
		if t := s.Topic(topic); partition < t.Count() {
			return t.Partitions[partition].Next, t.Partitions[partition].End
		}
		return 0, 0
	}
	unprocessed := make(map[string][]int64)
	for _, x := range p.Positions {
		from, err := p.Unprocessed(ctx, x)
		if err != nil {
			p.Note("The dead letters are not checked: %v.", err)
			return
		}
		unprocessed[x.Topic] = from
	}
	reads := func(topic string, partition int32, offset int64) bool {
		from, ok := unprocessed[topic]
		return ok && (int(partition) >= len(from) || from[partition] <= offset)
	}
	lacking, doubled, later, err := dlq.AtSavepoint(ctx, p.Client, s.Application, s.Created, ends, isInput, unread, reads)
	if err != nil {
		p.Note("The dead letters are not checked: %v.", err)
	}
	lacking = slices.DeleteFunc(lacking, func(id string) bool { return slices.Contains(p.Resent, id) })
	if n := len(lacking); n > 0 {
		p.Note("The savepoint lacks the records of %d dead letters, such as %s, and they are not read again. Use a "+
			"savepoint of %s from after their replay, or produce them again.", n, lacking[0], s.Application)
	}
	if len(doubled) > 0 {
		p.Note("The inputs have %d records from after the savepoint, and copies from `dlq replay` that tasks cannot tell "+
			"from new records. Unless they still fail, they count twice. To leave them out, start with `run --skip %s`",
			len(doubled), strings.Join(doubled, ","))
	}
	if len(later) > 0 {
		p.Note("%s has %d dead letters from after the savepoint, such as %s. %s reads their records itself, so do not "+
			"replay them.", s.Application, len(later), later[0], p.Application)
	}
}

const restoreFromForms = "[TOPIC=]earliest, latest, saved or a time, or TOPIC/PARTITION@OFFSET"

func offsetList(all []int64) string { return strings.Trim(fmt.Sprint(all), "[]") }

func (e *Env) sayRestored(app string, mustDeleteDirs bool) {
	if mustDeleteDirs {
		e.Out.Say("%s is restored. %s Then start it with: %s", app, oldDirsComeBack, e.Command("run"))
	} else {
		e.Out.Say("%s is restored. Start it with: %s", app, e.Command("run"))
	}
}

// showDryRestore prints a plan that needs another step before --execute.
func (e *Env) showDryRestore(p *savepoint.Plan, step string) error {
	return e.Out.Result(applied{Plan: p}, func() {
		e.showRestore(p)
		e.Out.Say("Nothing was changed. %s", step)
	})
}

func (e *Env) showRestore(p *savepoint.Plan) {
	if p.IsDone {
		e.Out.Say("This restore has finished before.")
		return
	}
	counts := func(was, now int32) string {
		if was == 0 || was == now {
			return fmt.Sprint(now)
		}
		return fmt.Sprint(was, " to ", now)
	}
	table := e.Out.Table("Topic", "Partitions", "Action")
	for _, in := range p.Positions {
		if in.Offsets != nil {
			table.Row(in.Topic, counts(in.Was, in.Partitions),
				fmt.Sprintf("resume at offsets %s, %d before the end", offsetList(in.Offsets), in.Unread))
		}
	}
	for _, f := range p.Fills {
		table.Row(f.Topic, counts(f.Was, f.Partitions),
			strings.Join(append([]string{fmt.Sprintf("write %d records", f.Records)}, f.Changes...), ", "))
	}
	table.End()
	if len(p.Deleted) > 0 {
		e.Out.Say("The present state of %s is deleted first: its offsets, and the topics %s.", p.Application,
			strings.Join(p.Deleted, ", "))
		if !slices.Contains(p.Notes, oldDirsComeBack) {
			e.Out.Say(oldDirsAreSetAside)
		}
	}
	if p.IsRepeated {
		e.Out.Say("An earlier restore has not finished. Its changelogs are deleted first.")
	}
	for _, note := range p.Notes {
		e.Out.Say("%s", e.hint(note))
	}
}
