package scale

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/nexmark"
	"github.com/kolkstreams/kolk/internal/testing/cgrouptest"
)

// containerEnv returns the variables with which kolk finds a memory limit, or none for zero. They
// also hide the limits of the machine. Nothing enforces the limit.
func (s *session) containerEnv(mib int) ([]string, error) {
	dir, err := os.MkdirTemp(s.dir, "cgroup-")
	if err != nil {
		return nil, err
	}
	return []string{"GOMEMLIMIT=", "GOGC=100", cgrouptest.Env + "=" + dir}, cgrouptest.Write(dir, int64(mib)<<20, workers)
}

// nexmark runs the queries under each limit, on a broker of their own.
func (s *session) nexmark(ctx context.Context, report *Report) error {
	o := nexmark.Options{Root: "..", Events: s.Events, Runs: s.Runs, Seed: 1, Commit: time.Second, Cold: true,
		Profiles: s.Profiles, Progress: io.Discard}
	for _, name := range queries {
		q, err := nexmark.Find(name)
		if err != nil {
			return err
		}
		o.Queries = append(o.Queries, q)
	}
	var containers []nexmark.Container
	for _, mib := range s.limits() {
		env, err := s.containerEnv(mib)
		if err != nil {
			return err
		}
		containers = append(containers, nexmark.Container{Name: sized("limit", mib), Env: env})
	}
	return nexmark.RunContained(ctx, o, containers, func(j nexmark.Contained) {
		sample := Sample{j.Container + "/" + j.Query, bench.Kolk, j.Run,
			Figures{seconds: j.Seconds, rate: float64(s.Events) / j.Seconds, cpu: j.CPU, peakMiB: j.PeakAnon}}
		if j.Wrong == nil {
			fmt.Fprintln(s.Progress, sample)
		}
		report.add(fmt.Sprintf("%s kolk #%d", sample.Trial, j.Run), j.Wrong, sample)
	})
}
