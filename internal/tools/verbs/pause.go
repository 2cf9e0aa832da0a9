package verbs

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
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
	if errors.Is(err, pause.ErrRetired) || errors.Is(err, cluster.ErrOldMember) || errors.Is(err, pause.ErrOffsets) {
		return exitError{err, Negative}
	}
	return err
}

func pauseCommand(e *Env) *cobra.Command {
	var (
		r    pause.Request
		at   []string
		wait time.Duration
	)
	cmd := &cobra.Command{
		Use: "pause", Short: "Pause all instances, now or at offsets; queries still work",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if r.At, err = pauseOffsets(at); err != nil {
				return err
			}
			if r.NoDrain && r.At != nil {
				return exit(Usage, "--no-drain stops at once, so it cannot come to the offsets of --at; give one of them")
			}
			return e.withPauses(func(t *Target, c *pause.Client) error { return e.pause(cmd.Context(), t, c, r, wait) })
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&at, "at", nil, "pause before these `records`, such as orders/0@2177,orders/1@90, "+
		"and in all other partitions at their present \"end\"")
	f.StringVar(&r.Reason, "reason", "", "a `text` for others, which status and health show")
	f.BoolVar(&r.NoDrain, "no-drain", false, "stop at once, and leave the records in repartition topics unread")
	f.DurationVar(&wait, "wait", 5*time.Minute, "how long to wait until the pause holds; it stays stored afterwards")
	return e.writes(cmd)
}

func pauseOffsets(lists []string) (pause.Offsets, error) {
	if lists == nil {
		return nil, nil
	}
	names := strings.Fields(strings.ReplaceAll(strings.Join(lists, ","), ",", " "))
	if len(names) == 0 {
		return nil, exit(Usage, "--at is empty; give offsets such as orders/3@2177, or end")
	}
	offsets := make(pause.Offsets)
	for _, name := range names {
		topic, partition, offset, ok := engine.ParseRecordName(name)
		other, isTwice := offsets[topic][partition]
		switch {
		case strings.EqualFold(name, "end"):
		case !ok:
			return nil, exit(Usage, "--at: %q is no offset; write topic/partition@offset, as in orders/3@2177, or end", name)
		case isTwice && other != offset:
			return nil, exit(Usage, "--at has two offsets for %s/%d: %d and %d; give one", topic, partition, other, offset)
		default:
			offsets.Raise(topic, partition, offset)
		}
	}
	return offsets, nil
}

func (e *Env) pause(ctx context.Context, t *Target, c *pause.Client, r pause.Request, wait time.Duration) error {
	r, err := c.Plan(ctx, t.Graph, r)
	if err != nil {
		return err
	}
	plan := struct {
		At       pause.Offsets `json:"at,omitempty"`
		Others   pause.Offsets `json:"others,omitempty"`
		PausedAt pause.Offsets `json:"paused_at,omitempty"`
		Unread   int64         `json:"unread"`
	}{At: r.At, Others: r.Others, PausedAt: make(pause.Offsets)}
	return e.Apply(&plan, func() {
		if r.At == nil {
			e.Out.Say("Pause all instances of %s now.", t.Application)
			return
		}
		e.Out.Say("Pause all instances of %s before these offsets:", t.Application)
		e.printOffsets(r.At, r.Others)
	}, func() error {
		p, err := c.StoreInOrder(ctx, t.Graph, r, wait)
		if err != nil {
			return err
		}
		plan.Others = p.Others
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
		e.Out.Say("%s is paused, also after restarts. To go on: %s", t.Application, e.Command("resume", "--execute"))
		return nil
	})
}

func (e *Env) printOffsets(lists ...pause.Offsets) {
	table := e.Out.Table("Topic", "Partition", "Offset")
	for _, offsets := range lists {
		for _, topic := range slices.Sorted(maps.Keys(offsets)) {
			for _, partition := range slices.Sorted(maps.Keys(offsets[topic])) {
				table.Row(topic, partition, offsets[topic][partition])
			}
		}
	}
	table.End()
}

func resumeCommand(e *Env) *cobra.Command {
	return e.writes(&cobra.Command{
		Use: "resume", Short: "End the pause",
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
