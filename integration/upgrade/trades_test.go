package upgrade

import (
	"math/rand/v2"
	"path/filepath"
	"strings"

	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/powerloss"
)

// leaveTrades brings a build to one of everystate.TradeMoments, and returns what it has left in Kafka.
// Instances are not static, because a command would wait for a stopped one.
func (r *run) leaveTrades(moment, binary, dir string) *everystate.Recording {
	process := func(first, end int, args ...string) *instance {
		in := r.start(binary, dir, args...)
		r.Process(first, end)
		return in
	}
	switch moment {
	case everystate.Strict:
		r.parts = append(r.parts, "--strict")
	case everystate.AtCursor:
		in := process(0, half-1)
		r.SendUnevenly()
		return r.Record(in.stop)
	case everystate.WithImage:
		process(0, everystate.DeployStep).stop()
		in := process(everystate.DeployStep, everystate.DeployStep+1, static, "-images")
		r.await("the tasks of all three stateful sub-topologies to save images", func() bool { return r.images(dir) == 3*everystate.Partitions })
		r.Process(everystate.DeployStep+1, half)
		return r.Record(in.kill)
	case everystate.Filled:
		process(0, everystate.DeployStep, "-trades-version", everystate.WithoutVolumes).stop()
		process(everystate.DeployStep, half).terminate() // it has notices that the new store starts empty
		r.call(binary, "backfill", "volumes", "--no-save")
		return r.Stored()
	case everystate.Replaced:
		r.SendOldFees()
		process(0, everystate.DeployStep, "-trades-version", everystate.WithOldFees).stop()
		return r.Record(process(everystate.DeployStep, half).stop)
	}
	return r.Record(process(0, half).stop)
}

// images returns the number of tasks that have an image.
func (r *run) images(dir string) int {
	files, err := filepath.Glob(filepath.Join(dir, r.App, "tasks/*/IMAGE"))
	must(r.t, err)
	return len(files)
}

// handOverTrades lets one build go on from a moment at which another has left the part with Ordered.
func (r *run) handOverTrades(moment, from, to string) {
	dir := r.t.TempDir()
	r.leaveTrades(moment, from, dir)
	switch moment {
	case everystate.AtCursor:
		r.SendRest()
	case everystate.WithImage:
		images, err := powerloss.Imitate(rand.New(rand.NewPCG(1, 1)), dir, true)
		must(r.t, err)
		in := r.steps(to, dir, half, end)
		if n := strings.Count(in.log(), "resumes from its last image"); n != images {
			r.t.Errorf("%d of %d stores have resumed from their images", n, images)
		}
		return
	}
	r.steps(to, dir, half, end).keptLocalStores()
}
