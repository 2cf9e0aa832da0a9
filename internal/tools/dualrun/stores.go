package dualrun

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
)

// StoreOptions choose the stores to compare. The zero value chooses none.
type StoreOptions struct {
	AllStores bool
	Stores    []string // only these
}

// HasStores reports whether stores are to be compared.
func (o StoreOptions) HasStores() bool { return o.AllStores || len(o.Stores) > 0 }

// isQueryable reports whether callers can read a store whose rows each version has for itself.
func isQueryable(d *state.Decl) bool {
	return d.Read != nil && !d.Derived && !d.Layout.IsInternal && d.Source == ""
}

// ChooseStores returns the names of the stores to compare.
func (r *Run) ChooseStores(o StoreOptions) (names []string, err error) {
	if !o.HasStores() {
		return nil, nil
	}
	for _, d := range r.config.Graph.Stores() {
		if isQueryable(d) {
			names = append(names, d.Name)
		}
	}
	if len(names) == 0 {
		return nil, refuse("no store of this build can be queried and has its own changelog; leave out --stores")
	}
	for _, name := range o.Stores {
		if !slices.Contains(names, name) {
			return nil, refuse("--store names %q; the stores that can be compared are %q", name, names)
		}
	}
	isLeftOut := func(name string) bool { return len(o.Stores) > 0 && !slices.Contains(o.Stores, name) }
	return slices.DeleteFunc(names, isLeftOut), nil
}

// storeSet compares stores by their changelogs. As with outputs, only the tails are read in the
// pause. A difference counts even if timing caused it, because it still changes what callers read.
type storeSet struct {
	r       *Run
	options CompareOptions
	all     []*storePair
	offsets [2]cluster.GroupOffsets // at the cut
	open    gaps                    // at the cut
}

// storePair is a store of the old version, side 0, and that of the new one.
type storePair struct {
	sides [2]*text.Store
	// isByPartition is set if a key must be in the same partition on both sides.
	isByPartition bool
	next          pause.Offsets // to read
	mu            sync.Mutex    // for logs
	logs          *diff.Logs    // nil if the store cannot be compared
	report        diff.Report
}

// openStores returns a set that must be closed, also after an error.
func (r *Run) openStores(ctx context.Context, o CompareOptions) (*storeSet, error) {
	s := &storeSet{r: r, options: o}
	names, err := r.ChooseStores(o.StoreOptions)
	if err != nil {
		return s, err
	}
	for _, name := range names {
		x := &storePair{next: make(pause.Offsets), report: diff.Report{Name: "store " + name, Want: "old", Got: "new"}}
		s.all = append(s.all, x)
		if err := x.open(ctx, pair{r.Old, r.New}, name, o.Memory/4/int64(len(names))); err != nil {
			return s, err
		}
	}
	return s, nil
}

func (x *storePair) open(ctx context.Context, versions pair, name string, memory int64) (err error) {
	var partitions [2]int
	for side, v := range versions {
		x.sides[side], err = text.New(ctx, v.Graph, v.Application).Store(name)
		if err != nil {
			return err
		}
		ranges, err := v.Ranges(ctx, cluster.Stable, x.sides[side].Changelog)
		if cluster.IsGone(err) {
			x.report.Doubt("%s lacks the store, or has another version of it; choose the others with --store", v.Application)
			return nil
		} else if err != nil {
			return err
		}
		partitions[side] = len(ranges)
	}
	// Each task of a processor may have its own row of a key.
	x.isByPartition = x.sides[1].Decl.KeyPartitioner == nil
	if x.isByPartition && partitions[0] != partitions[1] {
		x.report.Doubt("its rows belong to tasks, and the versions have %d and %d tasks; choose the others with --store",
			partitions[0], partitions[1])
		return nil
	}
	x.logs, err = diff.New("", memory)
	return err
}

func (s *storeSet) close() {
	for _, x := range s.all {
		if x.logs != nil {
			x.logs.Close()
		}
	}
}

// read continues to read the changelogs.
func (s *storeSet) read(ctx context.Context, end cluster.Bound) error {
	for _, x := range s.all {
		if x.logs == nil {
			continue
		}
		for side := range x.sides {
			if err := x.read(ctx, s.r.New.Cluster, side, end); err != nil {
				return err
			}
		}
	}
	return nil
}

// readAhead leaves little to read in the pause. Each pass reads what came during the one before.
func (s *storeSet) readAhead(ctx context.Context) error {
	for range 3 {
		if err := s.read(ctx, cluster.Stable); err != nil {
			return err
		}
	}
	return nil
}

// readAt reads the rest of the changelogs, and the clocks of the stores.
func (s *storeSet) readAt(ctx context.Context, c *cut) error {
	if len(s.all) == 0 {
		return nil
	}
	s.open = c.gaps
	err := pair{s.r.Old, s.r.New}.each(func(side int, v *Version) (err error) {
		if err := v.FindOldOffsets(ctx); err != nil {
			return err
		}
		s.offsets[side], err = v.Pauses.Committed(ctx, true)
		return err
	})
	return errors.Join(err, s.read(ctx, cluster.Written))
}

func (x *storePair) read(ctx context.Context, c *cluster.Cluster, side int, end cluster.Bound) error {
	ranges, err := c.Ranges(ctx, end, x.sides[side].Changelog)
	if err != nil {
		return err
	}
	return readNew(ctx, c, ranges, x.next, func(r changelog.Range, k changelog.Record) error {
		return x.put(side, r.Partition, k)
	})
}

// put adds a changelog record. Keys are decoded, because the versions may have other schema ids.
func (x *storePair) put(side int, partition int32, k changelog.Record) error {
	s := x.sides[side]
	if s.Decl.IsAuxiliary(k.Key) { // it follows from the elements
		return nil
	}
	name, _ := s.Row(k.Key, nil, -1) // what cannot be decoded is compared as bytes
	id := shortened(fmt.Appendf(nil, "%s %s %d %d", []byte(name.Key), []byte(name.Element),
		name.Start.UnixMilli(), name.End.UnixMilli()))
	if x.isByPartition {
		id = binary.BigEndian.AppendUint32(id, uint32(partition))
	}
	hasVersions := s.Decl.Layout.Form == state.ByVersion
	if hasVersions {
		id = binary.BigEndian.AppendUint64(id, ^uint64(k.Timestamp)) // the newest comes first
	}
	var row []byte
	if k.Value != nil || hasVersions {
		row = storedRow{side, partition, k.Timestamp, k.Key, k.Value}.encode()
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	return [...]*diff.Log{&x.logs.Want, &x.logs.Got}[side].Put(id, row)
}

// compare returns a report for each store. Call it once, after readAt.
func (s *storeSet) compare(ctx context.Context) (reports []diff.Report, err error) {
	for _, x := range s.all {
		if x.logs != nil {
			j := newRowJudge(x.sides, s.offsets, s.options.Tolerance)
			err := x.logs.Compare(ctx, &x.report, diff.Options{Show: s.options.Show, Judge: j.judge, Row: j.show})
			if err != nil {
				return nil, err
			}
			if why := s.doubt(x.sides[1].Decl.Name); why != "" && x.report.Verdict() == diff.Different {
				x.report.Distrust(why)
			}
		}
		reports = append(reports, x.report)
	}
	return reports, nil
}

// doubt says why other rows of a store need not mean other answers. It is empty if they do.
func (s *storeSet) doubt(store string) string {
	flow := wholeFlow(s.r.config.Graph)
	writers := flow.Writers[store]
	for _, n := range flow.Upstream(nil, writers...) {
		if slices.Contains(writers, n) {
			if n.Keys == graph.SlotKeys {
				return "equal rankings may have their values in other slots; choose the other stores with --store"
			}
			continue
		}
		for _, g := range s.open.all {
			if g.store == n.WrittenStore || g.store == "/"+n.Name {
				return "some results upstream are not sent yet: " + g.why + "; compare again"
			}
		}
	}
	return ""
}

// checkStores refuses a cut-over unless the chosen stores are equal at the cut.
func (p *Cutover) checkStores(ctx context.Context, c *cut) (err error) {
	if err := p.stores.readAt(ctx, c); err != nil {
		return err
	}
	p.Stores, err = p.stores.compare(ctx)
	if err != nil {
		return err
	}
	var different []string
	for _, r := range p.Stores {
		switch r.Verdict() {
		case diff.Different:
			different = append(different, r.Name)
		case diff.CannotTell:
			err = refuse("cannot tell whether %s is equal: %s", r.Name, r.Doubts[0])
		}
	}
	if len(different) > 0 {
		return refuse("callers would get other answers from %s; see docs/dual-run.md#when-stores-differ",
			strings.Join(different, ", "))
	}
	return err
}
