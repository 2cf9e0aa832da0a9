package verbs

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// withPauses calls f with a client for the pauses of the application.
func (e *Env) withPauses(f func(*Target, *pause.Client) error) error {
	t, err := e.Target()
	if err != nil {
		return err
	}
	c, err := cluster.New(t.Kafka())
	if err != nil {
		return err
	}
	defer c.Close()
	client := pause.NewClient(c)
	defer client.Close()
	err = f(t, client)
	if errors.Is(err, pause.ErrRetired) || errors.Is(err, cluster.ErrOldMember) {
		return exitError{err, Negative}
	}
	return err
}

const aboutPause = `Pause stops all instances from processing and writing, until the command resume. They stay live
and ready, and answer queries. The pause is stored in Kafka, so it also applies to instances that
start later. status and the metric kolk_paused show it, and after an hour KolkPaused fires.

The repartition topics, and your own topics between sub-topologies, are drained first. A record
stays unread if it would overtake an earlier one of a paused input. A record can also stay because
it has a long wait for another input, or because of an outage. The command says how many are left.

Calls of LookUpAsync get 10 s to finish, and the remaining records stay stored. CloseIdle and
periodic timers of the wall clock are postponed by the length of the pause. Keyed timers keep their
times, and fire after the backlog. Global tables, standbys, rebalances and checkpoints continue,
and a SQL sink writes the rest of its topic.

Except with NewUnordered, all inputs first continue to a common event time, so a pause changes no
result.

Permissions:

The first pause creates the compacted topic <application>-control-topic, with one partition. The
command needs CREATE, READ, WRITE and DESCRIBE_CONFIGS on it, and DESCRIBE on the group and the
inputs. Instances need READ and WRITE on it.

Exit codes:

  4  The pause is not complete after --wait, but the instances still complete it. Or the
     application has never run, so its name may be mistyped.

The command fails if another one has changed the pause meanwhile.`

const aboutResume = `Resume ends the pause that the command pause has begun, and the instances catch up.

Commands such as backfill, savepoint create and run --until-end take a pause of their own, which
resume does not end. Such a pause leaves yours in place, and ends 15 s after its command is killed.

For a retired name, resume takes the real outputs back, and retires the version that had them. It
exits with 3 until that version is stopped and reset. If the name still has its state, it sends all
results since its retirement again.`

func pauseCommand(e *Env) *cobra.Command {
	var (
		r    pause.Request
		wait time.Duration
	)
	cmd := &cobra.Command{
		Use: "pause", Short: "Pause all instances; queries still work",
		Long: aboutPause,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return e.withPauses(func(t *Target, c *pause.Client) error { return e.pause(cmd.Context(), t, c, r, wait) })
		},
	}
	f := cmd.Flags()
	f.StringVar(&r.Reason, "reason", "", "a `text` for others, which status and health show")
	f.BoolVar(&r.NoDrain, "no-drain", false, "stop at once, and leave the records in repartition topics unread")
	f.DurationVar(&wait, "wait", 5*time.Minute, "how long to wait until the pause holds; it stays stored afterwards")
	return e.writes(cmd)
}

func (e *Env) pause(ctx context.Context, t *Target, c *pause.Client, r pause.Request, wait time.Duration) error {
	r, err := c.Plan(ctx, t.Graph, r)
	if err != nil {
		return err
	}
	plan := struct {
		PausedAt pause.Offsets `json:"paused_at,omitempty"`
		Unread   int64         `json:"unread"`
	}{PausedAt: make(pause.Offsets)}
	return e.Apply(&plan, func() { e.Out.Say("Pause all instances of %s now.", t.Application) }, func() error {
		p, err := c.Store(ctx, r)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		h, err := c.Confirm(ctx, p)
		if err != nil && ctx.Err() != nil {
			return exit(CannotTell, "%v; it is stored, so run this command again to wait for it, or end it: %s", err,
				e.Command("resume", "--execute"))
		} else if err != nil {
			return err
		}
		for _, o := range h.Offsets {
			plan.PausedAt.Raise(o.Topic, o.Partition, o.Next)
		}
		if plan.Unread = h.Unread; h.Unread > 0 {
			e.Out.Say("%d offsets between sub-topologies stay unread.", h.Unread)
		}
		if h.IsStopped && len(h.Offsets) == 0 {
			return exit(CannotTell, "%s has neither instances nor offsets, so check its name and the brokers; "+
				"the pause is stored for its first start, and ends with: %s", t.Application, e.Command("resume", "--execute"))
		} else if h.IsStopped {
			e.Out.Say("No instance ran. Brokers delete the offsets of an empty group, by default after 7 days.")
		}
		e.Out.Say("%s is paused, also after restarts. To continue: %s", t.Application, e.Command("resume", "--execute"))
		return nil
	})
}

func resumeCommand(e *Env) *cobra.Command {
	return e.writes(&cobra.Command{
		Use: "resume", Short: "End the pause",
		Long: aboutResume,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return e.withPauses(func(t *Target, c *pause.Client) error {
				all, err := c.List(cmd.Context())
				if err != nil {
					return err
				}
				if was, err := e.resumeRetired(cmd.Context(), t, c, all); was || err != nil {
					return err
				}
				plan := []map[string]any{}
				for _, p := range all {
					plan = append(plan, map[string]any{"holder": p.Holder, "reason": p.Reason, "since": p.Since,
						"stage": p.Stage, "ends": p.Name == pause.Operator})
				}
				return e.Apply(map[string]any{"pauses": plan}, func() {
					if len(all) == 0 {
						e.Out.Say("%s is not paused.", t.Application)
					}
					for _, p := range all {
						what := "End the pause of " + t.Application
						if p.Name != pause.Operator {
							what = "Only " + p.Holder + " ends its own pause"
						}
						e.Out.Say("%s, which began at %s. Its reason: %q", what, p.Since.Format(time.RFC3339), p.Reason)
					}
				}, func() error {
					err := c.Remove(cmd.Context(), pause.Operator)
					if err == nil && len(all) == 1 && all[0].Name == pause.Operator {
						e.Out.Say("%s is resumed.", t.Application)
					}
					return err
				})
			})
		},
	})
}
