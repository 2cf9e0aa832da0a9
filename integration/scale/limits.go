package scale

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/nexmark"
	"github.com/kolkstreams/kolk/internal/instance/container"
)

// containerEnv returns the variables with which kolk finds a memory limit, or none for zero. They
// also hide the limits of the machine. Nothing enforces the limit.
func containerEnv(mib int) []string {
	return []string{"GOMEMLIMIT=", "GOGC=100", fmt.Sprint("GOMAXPROCS=", workers),
		fmt.Sprint(container.LimitEnv, "=", mib<<20)}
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
		containers = append(containers, nexmark.Container{Name: sized("limit", mib), Env: containerEnv(mib)})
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
