package verbs

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/tools/plan"
)

// uncheckedSinks says nothing against the build. So the text has it as a plain line, and only JSON
// has it among the notices.
var uncheckedSinks = plan.Notice{Subject: "SQL sinks", Problem: "their columns were not checked",
	Remedy: "add --sinks, which calls the service's Setup"}

const aboutPlan = `Plan runs the checks of a start against the cluster: topics, offsets, formats, JSON types and
schemas. It changes nothing and needs only read ACLs, and the old build may keep running.

Each store gets a verdict:

  kept       It keeps its rows.
  converted  It keeps its rows, and reads the old ones through serde.Converted.
  new        It starts empty, or is filled from a topic that was not read before.
  refused    It does not fit its state.
  removed    This build does not have it. Its changelog stays, and its local rows go after a day.
  unchecked  The start would fail before it got to this store.

Plan also decodes the newest values of each changelog partition, except in the internal stores of
operators. If one fails, the store is refused: an instance would start, but exit at that row.

These lines can follow:

  Settings:  the delay, and the values that follow from it
  Order:     tables that are loaded first, and results that can depend on the order of arrival
  Wait:      each topic that is sorted, the operators that need it, and how to do without the wait
  Delay:     how long an operator upstream can hold back final results and timers; such waits add
             up, on top of a window's grace period
  Repairs:   how much history the inputs keep for a backfill
  Warning:   shapes and settings that can give wrong results
  Notice:    what the deploy costs, such as the records in a removed operator or a refused rollback,
             and other findings, such as another writer or keys in the wrong partitions

Plan cannot see that a function has changed, and can miss a removed buffer that has custom serdes.
It does not check state directories, global tables, Init of processors, the size of offset
metadata, or whether the previous build can read a new Avro or Protobuf schema. It assumes that
instances may create topics, raise their limits and register schemas.

Plan samples the keys of the inputs of joins and stores, as a start does. If many keys prove that
the inputs do not meet, it refuses the build, and names the line to add. It only warns of a few
misplaced keys, of a partitioner that it does not know, and of a topic that has probably been given
more partitions. The sample leaves out topics with PartitionedBy or PartitionedByKey.

--sinks checks the SQL sinks, and runs neither them nor the application. For an upsert it compares
the names of the columns, which needs SELECT on the table. For sqlsink.New it prepares the
statements. The build is refused if Setup or such a check fails.

The exit code is 3 if the build is refused. It is 4 if the recorded JSON types cannot be read, or
if --sinks finds none in Setup although the application has some. Warnings and notices do not
change it.`

func planCommand(e *Env) *cobra.Command {
	var sinks bool
	cmd := &cobra.Command{
		Use: "plan", Short: "Say whether this build can start, and what becomes of each store", Annotations: needsTopology,
		Long: aboutPlan,
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := e.Target()
			if err != nil {
				return err
			}
			p, err := plan.Make(cmd.Context(), t.Admin(), t.AllowMovedOffsets, t.SharedOutputs...)
			if err != nil {
				return err
			}
			if t.Guarantee == exactlyonce.AtLeastOnce {
				for _, n := range upgrade.AtLeastOnceNotices(t.Graph) {
					p.Notices = append(p.Notices, plan.Notice{Subject: n.Subject, Problem: n.Problem, Remedy: n.Remedy})
				}
			}
			if sinks {
				e.checkSinks(cmd.Context(), t, p)
			} else if p.HasSinks {
				p.Notices = append(p.Notices, uncheckedSinks)
			}
			if err = e.Out.Result(p, func() { e.showPlan(p, t.Application) }); err == nil && len(p.Refusals) > 0 {
				return exit(Negative, "this build would be refused")
			} else if err == nil && p.Doubt != "" {
				return exit(CannotTell, "cannot tell: %s", p.Doubt)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&sinks, "sinks", false, "call the service's Setup, and check the tables of its SQL sinks")
	return cmd
}

// checkSinks adds the refusals of the sinks that Setup attaches. It needs a flag, because Setup may
// have side effects, such as a migration of the database.
func (e *Env) checkSinks(ctx context.Context, t *Target, p *plan.Plan) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	config := t.Given
	config.StateDir = cmp.Or(config.StateDir, unusedStateDir)
	app, err := e.instance(ctx, t.Topology, config)
	if err != nil {
		p.Refuse(fmt.Errorf("the service cannot be set up, so no SQL sink was checked: %w", err))
		return
	}
	checks := host.Of(app).SinkChecks
	if len(checks) == 0 {
		p.Notices = append(p.Notices, plan.Notice{Subject: "SQL sinks", Problem: "none was checked",
			Remedy: "attach them in cli.Service.Setup"})
		if p.HasSinks {
			p.Doubt = cmp.Or(p.Doubt, "the application has SQL sinks, and Setup attaches none")
		}
	}
	for _, check := range checks {
		if n := check(ctx); n != nil {
			p.Refuse(fmt.Errorf("%s: %s; %s", n.Subject, n.Problem, n.Remedy))
		}
	}
}

func (e *Env) showPlan(p *plan.Plan, app string) {
	table := e.Out.Table("store", "verdict", "topic")
	for _, s := range p.Stores {
		table.Row(s.Name, s.Verdict, s.Topic)
	}
	table.End()
	if p.Settings != "" {
		e.Out.Say("\nSettings: %s", p.Settings)
	}
	for _, line := range p.Order {
		e.Out.Say("\nOrder: %s", line)
	}
	for _, line := range p.Waits {
		e.Out.Say("\nWait: %s", line)
	}
	for _, line := range p.Delays {
		e.Out.Say("\nDelay: %s", line)
	}
	if p.Repairs != "" {
		e.Out.Say("\nRepairs: %s", p.Repairs)
	}
	for _, w := range p.Warnings {
		e.Out.Say("\nWarning: %s: %s", w.Subject, w.Problem)
		e.Out.Say("Remedy: %s", e.hint(w.Remedy))
	}
	for _, n := range p.Notices {
		if n == uncheckedSinks {
			e.Out.Say("\nTo check the tables of the SQL sinks too, %s.", n.Remedy)
			continue
		}
		if e.Out.Say("\nNotice: %s: %s", n.Subject, n.Problem); n.Remedy != "" {
			e.Out.Say("Remedy: %s", e.hint(n.Remedy))
		}
	}
	for _, why := range p.Explain() {
		e.Out.Say("\nRefused: %s", e.hint(why))
	}
	switch {
	case len(p.Refusals) > 0 || p.Doubt != "":
	case p.Heir != "":
		e.Out.Say("\nThis build can start, but %s has given up the real outputs, and writes none.", app)
	default:
		e.Out.Say("\nThis build can start.")
	}
}
