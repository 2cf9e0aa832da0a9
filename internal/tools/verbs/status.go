package verbs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/tools/output"
	"github.com/kolkstreams/kolk/internal/tools/overview"
	"github.com/kolkstreams/kolk/internal/tools/shell"
)

const (
	statusEvery = 2 * time.Second
	statusTasks = 20 // rows without --all
)

// statusVerb is one call of status.
type statusVerb struct {
	*Env
	reader     overview.Reader
	watch, all bool
}

const statusHelp = `Shows the whole application, from Kafka and from each instance. It also works when all are down.
With --instance it needs no broker, so it works through a forwarded port.

What needs attention comes first. Besides the notices of the instances, status reports:

  critical  a record that crashes instances, no broker, no instance (unless the name is retired),
            an unreachable instance, a task without an owner
  warning   a pause, a retired name, records that failed in the last ten minutes, lag that has risen
            for a minute, a store with over twice its expected keys, missing standbys, mixed builds
  info      a restore, an instance that has just left or cannot be queried, a hot key, a store with
            more than its expected keys, dropped records, a task that more instances would not help

Rates cover the last 5 to 10 seconds. The totals of rate and lag include repartition topics. Rates,
bottlenecks and the operators that wait for event time need package cli in the instances.

In the table of tasks, COMMITTED is empty without lag, and WAITING is empty while a task can take
records. RESTORE FORECAST is the time to restore a task into an empty directory. It is a guess until
the instance has measured a restore of such stores. A task is stalled while no broker answers its
instance, and closed once that has lost its place in the group.

Totals of dropped records are shown until seven days after the last drop. They leave out drops that
lose nothing, such as duplicates. They survive restarts, but not a reset or a restored savepoint.

In JSON, "pending" has the operators that wait for event time. A task has its totals of drops in
"lost". If it is a bottleneck, it also has "bottleneck", "load" and "awaited". A finding that more
instances would not help has the kind "scaling".

Exit codes: 0 all is well, 3 something needs attention, 4 instances or brokers do not respond.
A critical finding or a warning gives 3, and an info does not. Without these, an instance that has no
URL or refuses the token gives 4.`

func statusCommand(e *Env) *cobra.Command {
	v := &statusVerb{Env: e}
	cmd := &cobra.Command{
		Use: "status", Short: "Show what needs attention, and the instances, tasks and lag",
		Long: statusHelp,
	}
	at := instanceFlag(cmd)
	cmd.Flags().BoolVar(&v.watch, "watch", false, "show it again every two seconds; JSON has a line for each time")
	cmd.Flags().BoolVar(&v.all, "all", false, "list all tasks, and not only those that do not run or lag most")
	cmd.Flags().DurationVar(&v.reader.Within, "timeout", 10*time.Second, "how long brokers and instances may take")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case v.reader.Within <= 0:
			return exit(Usage, "--timeout is %v; give a time such as 10s", v.reader.Within)
		case v.watch && e.Out.Format == output.CSV:
			return exit(Usage, "--watch cannot print CSV; give --output json")
		case at.given != "":
			return v.fromInstance(cmd.Context(), at.given)
		}
		return v.fromKafka(cmd.Context())
	}
	return cmd
}

// command names the application's binary for the verbs that cmd/kolk lacks.
func (v *statusVerb) command(words ...string) string {
	e := *v.Env
	if e.Topology == nil && (words[0] == "run" || words[0] == "plan") {
		e.Program = shell.Quote(v.reader.Application)
	}
	return e.Command(words...)
}

func (v *statusVerb) fromInstance(ctx context.Context, given string) error {
	c, _, err := v.Settings()
	if err != nil {
		return err
	}
	base, err := baseURL(given, c.HTTP.TLS != nil)
	if err != nil {
		return err
	}
	return v.run(ctx, c.Application, serve.Config(c.HTTP), func() (*overview.Status, error) {
		return v.reader.FromInstance(ctx, base)
	})
}

func (v *statusVerb) fromKafka(ctx context.Context) error {
	t, err := v.Target()
	if err != nil {
		return err
	}
	var c *admin.Client
	err = v.run(ctx, t.Application, serve.Config(t.Given.HTTP), func() (_ *overview.Status, err error) {
		if c == nil {
			ctx, cancel := context.WithTimeout(ctx, v.reader.Within)
			defer cancel()
			if c, err = admin.Open(ctx, t.Admin()); err != nil {
				return v.reader.WithoutKafka(err), nil
			}
		}
		return v.reader.FromKafka(ctx, c), nil
	})
	if c != nil {
		c.Close()
	}
	return err
}

func (v *statusVerb) run(ctx context.Context, app string, c serve.Config, read func() (*overview.Status, error)) error {
	v.reader.Application, v.reader.HTTP, v.reader.Command = app, serve.NewClient(c), v.command
	defer v.reader.HTTP.Close()
	for v.Out.Err() == nil {
		s, err := read()
		if err = cmp.Or(ctx.Err(), err); err == nil {
			err = v.show(s)
		}
		switch {
		case !v.watch && err == nil:
			return statusVerdict(s)
		case !v.watch:
			return err
		case err != nil && ctx.Err() == nil:
			v.Out.Note("%v", err)
		}
		if !retry.Sleep(ctx, statusEvery) {
			return nil
		}
	}
	return v.Out.Err()
}

func statusVerdict(s *overview.Status) error {
	isUnknown := s.State == "unknown" && len(s.Instances) == 0
	switch {
	case isUnknown && !slices.ContainsFunc(s.Attention, func(a overview.Attention) bool { return a.Kind == "brokers" }):
		return exit(CannotTell, "the instances are not known")
	case isUnknown:
		return exit(CannotTell, "the brokers cannot be asked")
	case len(s.Attention) > 0 && s.Attention[0].Severity != notice.Info:
		return exit(Negative, "the application needs attention")
	case slices.ContainsFunc(s.Instances, func(in overview.Instance) bool { return in.State == "unknown" }):
		return exit(CannotTell, "not every instance can be asked")
	}
	return nil
}

func (v *statusVerb) show(s *overview.Status) error {
	raw, err := overview.Marshal(s)
	switch {
	case err != nil:
		return err
	case v.watch && v.Out.Format == output.JSON:
		return v.Out.JSONLine(json.RawMessage(raw))
	case v.watch && output.IsTerminal(v.Out.Stdout):
		v.Out.Raw("\x1b[H\x1b[2J") // clears the screen
	}
	return v.Out.Result(json.RawMessage(raw), func() {
		v.Out.Say("%s: %s at %s, %s, lag %v\n", shell.Line(cmp.Or(s.Application, "application")), s.State,
			s.At.Format(time.RFC3339), totalRate(s), v.lag(s.Lag, s.LagUnknown))
		for _, a := range s.Attention {
			text := fmt.Sprintf("%-8s  %s\n          To do: %s\n", strings.ToUpper(a.Severity),
				shell.Line(a.Subject+": "+a.Problem), shell.Line(a.Remedy))
			if a.Command != "" {
				text += "              " + shell.Line(a.Command) + "\n"
			}
			v.Out.Say("%s", text)
		}
		if len(s.Attention) == 0 {
			v.Out.Say("Nothing needs attention.\n")
		}
		if v.Out.Format == output.Text && len(s.Instances) > 0 { // CSV has room for one table
			table := v.Out.Table("instance", "state", "tasks", "standbys", "records/s", "lag", "version")
			for _, in := range s.Instances {
				table.Row(in.Name, in.State, in.Tasks, in.Standbys, statusRate(in, in.Rate), v.lag(in.Lag, in.LagUnknown),
					in.Version)
			}
			table.End()
			v.Out.Say("")
		}
		v.showTasks(s)
		v.showGlobals(s)
		v.showCopies(s)
		v.showSinks(s)
		v.showHeld(s)
		v.showSorting(s)
		v.showPending(s)
	})
}

// showGlobals lists the global tables that are behind their topics, or may be.
func (v *statusVerb) showGlobals(s *overview.Status) {
	isCurrent := func(st overview.Store) bool { return st.Lag == 0 && !st.LagUnknown }
	behind := slices.DeleteFunc(slices.Clone(s.Stores), isCurrent)
	if len(behind) == 0 || v.Out.Format != output.Text {
		return
	}
	v.Out.Say("")
	table := v.Out.Table("global table", "lag")
	for _, st := range behind {
		table.Row(st.Name, v.lag(st.Lag, st.LagUnknown))
	}
	table.End()
}

// lag marks a lag that the brokers have not told. CSV keeps its number, which scripts parse.
func (v *statusVerb) lag(n int64, isUnknown bool) any {
	switch {
	case !isUnknown || v.Out.Format != output.Text:
		return n
	case n == 0:
		return "unknown"
	}
	return fmt.Sprintf(">=%d", n)
}

// totalRate does not count an instance without package cli as idle.
func totalRate(s *overview.Status) string {
	if slices.ContainsFunc(s.Instances, func(in overview.Instance) bool { return in.Detail == "health" }) {
		return "rate unknown without cli.New or cli.Main"
	}
	if s.Rate > 0 && s.Rate < 1 { // light traffic must not look like none
		return fmt.Sprintf("%.1f records/s", s.Rate)
	}
	return fmt.Sprintf("%.0f records/s", s.Rate)
}

// statusRate leaves out a rate that the instance has not told.
func statusRate(in overview.Instance, rate float64) string {
	if in.Detail != "full" {
		return ""
	}
	return fmt.Sprintf("%.1f", rate)
}

// nonZero leaves a cell empty for a number that is not known.
func nonZero(n int64) any {
	if n == 0 {
		return nil
	}
	return n
}

func statusForecast(t overview.Task) string {
	text := (time.Duration(math.Ceil(t.RestoreForecastSeconds)) * time.Second).String()
	switch {
	case t.RestoreForecastSeconds == 0:
		return ""
	case !t.RestoreSpeedMeasured:
		return text + " (guess)"
	}
	return text
}

func (v *statusVerb) showTasks(s *overview.Status) {
	tasks, instances := slices.Clone(s.Tasks), make(map[string]overview.Instance)
	for _, in := range s.Instances {
		instances[in.ID] = in
	}
	if len(tasks) > statusTasks && !v.all && v.Out.Format == output.Text {
		last := map[string]int{"running": 1}
		slices.SortStableFunc(tasks, func(a, b overview.Task) int {
			return cmp.Or(last[a.State]-last[b.State], cmp.Compare(b.Lag, a.Lag),
				cmp.Compare(b.RestoreForecastSeconds, a.RestoreForecastSeconds))
		})
		tasks = tasks[:statusTasks]
		defer v.Out.Say("%d of %d tasks; --all lists the others.", len(tasks), len(s.Tasks))
	}
	table := v.Out.Table("task", "instance", "state", "records/s", "lag", "behind", "committed", "waiting",
		"disk bytes", "restore forecast")
	for _, t := range tasks {
		var committed []string
		for _, in := range t.Inputs {
			if in.Committed != nil && in.Lag > 0 {
				committed = append(committed, fmt.Sprintf("%s/%d@%d", in.Topic, in.Partition, *in.Committed))
			}
		}
		var behind any = time.Duration(t.LagSeconds) * time.Second
		if t.LagUnknown && t.LagSeconds == 0 && v.Out.Format == output.Text {
			behind = nil
		}
		owner := instances[t.Instance]
		table.Row(t.ID, owner.Name, t.State+overview.Progress(t), statusRate(owner, t.Rate), v.lag(t.Lag, t.LagUnknown),
			behind, strings.Join(committed, " "), t.Waiting, nonZero(t.DiskBytes), statusForecast(t))
	}
	table.End()
}

// showSinks lists the SQL sinks. Only the instances know their lag, each for its own partitions.
func (v *statusVerb) showSinks(s *overview.Status) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Nodes)), func(name string) bool {
		return !strings.HasPrefix(name, report.SinkPrefix)
	})
	if len(names) == 0 || v.Out.Format != output.Text {
		return
	}
	v.Out.Say("")
	table := v.Out.Table("SQL sink", "lag")
	for _, name := range names {
		n := s.Nodes[name]
		table.Row(strings.TrimPrefix(name, report.SinkPrefix), v.lag(n.Lag, n.LagUnknown || s.LagUnknown))
	}
	table.End()
}

// showHeld lists the clocks that are held back, the furthest behind first.
func (v *statusVerb) showHeld(s *overview.Status) {
	type row struct {
		task string
		overview.HeldClock
	}
	var rows []row
	for _, t := range s.Tasks {
		for _, c := range t.Held {
			rows = append(rows, row{t.ID, c})
		}
	}
	if len(rows) == 0 || v.Out.Format != output.Text {
		return
	}
	slices.SortStableFunc(rows, func(a, b row) int { return a.Time.Compare(b.Time) })
	if len(rows) > statusTasks && !v.all {
		defer v.Out.Say("%d of %d clocks; --all lists the others.", statusTasks, len(rows))
		rows = rows[:statusTasks]
	}
	v.Out.Say("")
	table := v.Out.Table("task", "clock of", "stream time", "behind", "held back by")
	for _, r := range rows {
		var behind any
		if !r.Time.IsZero() {
			behind = time.Duration(r.BehindSeconds) * time.Second
		}
		table.Row(r.task, s.Label(r.Node), r.Time, behind, r.By)
	}
	table.End()
}

// showSorting explains the sorting topics that the tables may name. Users know only the inputs.
func (v *statusVerb) showSorting(s *overview.Status) {
	if v.Out.Format != output.Text {
		return
	}
	gap := "\n"
	for _, topic := range slices.Sorted(maps.Keys(s.Sorting)) {
		var lag int64
		isNamed := false
		for _, t := range s.Tasks {
			isNamed = isNamed || strings.Contains(t.Waiting, topic) ||
				slices.ContainsFunc(t.Held, func(c overview.HeldClock) bool { return strings.Contains(c.By, topic) })
			for _, in := range t.Inputs {
				if in.Topic == topic {
					lag += in.Lag
				}
			}
		}
		if lag > 0 || isNamed {
			v.Out.Say("%sInput %s is sorted by event time in topic %s. The records that wait there count as lag: %v.",
				gap, shell.Line(s.Sorting[topic]), topic, v.lag(lag, s.LagUnknown))
			gap = ""
		}
	}
}

// showPending says why results may be missing although there is no lag.
func (v *statusVerb) showPending(s *overview.Status) {
	if len(s.Pending) == 0 || v.Out.Format != output.Text {
		return
	}
	v.Out.Say("\nWaiting for event time, in tasks without lag:")
	for _, p := range s.Pending {
		tasks := "1 task"
		if p.Tasks > 1 {
			tasks = fmt.Sprint(p.Tasks, " tasks")
		}
		v.Out.Say("Node %s (%s) %s", shell.Line(s.Label(p.Node)), tasks, p.WaitsFor())
	}
	if slices.ContainsFunc(s.Tasks, func(t overview.Task) bool { return len(t.Held) > 0 }) {
		v.Out.Say("A clock that is held back also waits for what holds it, even if such a record has come.")
	}
}
