package verbs

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/dualrun"
	"github.com/kolkstreams/kolk/internal/tools/reset"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

func storeFlags(cmd *cobra.Command, o *dualrun.StoreOptions, usage string) {
	cmd.Flags().BoolVar(&o.AllStores, "stores", false, usage)
	cmd.Flags().StringSliceVar(&o.Stores, "store", nil, "like --stores, but only for this `store`")
}

// planStores adds the comparison of stores to a cut-over, and notes what it leaves open.
func planStores(t *Target, r *dualrun.Run, p *dualrun.Cutover, o dualrun.CompareOptions) error {
	names, err := r.ChooseStores(o.StoreOptions)
	if err != nil {
		return err
	}
	p.Compare = o
	if p.IsDecided {
		if o.HasStores() {
			p.Notes = []string{"The stores are not compared, because the cut-over is already decided."}
		}
		return nil
	}
	p.Notes = dualrun.AnswerWarnings(t.Graph, names...)
	if !o.HasStores() {
		if len(p.Notes) > 0 && !p.Resends {
			p.Notes = append(p.Notes, "With --stores, the cut-over is refused if they differ.")
		}
		return nil
	}
	p.Notes = append(p.Notes, fmt.Sprintf("The cut-over is refused unless the stores %q are equal in the pause.", names))
	return nil
}

// cleanupCommand returns the command that deletes the internal topics of a retired version.
func (e *Env) cleanupCommand(app string) string {
	settings := e.settings
	defer func() { e.settings = settings }()
	e.settings = maps.Clone(settings)
	delete(e.settings, "application")
	return e.Command("reset", "--application", app, "--execute")
}

// noteResetOfRetired replaces the hint of withAdmin, which would aim the reset at the live version.
func (e *Env) noteResetOfRetired(ctx context.Context, c *admin.Client) {
	heir, _ := pause.FindHeir(ctx, c.Cluster, 3*time.Second)
	if heir.Name != "" {
		e.Out.Note("%s was cut over to %s. This reset deletes only the state of %[1]s, which a rollback would need.",
			c.Application, heir.Name)
	}
}

// noteAnswersOfRestore warns if the restored application has input to process again.
func noteAnswersOfRestore(p *savepoint.Plan) {
	if slices.ContainsFunc(p.Positions, func(in *savepoint.Position) bool { return in.Unread > 0 }) {
		p.Notes = append(p.Notes, dualrun.AnswerWarnings(p.Client.Graph)...)
	}
}

// noteAnswersOfReset warns unless callers use another version.
func noteAnswersOfReset(ctx context.Context, c *admin.Client, p *reset.Plan) {
	warnings := dualrun.AnswerWarnings(c.Graph)
	if p.IsEmpty() || len(warnings) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if role, err := pause.RoleIn(ctx, c.Cluster); err != nil || role.IsLive {
		p.Notes = append(p.Notes, warnings...)
	}
}
