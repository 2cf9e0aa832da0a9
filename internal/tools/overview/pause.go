package overview

import (
	"context"
	"errors"
	"strings"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// byVerb begins the reason of a pause that resume does not end. Instances of other releases send
// and read these words.
const byVerb = "by the verb "

// pauseOf returns the operator's pause, which lasts longest, or else that of a verb.
func pauseOf(all []kolk.PauseHealth) (out *Pause) {
	for _, p := range all {
		out = &Pause{Since: p.Since, Reason: p.Reason, Holds: p.Stage == pause.Paused.String()}
		if p.Holder == pause.Operator {
			break
		}
		out.Reason = strings.TrimSuffix(byVerb+p.Holder+"; "+p.Reason, "; ")
	}
	return out
}

// remedyForCommand takes the reason of a command's pause, without byVerb.
func remedyForCommand(reason string) string {
	if strings.HasPrefix(reason, pause.UntilEnd) {
		return "if the process of run --until-end has ended, run it again: it resumes"
	}
	return "wait for the command; after a cut-over, give the other version as --application"
}

// readPause finds a pause and a retirement also when no instance answers.
func (f *facts) readPause(ctx context.Context, c *admin.Client) {
	client := pause.NewClient(c.Cluster)
	defer client.Close()
	found, err := client.List(ctx)
	if errors.Is(err, control.ErrHidden) { // ACLs by exact name, and perhaps no such topic
		return
	}
	var all []kolk.PauseHealth
	for _, p := range found {
		all = append(all, kolk.PauseHealth{Holder: p.Holder, Reason: p.Reason, Since: p.Since, Stage: p.Stage.String()})
	}
	if f.pause, f.pauseErr = pauseOf(all), err; err == nil {
		var role pause.Role
		role, f.pauseErr = client.Role(ctx)
		f.heir = pause.LastHeir(ctx, c.Cluster, role)
	}
}
