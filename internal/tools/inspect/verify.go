package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/shell"
	"github.com/kolkstreams/kolk/store/badgerstore"
)

// doubt is an error that makes the result "cannot tell".
type doubt string

func (d doubt) Error() string { return string(d) }

// local is the directory of a task or of a global table.
type local struct {
	path      string
	partition int32
	stores    []*text.Store
}

// Verify compares the last checkpoints in a state directory with the changelogs. It returns a
// report for each of the stores that is there, with up to show keys. An instance may be running.
func (c *Changelogs) Verify(ctx context.Context, root string, stores []*text.Store, show int) ([]diff.Report, error) {
	reports := make(map[*text.Store]*diff.Report)
	for _, l := range c.locals(root, stores) {
		for _, s := range l.stores {
			reports[s] = cmp.Or(reports[s], &diff.Report{Name: s.Decl.Name, Want: "changelog", Got: "local"})
		}
		if err := c.verifyLocal(ctx, l, reports, show); err != nil {
			return nil, fmt.Errorf("verify %s: %w", l.path, err)
		}
	}
	var all []diff.Report
	for _, s := range stores {
		if r := reports[s]; r != nil {
			all = append(all, *r)
		}
	}
	return all, nil
}

func (c *Changelogs) locals(root string, stores []*text.Store) (all []local) {
	dir := statedir.Peek(root, c.Application, c.Graph)
	for _, s := range stores {
		for p := range c.tasksOf(s) {
			path := dir.Global(s.Decl.Full())
			if sub := c.subOf(s); sub != nil {
				path = dir.Task(dir.Folder(sub, p), p)
			}
			if _, err := os.Stat(filepath.Join(path, "rows")); s.Decl.InMemory || errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if i := slices.IndexFunc(all, func(l local) bool { return l.path == path }); i >= 0 {
				all[i].stores = append(all[i].stores, s)
			} else {
				all = append(all, local{path, p, []*text.Store{s}})
			}
		}
	}
	return all
}

// openCopy opens a copy of a directory, because to open a store is to write to it.
func openCopy(ctx context.Context, from, to string) (*badgerstore.Store, error) {
	if err := os.RemoveAll(filepath.Join(to, "copy")); err != nil {
		return nil, err
	}
	if err := statedir.Copy(ctx, from, filepath.Join(to, "copy")); errors.Is(err, statedir.ErrBusy) {
		return nil, doubt(err.Error() + "; pause the application, or stop the instance")
	} else if err != nil {
		return nil, fmt.Errorf("copy it: %w; it must be readable, and TMPDIR must have room for it", err)
	}
	// After a power loss, Open reverts the copy to its image, as a start would.
	s, err := badgerstore.Open(filepath.Join(to, "copy"),
		badgerstore.Config{Memory: 4 << 20, OpenSegments: 1, Verify: true, Logger: quiet})
	if err == nil && s.Opened().Wiped {
		_ = s.Close(false) // the copy is deleted
		return nil, doubt("a start would not use it: " + s.Opened().Reason)
	}
	return s, err
}

func (c *Changelogs) verifyLocal(ctx context.Context, l local, reports map[*text.Store]*diff.Report, show int) error {
	temp, err := tempDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	disk, openErr := openCopy(ctx, l.path, temp)
	if errors.Is(openErr, badgerstore.ErrCorrupt) { // a write may have gone unnoticed
		disk, openErr = openCopy(ctx, l.path, temp)
	}
	if openErr == nil {
		defer disk.Close(false)
	}
	isTold := false
	for _, s := range l.stores {
		r, err := reports[s], openErr
		before := r.Missing + r.Extra + r.Different
		if err == nil {
			err = c.verifyStore(ctx, disk, s, l.partition, r, show)
		}
		switch why, isDoubt := errors.AsType[doubt](err); {
		case isDoubt:
			r.Doubt("%s: %v", l.path, why)
		case errors.Is(err, changelog.ErrTruncated) || errors.Is(err, changelog.ErrStalled):
			r.Doubt("%v; run this again", err)
		case cluster.IsGone(err):
			r.Doubt("%v; keep %s, which may be the last copy", err, l.path)
		case errors.Is(err, badgerstore.ErrCorrupt):
			r.Rows = slices.Insert(r.Rows, 0, diff.Row{Kind: "damaged", Partition: &l.partition, Note: err.Error()})
			r.Different++
		case err != nil:
			return err
		}
		if r.Missing+r.Extra+r.Different > before && !isTold {
			isTold = true
			aside := filepath.Join(l.path, "..", "..", "differs-"+filepath.Base(l.path))
			r.Notes = append(r.Notes, "to restore from the changelog, stop the instance, run this, and start it:\n    "+
				shell.Command("mv", l.path, aside))
		}
	}
	return nil
}

func (c *Changelogs) verifyStore(ctx context.Context, disk *badgerstore.Store, s *text.Store, partition int32,
	report *diff.Report, show int) error {
	data, err := meta.DecodeCheckpoint(disk.Data())
	if err != nil {
		return doubt(err.Error())
	}
	r, err := c.open(ctx, s, partition)
	if err != nil {
		return err
	}
	for i := range r.ranges {
		if r.ranges[i].End, err = r.position(data, r.ranges[i]); err != nil {
			return err
		}
	}
	logs, err := diff.New("", c.Memory/2)
	if err != nil {
		return err
	}
	defer logs.Close()
	x := &comparison{reader: r, sides: logs, report: report, partition: partition}
	if err := x.addChangelog(ctx); err != nil {
		return err
	}
	if err := x.addLocal(ctx, disk, 2*data.Stores[s.Decl.Full()].Slot); err != nil {
		return err
	}
	return logs.Compare(ctx, report, diff.Options{Show: show, Judge: x.judge, Row: x.row})
}

// position returns how far a checkpoint goes in a partition, if the two can be compared.
func (r *reader) position(data meta.CheckpointData, span changelog.Range) (int64, error) {
	name := r.Decl.Full()
	held, ok := data.Stores[name]
	if r.global != nil {
		held, ok = data.Stores[strconv.Itoa(int(span.Partition))]
	} else if !slices.ContainsFunc(r.committed, func(c meta.Committed) bool { return c.Known }) {
		return 0, doubt("its task has no committed offsets, which say what has expired")
	}
	if !ok || held.Next < 0 {
		return 0, doubt("it has no checkpoint of the store yet; let the instance run for a while")
	}
	if was, now := data.StoreFormats[name], meta.StoreFormat(r.Decl); was != now {
		return 0, doubt(fmt.Sprintf("it was written as %q, not as %q; use the build that wrote it", was, now))
	}
	origin := replica.Origin{Cluster: data.Cluster, Topic: span.Topic, TopicID: held.TopicID,
		At: cmp.Or(held.RemovedAt, data.At)}
	bounds := replica.Bounds{Start: span.From, End: span.End, Expires: retention.Expires(r.Decl)}
	if why := cmp.Or(origin.Stale(r.logs.ID, r.logs.Topics), held.Mismatch(r.Decl),
		bounds.Stale(span.Topic, span.Partition, held.Next)); why != "" {
		return 0, doubt("a start would not use it: " + why)
	}
	return held.Next, nil
}
