package verbs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/migrate"
	"github.com/kolkstreams/kolk/internal/tools/replace"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

func savepointCommand(e *Env) *cobra.Command {
	cmd := &cobra.Command{Use: "savepoint", Short: "Copy offsets and state to a directory, and back"}
	cmd.AddCommand(savepointCreateCommand(e), savepointInspectCommand(e), restoreCommand(e), catchUpCommand(e))
	return cmd
}

// savepointExit gives refusals their exit code.
func savepointExit(err error) error {
	if errors.Is(err, savepoint.ErrRefused) || errors.Is(err, savepoint.ErrDamaged) ||
		errors.Is(err, cluster.ErrOldMember) || errors.Is(err, replace.ErrMustStop) {
		return exitError{err, Negative}
	}
	return err
}

func savepointCreateCommand(e *Env) *cobra.Command {
	var limits pauseLimits
	var mayBeRetired bool
	cmd := e.writes(&cobra.Command{
		Use: "create DIR", Short: "Write a savepoint; running instances pause for a moment", Long: aboutSavepointCreate,
		Args: cobra.ExactArgs(1), Annotations: needsTopology,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, dir := cmd.Context(), args[0]
			return savepointExit(e.withQuietAdmin(ctx, func(t *Target, c *admin.Client) error {
				if err := e.refuseRetired(ctx, c, mayBeRetired); err != nil {
					return err
				}
				m, err := savepoint.Survey(ctx, c)
				if err != nil {
					return err
				}
				if err := errors.Join(savepoint.CheckDir(dir), m.CheckGuarantee(t.isAtLeastOnce())); err != nil {
					return err
				}
				plan := summaryOf(&savepoint.Savepoint{Manifest: *m, Dir: dir})
				var obstacles []string
				err = e.Apply(&plan, func() {
					e.Out.Say("Copy the offsets and state of %s to %q.", m.Application, dir)
					if m.WasRunning {
						e.Out.Say("Its instances pause while the last changes are copied.")
					}
				}, func() error {
					s, err := e.createSavepoint(ctx, t, c, dir, limits)
					if err == nil {
						plan = summaryOf(s)
						e.saySavepoint(plan)
						obstacles = s.Obstacles(c.Resolved())
					}
					return err
				})
				if err == nil && len(obstacles) > 0 {
					return exit(Negative, "the savepoint is written, but its restore with this build and these "+
						"topics will be refused: %s", strings.Join(obstacles, "; "))
				}
				return err
			}))
		},
	})
	cmd.Flags().BoolVar(&mayBeRetired, "retired", false, "copy the old state of a retired version")
	limits.addFlags(cmd)
	return cmd
}

// pauseLimits bound the wait for tasks that restore, and the pause after it.
type pauseLimits struct{ wait, pause time.Duration }

func (l *pauseLimits) addFlags(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&l.wait, "wait", 10*time.Minute, "how long to wait until all tasks run")
	cmd.Flags().DurationVar(&l.pause, "max-pause", 0, "give up if the application pauses for longer")
}

func (t *Target) isAtLeastOnce() bool { return t.Given.Guarantee == kolk.AtLeastOnce }

// createSavepoint pauses the application if it runs.
func (e *Env) createSavepoint(ctx context.Context, t *Target, c *admin.Client, dir string, limits pauseLimits) (
	*savepoint.Savepoint, error) {
	const holder = "savepoint"
	if limits.wait <= 0 || limits.pause < 0 {
		return nil, exit(Usage, "--wait and --max-pause must be longer than 0")
	}
	pauses := pause.NewClient(c.Cluster)
	defer pauses.Close()
	n, err := pauses.Members(ctx)
	if n > 0 { // now, so that it does not count as a part of the pause
		err = pauses.Prepare(ctx)
	}
	if err != nil {
		return nil, err
	}
	defer e.limitMemory(t.Fit.Command())()
	bar := e.Out.Progress("copying")
	defer bar.End()
	return savepoint.Create(ctx, c, dir, savepoint.CreateOptions{
		AtLeastOnce: t.isAtLeastOnce(), MinFreeDisk: t.MinFreeDisk, Progress: bar.Set, MaxPause: limits.pause,
		Await: func(ctx context.Context) error {
			within, cancel := context.WithTimeout(ctx, limits.wait)
			defer cancel()
			err := pauses.AwaitTasks(within, holder, func(why string) {
				e.Out.Note("Waiting up to %v before the pause: %s.", limits.wait, why)
			})
			if err != nil && within.Err() != nil && ctx.Err() == nil {
				return fmt.Errorf("not all tasks run after %v, and none was stopped; try again later, or give "+
					"a longer --wait: %w", limits.wait, err)
			}
			return err
		},
		Pause: func(ctx context.Context) (func() error, error) {
			lease, err := pauses.Take(ctx, pause.Request{Holder: holder, Within: limits.pause})
			return func() error {
				_, err := lease.Release(ctx)
				return err
			}, err
		},
	})
}

// savepointSummary is the JSON of create and inspect.
type savepointSummary struct {
	Dir           string       `json:"dir"`
	ID            string       `json:"id"`
	Application   string       `json:"application"`
	Cluster       string       `json:"cluster"`
	Format        int          `json:"format"`
	Created       time.Time    `json:"created"`
	WasRunning    bool         `json:"was_running"`
	PausedSeconds float64      `json:"paused_seconds"`
	Records       int64        `json:"records"`
	Bytes         int64        `json:"bytes"`
	Topics        []savedTopic `json:"topics"`
}

type savedTopic struct {
	Name       string         `json:"name"`
	Role       savepoint.Role `json:"role"`
	Partitions int32          `json:"partitions"`
	Records    int64          `json:"records"`
	Bytes      int64          `json:"bytes"`
	Offsets    []int64        `json:"offsets,omitempty"`   // of an input
	EventTime  time.Time      `json:"event_time,omitzero"` // the latest
}

func summaryOf(s *savepoint.Savepoint) savepointSummary {
	out := savepointSummary{Dir: s.Dir, ID: s.ID, Application: s.Application, Cluster: s.Cluster, Format: s.Format,
		Created: s.Created, WasRunning: s.WasRunning, PausedSeconds: float64(s.Paused) / 1000}
	for _, t := range s.Topics {
		x, latest := savedTopic{Name: t.Name, Role: t.Role, Partitions: t.Count(), Records: t.Records()}, int64(-1)
		for p, saved := range t.Partitions {
			if x.Bytes += saved.Bytes; t.Role == savepoint.Input {
				x.Offsets, latest = append(x.Offsets, saved.Next), max(latest, t.Committed(int32(p)).Meta.PartitionTime)
			}
		}
		if latest >= 0 {
			x.EventTime = text.Time(latest)
		}
		out.Topics, out.Records, out.Bytes = append(out.Topics, x), out.Records+x.Records, out.Bytes+x.Bytes
	}
	return out
}

func (e *Env) saySavepoint(s savepointSummary) {
	e.Out.Say("Savepoint of %s at %s: %d records, %s.", s.Application, s.Created.Format(time.RFC3339), s.Records,
		humanize.IBytes(uint64(s.Bytes)))
	if s.WasRunning {
		e.Out.Say("The application paused for %.2f s.", s.PausedSeconds)
	} else {
		e.Out.Say("No instance was running.")
	}
}

func savepointInspectCommand(e *Env) *cobra.Command {
	var store string
	cmd := &cobra.Command{
		Use: "inspect DIR", Short: "Check a savepoint, and print its offsets or rows; needs no broker",
		Long: aboutSavepointInspect, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := savepoint.Open(args[0])
			if err == nil && store != "" {
				return savepointExit(e.exportRows(cmd.Context(), s, store))
			}
			if err == nil {
				err = s.Verify(cmd.Context())
			}
			if err != nil {
				return savepointExit(err)
			}
			summary := summaryOf(s)
			return e.Out.Result(summary, func() {
				table := e.Out.Table("Topic", "Role", "Partitions", "Records", "Bytes", "Event time", "Offsets")
				for _, t := range summary.Topics {
					table.Row(t.Name, t.Role, t.Partitions, t.Records, t.Bytes, t.EventTime, offsetList(t.Offsets))
				}
				table.End()
				e.saySavepoint(summary)
				e.Out.Say("All checksums are right.")
			})
		},
	}
	cmd.Flags().StringVar(&store, "rows", "", "print the rows of this `store` as JSON Lines")
	return cmd
}

func (e *Env) exportRows(ctx context.Context, s *savepoint.Savepoint, name string) error {
	_, reg, err := e.Settings()
	if err != nil {
		return err
	}
	top, err := e.Build(reg)
	if err != nil {
		return err
	}
	if top == nil {
		return exit(Usage, "--rows needs the serdes of the application; use its own binary")
	}
	store, err := text.New(ctx, graph.GraphOf(top), s.Application).Store(name)
	if err != nil {
		return exitError{err, Usage}
	}
	return migrate.Export(ctx, s, store, 16<<20, func(r text.Row) error { return e.Out.JSONLine(r) })
}
