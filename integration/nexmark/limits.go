package nexmark

import (
	"context"
	"errors"
	"os"
	"path/filepath"
)

// Container is an environment in which kolk runs with its defaults.
type Container struct {
	Name string
	Env  []string
}

// Contained is a job in a Container.
type Contained struct {
	Container, Query string
	Run              int
	Seconds          float64 // from running until all input is committed
	CPU              float64 // seconds of the whole process
	PeakAnon         float64 // MiB, without mapped files
	Wrong            error   // the job failed, or the judge refused its result
}

// RunContained runs Options.Queries in the containers by turns, and reports each job.
func RunContained(ctx context.Context, o Options, containers []Container, report func(Contained)) error {
	o.hasOwnBroker = true
	return withSession(ctx, o, func(s *session) error {
		k, err := s.buildKolk(ctx, "kolk", o.Root, o.Queries, "container.go")
		if err != nil {
			return err
		}
		for _, q := range o.Queries {
			for run := 1; run <= o.Runs; run++ {
				for _, c := range containers {
					if k.env = c.Env; o.Profiles != "" {
						s.Profiles = filepath.Join(o.Profiles, c.Name)
						if err := os.MkdirAll(s.Profiles, 0o755); err != nil {
							return err
						}
					}
					var f Figure
					u, err := s.run(ctx, contender{engine: k, query: q, events: o.Events}, &f)
					if ctx.Err() != nil {
						return ctx.Err()
					}
					report(Contained{c.Name, q.Name, run, u.seconds, u.cpu, u.anon, errors.Join(err, f.Wrong)})
				}
			}
		}
		return nil
	})
}
