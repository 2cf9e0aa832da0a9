package savepoint

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/correction"
)

// CreateOptions are the options of Create.
type CreateOptions struct {
	// Pause is called if instances run, and returns when the application commits nothing any more.
	// Without it, instances must be stopped.
	Pause func(context.Context) (resume func() error, err error)
	// Await is called before Pause, and returns when a pause would hold soon. It may be nil.
	Await func(context.Context) error
	// MaxPause is how long the pause may take; 0 is without a limit.
	MaxPause    time.Duration
	AtLeastOnce bool
	MinFreeDisk int64                   // bytes to leave for stores on the same disk
	Progress    func(done, total int64) // in offsets; may be nil
}

// CheckGuarantee refuses an application that has no consistent state to copy.
func (m *Manifest) CheckGuarantee(atLeastOnce bool) error {
	if m.WasRunning && atLeastOnce {
		return Refuse("under at-least-once, changelogs and offsets agree only after a clean stop; stop all instances first")
	}
	return nil
}

func changed(what string) error {
	return fmt.Errorf("%s has changed during the copy; try again when no deploy is under way", what)
}

// Create writes a savepoint into an empty directory. After an error it removes what it has written.
//
// It copies the logs while the application runs, and pauses it only for their tails. Compaction
// does no harm, because the record that replaces another is copied too.
func Create(ctx context.Context, c *admin.Client, dir string, o CreateOptions) (_ *Savepoint, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("create a savepoint in %s: %w", dir, err)
		}
	}()
	x, release, err := newCopier(ctx, c, dir, o, func(m *Manifest) error {
		if m.WasRunning && o.Pause == nil {
			return Refuse("instances of %s run; stop them first", m.Application)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	defer func() { release(err == nil) }()
	for _, step := range []func(context.Context) error{x.open, x.approach, x.await, x.cut, x.saveShapes,
		x.saveSchemas, x.compact, x.seal} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	return x.Savepoint, nil
}

// newCopier surveys the application, and claims the directory. check, if it is set, comes between.
func newCopier(ctx context.Context, c *admin.Client, dir string, o CreateOptions, check func(*Manifest) error) (
	x *copier, release func(keep bool), err error) {
	began := time.Now()
	m, err := Survey(ctx, c)
	if err == nil {
		err = m.CheckGuarantee(o.AtLeastOnce)
	}
	if err == nil && check != nil {
		err = check(m)
	}
	if err != nil {
		return nil, nil, err
	}
	m.AtLeastOnce = o.AtLeastOnce
	x = &copier{Savepoint: &Savepoint{Manifest: *m, Dir: dir}, c: c, o: o, located: began}
	x.reader, err = changelog.NewReader(changelog.Config{Opts: c.Options("copy"), FetchBytes: fetchBytes})
	if err != nil {
		return nil, nil, err
	}
	unlock, err := claimDir(dir)
	if err != nil {
		x.reader.Close()
		return nil, nil, err
	}
	return x, func(keep bool) {
		unlock(keep)
		x.reader.Close()
	}, nil
}

// approach copies until what is left is soon copied, or gets no smaller. The topics of global
// tables change even while no instance runs.
func (x *copier) approach(ctx context.Context) error {
	for last := time.Duration(0); ; {
		began := time.Now()
		if _, err := x.copyLogs(ctx, Changelog, Input, Global); err != nil {
			return err
		}
		took := time.Since(began)
		if took < 100*time.Millisecond || last > 0 && took > last*3/4 {
			return nil
		}
		last = took
		if _, err := x.look(ctx, cluster.Stable); err != nil {
			return err
		}
	}
}

// await comes after the long part of the copy, in which an instance may have died.
func (x *copier) await(ctx context.Context) error {
	if !x.WasRunning || x.o.Await == nil {
		return nil
	}
	began := time.Now()
	if err := x.o.Await(ctx); err != nil || time.Since(began) < time.Second {
		return err
	}
	if _, err := x.look(ctx, cluster.Stable); err != nil {
		return err
	}
	return x.approach(ctx)
}

func (x *copier) look(ctx context.Context, end cluster.Bound) ([]cluster.Offset, error) {
	x.located = time.Now()
	offsets, err := x.c.Committed(ctx, end == cluster.Written)
	if err != nil {
		return nil, err
	}
	return offsets, x.locate(ctx, x.c, offsets, end)
}

// cut copies the rest while the application stands still. A second look proves that it did.
func (x *copier) cut(ctx context.Context) (err error) {
	if x.WasRunning && x.o.MaxPause > 0 {
		tooLong := fmt.Errorf("the pause has taken longer than --max-pause %v; try again, or raise it", x.o.MaxPause)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, x.o.MaxPause, tooLong)
		defer cancel()
		defer func() {
			if err != nil && context.Cause(ctx) == tooLong {
				err = fmt.Errorf("%w: %w", tooLong, err)
			}
		}()
	}
	if x.WasRunning {
		began := time.Now()
		resume, pauseErr := x.o.Pause(ctx)
		if pauseErr != nil {
			return pauseErr
		}
		defer func() {
			err = errors.Join(err, resume())
			x.Paused = time.Since(began).Milliseconds()
		}()
	}
	x.Created = time.Now().UTC().Truncate(time.Millisecond)
	var seen [2][]cluster.Offset
	var copied int64
	for i := range seen {
		if seen[i], err = x.look(ctx, cluster.Written); err != nil {
			return err
		}
		if copied, err = x.copyLogs(ctx, Changelog, Input, Internal); err != nil {
			return err
		}
	}
	if err := x.saveJournal(ctx); err != nil {
		return err
	}
	isSame := func(a, b cluster.Offset) bool { return a.Next == b.Next && a.Metadata == b.Metadata }
	if copied > 0 || !slices.EqualFunc(seen[0], seen[1], isSame) {
		return changed("the state")
	}
	if !maps.Equal(namesIn(seen[1]), x.names) {
		return changed("the set of inputs and stores")
	}
	if err := x.c.CheckPositions(ctx, seen[1], x.copiedLogs()...); err != nil {
		return err
	}
	return x.checkStillStopped(ctx)
}

// saveJournal runs while no task takes a correction, so the copies have just those that it finds.
func (x *copier) saveJournal(ctx context.Context) error {
	journal, err := correction.Journal(ctx, x.c.Cluster)
	if cluster.IsDenied(err) { // an application can run without the topic, and needs its savepoints
		x.c.Log.Warn("the savepoint lacks the journal of corrections", "error", err)
		return nil
	}
	x.setJournal(journal)
	return err
}

// checkStillStopped finds an instance that has started during the copy. Its open transaction shows
// in no offset, but the saved ends of the outputs would include its results.
func (x *copier) checkStillStopped(ctx context.Context) error {
	if x.WasRunning {
		return nil
	}
	group, err := x.c.Group(ctx)
	if err == nil && len(group.Members) > 0 {
		return changed("the set of instances")
	}
	return err
}

// namesIn returns the topics that have offsets, and the stores that these list.
func namesIn(offsets []cluster.Offset) map[uint32]bool {
	names := make(map[uint32]bool)
	for _, o := range offsets {
		names[meta.NameHash(o.Topic)] = true
		for _, p := range o.Meta.Parts {
			names[p.Name] = true
		}
	}
	return names
}

// copiedLogs returns the partitions with copied records, up to the last of these.
func (x *copier) copiedLogs() (logs []changelog.Range) {
	for _, l := range x.logs {
		if l.Records > 0 {
			logs = append(logs, changelog.Range{Topic: l.topic.Name, ID: l.topic.id(), Partition: l.number, End: l.offset + 1})
		}
	}
	return logs
}

func (x *copier) saveShapes(ctx context.Context) error {
	logs := x.copiedLogs()
	return x.c.Retry(ctx, "JSON types", func() error {
		shapes, err := x.c.WrittenShapes(ctx, logs)
		for _, t := range x.Topics {
			t.Shapes = shapes[t.Name]
		}
		return err
	})
}
