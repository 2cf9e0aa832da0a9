// Package dualrun runs a second version of an application beside the first, compares their results,
// and moves the real outputs from one to the other. It has only the topology of the second version.
package dualrun

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// holder is the holder of all pauses of this package, and the name of the one without a lease.
const holder = pause.Cutover

// Version is one of the two applications.
type Version struct {
	*admin.Client
	Pauses *pause.Client
	Role   pause.Role // as it was last read or written
}

// Run is a dual run.
type Run struct {
	Old, New *Version
	// Wait limits the time for catching up, and MaxPause each pause of the application.
	Wait, MaxPause time.Duration
	Paused         time.Duration // the length of the last pause

	config admin.Config
}

// Open connects to an application and to its dual run, which need not exist. It changes nothing.
// The graph of the configuration must be as it was declared.
func Open(ctx context.Context, c admin.Config, label string) (r *Run, err error) {
	r = &Run{config: c}
	if r.Old, err = r.open(ctx, c.Application); err != nil {
		return nil, err
	}
	if r.New, err = r.open(ctx, graph.DualName(c.Application, label)); err != nil {
		r.Old.close()
		return nil, err
	}
	if of := r.New.Role.Of; of != "" && of != c.Application {
		r.Close()
		return nil, refuse("%s is a dual run of %s; give --application %[2]s, or another label", r.New.Application, of)
	}
	return r, nil
}

func (r *Run) open(ctx context.Context, name string) (v *Version, err error) {
	c, v := r.config, new(Version)
	c.Application, c.Graph = name, c.Graph.For(name)
	if v.Client, err = admin.Open(ctx, c); err != nil {
		return nil, err
	}
	v.Pauses = pause.NewClient(v.Cluster)
	if v.Role, err = v.Pauses.Role(ctx); err != nil {
		v.close()
		return nil, err
	}
	return v, nil
}

// Close closes the connections.
func (r *Run) Close() {
	r.Old.close()
	r.New.close()
}

func (v *Version) close() {
	v.Pauses.Close()
	v.Close()
}

var refuse = savepoint.Refuse

func (v *Version) setRole(ctx context.Context, r pause.Role) error {
	r, err := v.Pauses.SetRole(ctx, v.Role.Generation, r)
	if err == nil {
		v.Role = r
	}
	return err
}

// state returns the committed offsets, and whether they stand for state.
func (v *Version) state(ctx context.Context) (offsets cluster.GroupOffsets, hasState bool, err error) {
	if offsets, err = v.Pauses.Committed(ctx, false); err == nil {
		hasState, err = v.HasState(ctx, offsets)
	}
	return offsets, hasState, err
}

// pause returns the pause with a name, or nil.
func (v *Version) pause(ctx context.Context, name string) (*pause.Pause, error) {
	all, err := v.Pauses.List(ctx)
	if i := slices.IndexFunc(all, func(p pause.Pause) bool { return p.Name == name }); i >= 0 {
		return &all[i], err
	}
	return nil, err
}

// checkRuns refuses a version that cannot go on to given offsets.
func (v *Version) checkRuns(ctx context.Context) error {
	n, err := v.Pauses.Members(ctx)
	for tries := 0; err == nil && n == 0 && tries < 10; tries++ { // it may have been started just now
		retry.Sleep(ctx, time.Second)
		n, err = v.Pauses.Members(ctx)
	}
	p, listErr := v.pause(ctx, pause.Operator)
	switch err = errors.Join(err, listErr); {
	case err != nil:
		return err
	case n == 0:
		return refuse("no instance of %s runs; start its build with `run --application %[1]s`", v.Application)
	case p != nil:
		return refuse("%s is paused; end that with `resume --application %[1]s --execute`", v.Application)
	}
	return nil
}

func (r *Run) checkStarted() error {
	if !r.New.Role.IsStarted {
		return refuse("there is no dual run %s; check the label, or run `dualrun start` to its end", r.New.Application)
	}
	return nil
}

// checkOrigin refuses a trial that no longer has the state which its start has checked.
func (r *Run) checkOrigin(ctx context.Context) error {
	if r.New.Role.IsLive || r.New.Role.Heir != "" {
		return nil
	}
	ran, err := pause.RanWithoutRestore(ctx, r.New.Cluster)
	if ran {
		return refuse("%s has begun with empty state, as after a reset; start a dual run with another label",
			r.New.Application)
	}
	return err
}

// outputs returns the real topics that the new version is known to write.
func (r *Run) outputs(ctx context.Context) ([]string, error) { return r.outputsOf(ctx, r.New) }

// outputsOf returns the outputs of this build, and the real topics of a version's copies. Those of
// ToEach are known only by their copies.
func (r *Run) outputsOf(ctx context.Context, v *Version) ([]string, error) {
	_, all := r.config.Graph.UserTopics()
	all = append(all, v.DeadLetters...)
	found, err := v.Find(ctx, nil)
	for _, f := range found {
		name := graph.RealTopic(v.Application, f.Name)
		// The copies of shop-dualrun-v2 look like copies of shop too.
		if name != f.Name && graph.IsDual(v.Application) == graph.IsDual(f.Name) {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return slices.Compact(all), err
}

func init() { pause.ReservesNames = true }
