package verbs

import (
	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/internal/tools/plan"
)

func planCommand(e *Env) *cobra.Command {
	return &cobra.Command{
		Use: "plan", Short: "Say whether this build can start, and what becomes of each store", Annotations: needsTopology,
		Long: "Plan runs the checks of a start against the cluster, and changes nothing.\n" +
			"Its exit code is 3 if the build is refused.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := e.Target()
			if err != nil {
				return err
			}
			p, err := plan.Make(cmd.Context(), t.Admin(), t.AllowMovedOffsets, t.SharedOutputs...)
			if err != nil {
				return err
			}
			if err = e.Out.Result(p, func() { e.showPlan(p, t.Application) }); err == nil && len(p.Refusals) > 0 {
				return exit(Negative, "this build would be refused")
			} else if err == nil && p.Doubt != "" {
				return exit(CannotTell, "cannot tell: %s", p.Doubt)
			}
			return err
		},
	}
}

func (e *Env) showPlan(p *plan.Plan, app string) {
	table := e.Out.Table("store", "verdict", "topic")
	for _, s := range p.Stores {
		table.Row(s.Name, s.Verdict, s.Topic)
	}
	table.End()
	for _, line := range p.Order {
		e.Out.Say("\nOrder: %s", line)
	}
	for _, n := range p.Notices {
		if e.Out.Say("\nNotice: %s: %s", n.Subject, n.Problem); n.Remedy != "" {
			e.Out.Say("Remedy: %s", n.Remedy)
		}
	}
	for _, why := range p.Refusals {
		e.Out.Say("\nRefused: %s", why)
	}
	switch {
	case len(p.Refusals) > 0 || p.Doubt != "":
	case p.Heir != "":
		e.Out.Say("\nThis build can start, but %s has given up the real outputs, and writes none.", app)
	default:
		e.Out.Say("\nThis build can start.")
	}
}
