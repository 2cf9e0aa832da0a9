package verbs

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/internal/tools/sheet"
)

// period has the flags that reconcile and explain share.
type period struct {
	reconcile.Options
	start, end, since, until, zone string
	format                         sheet.Format
}

func (p *period) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&p.start, "start", "", "recompute from the savepoint in this `directory`, and not from the first records")
	f.StringVar(&p.end, "end", "", "compare with the savepoint in this `directory`, and not with the present state")
	f.StringVar(&p.since, "since", "", "only windows and events that begin at this `time` or later")
	f.StringVar(&p.until, "until", "", "only windows and events that begin before this `time`")
	f.StringVar(&p.zone, "zone", "", "the time `zone` of times without one, as Europe/Berlin (default UTC)")
	toleranceFlag(cmd, &p.Tolerance)
}

func (p *period) parse() (err error) {
	if p.zone != "" {
		if p.format.Zone, err = time.LoadLocation(p.zone); err != nil {
			return exit(Usage, "--zone: %v; give a name such as UTC or Europe/Berlin", err)
		}
	}
	format := p.format
	for to, s := range map[*time.Time]string{&p.Since: p.since, &p.Until: p.until} {
		if s != "" {
			if *to, err = format.Time(sheet.Cell{Text: s}); err != nil {
				return exit(Usage, "--since or --until: %v", err)
			}
		}
	}
	if p.until != "" && !p.Since.Before(p.Until) {
		return exit(Usage, "--until must be later than --since")
	}
	if p.start != "" {
		p.Start, err = savepoint.Open(p.start)
	}
	if p.end != "" && err == nil {
		p.End, err = savepoint.Open(p.end)
	}
	return savepointExit(err)
}

// run completes the options, and calls f.
func (p *period) run(ctx context.Context, e *Env, f func(*admin.Client) error) error {
	if err := p.parse(); err != nil {
		return err
	}
	err := e.withAdmin(ctx, func(t *Target, c *admin.Client) error {
		defer e.limitMemory(t.Fit.Command())()
		if err := c.LimitFetches(t.Fit.Command()); err != nil {
			return err
		}
		bar := e.Out.Progress("recomputing")
		defer bar.End()
		p.Memory, p.Progress, p.Env, p.SharedOutputs = t.Fit.Command(), bar.Set, replayEnv(t), t.SharedOutputs
		return f(c)
	})
	if _, ok := errors.AsType[reconcile.MisuseError](err); ok {
		return exitError{err, Usage}
	}
	if errors.Is(err, reconcile.ErrCannotTell) {
		return exitError{err, CannotTell}
	}
	return err
}

// replayEnv returns the settings that a recomputation goes by.
func replayEnv(t *Target) engine.Env {
	return engine.Env{OnDecode: t.OnDecode, OnProcess: t.OnProcess, OnProduce: t.OnProduce, SkipRecords: t.SkipRecords,
		MaxIdle: int64(max(-1, min(t.MaxIdle, 0))), MaxAhead: t.MaxAhead.Milliseconds(),
		CloseIdle: t.CloseIdle.Milliseconds(), KeepsAborted: t.Guarantee == exactlyonce.AtLeastOnce}
}

type reconcileVerb struct {
	period
	file    reconcile.File
	columns []string
}

func reconcileCommand(e *Env) *cobra.Command {
	var v reconcileVerb
	cmd := &cobra.Command{
		Use:         "reconcile",
		Short:       "Compare stores and outputs with a recomputation, or with the file of a batch job",
		Long:        aboutReconcile,
		Annotations: needsTopology,
		RunE:        func(cmd *cobra.Command, _ []string) error { return v.reconcile(cmd.Context(), e) },
	}
	v.addFlags(cmd)
	f := cmd.Flags()
	f.StringSliceVar(&v.Stores, "store", nil, "compare the stores with these `names`, and not everything")
	f.StringSliceVar(&v.Topics, "topic", nil, "compare the output topics with these `names`, and not everything")
	tableFlag(cmd, &v.Tables)
	showFlag(cmd, &v.Show, 20, "differences of each store and topic")
	f.StringVar(&v.file.Name, "file", "", "compare with the CSV or JSON Lines at this `path`; - is standard input")
	f.StringArrayVar(&v.columns, "column", nil, "what a column has, as `NAME=FIELD`: key, start, value or a member")
	f.StringSliceVar(&v.file.Header, "header", nil, "the `names` of the columns, if the file has no header")
	f.StringVar(&v.format.Decimal, "decimal", "", "the decimal `mark` of the file: . or ,")
	f.StringVar(&v.format.Dates, "dates", "", "the `order` in dates such as 01/02/2026: dmy or mdy")
	return cmd
}

func tableFlag(cmd *cobra.Command, topics *[]string) {
	cmd.Flags().StringSliceVar(topics, "table", nil, "compare only the last value of each key in this `topic` of events")
}

func (v *reconcileVerb) check(e *Env) error {
	v.file.Columns = make(map[string]string)
	for _, c := range v.columns {
		name, field, ok := strings.Cut(c, "=")
		if v.file.Columns[name] = field; !ok {
			return exit(Usage, "--column %q names no field; write it as customer=key", c)
		}
	}
	switch {
	case !slices.Contains([]string{"", ".", ","}, v.format.Decimal):
		return exit(Usage, "--decimal must be . or ,")
	case !slices.Contains([]string{"", "dmy", "mdy"}, v.format.Dates):
		return exit(Usage, "--dates must be dmy or mdy")
	case v.file.Name == "" && len(v.columns)+len(v.file.Header)+len(v.format.Decimal) > 0:
		return exit(Usage, "--column, --header and --decimal describe a file; give --file")
	case v.file.Name == "":
		return e.mayRepeat("reconcile")
	case len(v.Tables) > 0:
		return exit(Usage, "--table is for a recomputation; leave out --table or --file")
	case len(v.Stores)+len(v.Topics) != 1:
		return exit(Usage, "a file is compared with one store or topic; give --store NAME or --topic NAME")
	}
	return nil
}

func (v *reconcileVerb) reconcile(ctx context.Context, e *Env) error {
	if err := v.check(e); err != nil {
		return err
	}
	if v.file.Reader = e.In; cmp.Or(v.file.Name, "-") != "-" {
		f, err := os.Open(v.file.Name)
		if err != nil {
			return exit(Usage, "--file: %v", err)
		}
		defer f.Close()
		v.file.Reader = f
	}
	var result reconcile.Result
	source := "input records"
	if err := v.run(ctx, e, func(c *admin.Client) (err error) {
		if v.file.Name == "" {
			result, err = reconcile.Recompute(ctx, c, v.Options)
			return err
		}
		v.file.Format, source = v.format, "rows of the file"
		result, err = reconcile.WithFile(ctx, c, v.Options, v.file)
		return err
	}); err != nil {
		return err
	}
	err := printReports(e, result.Reports)
	for _, why := range result.LeftOut {
		e.Out.Note("not compared: %s", why)
	}
	for _, note := range result.Notes {
		e.Out.Note("%s", e.hint(note))
	}
	if v.file.Name == "" && diff.Overall(result.Reports) == diff.Different {
		e.Out.Note("%s", v.advice(e, result))
	}
	if err == nil {
		var rows int64
		for _, r := range result.Reports {
			rows += r.Equal
		}
		e.Out.Say("equal: %d rows, from %d %s", rows, result.Records, source)
	}
	return err
}

// advice names the backfill that corrects what a recomputation has found.
func (v *reconcileVerb) advice(e *Env, found reconcile.Result) string {
	if !found.IsRepairable {
		return "Only surplus events differ, and no repair takes those back."
	}
	args, start := []string{"backfill", "--all"}, ""
	if found.LacksHistory {
		args, start = append(args, "--start", "SAVEPOINT"), " and a savepoint from before the bug"
	} else if v.start != "" {
		args = append(args, "--start", v.start)
	}
	for _, topic := range found.WrongEvents {
		args = append(args, "--send-past", topic)
	}
	for _, topic := range slices.Concat(v.Tables, found.WrongRows) {
		args = append(args, "--table", topic)
	}
	advice := "If this build is right, deploy it, and repair the results with `" + e.Command(args...) + "`" + start + "."
	if len(found.WrongRows) > 0 { // kolk has only guessed that these are tables
		advice += " Give --table only if consumers keep the last value of each key, and accept tombstones."
	}
	return advice
}
