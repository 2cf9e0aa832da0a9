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
	"github.com/kolkstreams/kolk/internal/engine/current"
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

const aboutPause = `Pause stops all instances from processing and writing, until the command resume. They stay live
and ready, and answer queries. The pause is stored in Kafka, so it also applies to instances that
start later. status and the metric kolk_paused show it, and after an hour KolkPaused fires.

The repartition topics, and your own topics between sub-topologies, are drained first. Without
--at, a record stays unread if it would overtake an earlier one of a paused input. A record can
also stay because it has a long wait for another input, or because of an outage. The command says
how many are left. If other producers also write one of your topics between sub-topologies, name
that topic in --at.

Calls of LookUpAsync get 10 s to finish, and the remaining records stay stored. CloseIdle and
periodic timers of the wall clock are postponed by the length of the pause. Keyed timers keep their
times, and fire after the backlog. Global tables, standbys, rebalances and checkpoints continue,
and a SQL sink writes the rest of its topic.

With NewStrict or Ordered, all inputs first continue to a common event time, so a pause without
--at changes no result. There is one exception with New and a MaxIdle above 3 s: the pause ends the
wait for inputs upstream of a repartition topic after 3 s, so a slower record comes out of order.

Pausing at offsets:

"--at end" processes what the inputs have now, sends the final results that are due, and pauses.
"--at events/0@2177,events/1@90" names the first records that must not be processed. They need not
exist yet, and all other partitions pause at their present ends. An application that is paused
already runs up to the new offsets. MaxIdle and slow producers can delay such a pause.

Event time stops at the earliest unprocessed record, so no record becomes late, provided that you
let the command return before you resume. But the order can change: after resume, joins and timers
get the remaining records after later ones, and so they do with the records of a slow producer. To
avoid the former, name all partitions, with offsets such that all records before them are earlier
in event time than all records after them. To avoid the latter, pause when your producers keep up.

Permissions:

The first pause creates the compacted topic <application>-control-topic, with one partition. The
command needs CREATE, READ, WRITE and DESCRIBE_CONFIGS on it, and DESCRIBE on the group and the
inputs. Instances need READ and WRITE on it.

Exit codes:

  3  An offset of --at is already processed. If the application passes it while the command runs,
     it pauses where it is.
  4  The pause is not complete after --wait, but the instances still complete it. Or the
     application has never run, so its name may be mistyped.

The command fails if another one has changed the pause meanwhile. With --at, it also fails if the
brokers cannot tell the end offsets in time, or if, with NewStrict or Ordered, the tasks do not
stop within --wait for "--at end". It then stores nothing, so try again.`

const aboutResume = `Resume ends the pause that the command pause has begun, and the instances catch up.

Commands such as backfill, savepoint create and run --until-end take a pause of their own, which
resume does not end. Such a pause leaves yours in place, and ends 15 s after its command is killed.

For a retired name, resume takes the real outputs back, and retires the version that had them. It
exits with 3 until that version is stopped and reset. If the name still has its state, it sends all
results since its retirement again.`

func pauseCommand(e *Env) *cobra.Command {
	var (
		r    pause.Request
		at   []string
		wait time.Duration
	)
	cmd := &cobra.Command{
		Use: "pause", Short: "Pause all instances, now or at offsets; queries still work",
		Long: aboutPause,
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
		topic, partition, offset, ok := current.ParseRecordName(name)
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
