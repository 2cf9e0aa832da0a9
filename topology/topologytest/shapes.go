package topologytest

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
)

// shapeLog implements upgrade.ShapeLog for a Driver.
type shapeLog struct {
	changelog *log // nil if the store is new
	partition int32
}

func (d *Driver) shapeLog(decl *state.Decl, partition int32) upgrade.ShapeLog {
	return shapeLog{d.changelogs[decl.Full()], partition}
}

// Newest implements upgrade.Past.
func (p past) Newest(ctx context.Context, d *state.Decl, partition int32, offsets int64,
	visit func(key, value []byte)) error {
	return p.d.shapeLog(d, partition).Newest(ctx, offsets, visit)
}

// recordShapes records the JSON types of all stores, as the tasks of an application do when they
// open.
func (d *Driver) recordShapes() bool {
	for _, sub := range d.graph.Subs {
		for _, decl := range sub.Stores {
			if !graph.HasShape(decl) {
				continue
			}
			for p := range sub.Tasks(Application, d.count) {
				l, _ := d.changelog(decl, p)
				if _, err := upgrade.OpenShapes(context.Background(), decl, shapeLog{l, p}); !d.check(err) {
					return false
				}
			}
		}
	}
	return true
}

func (l shapeLog) Shapes() []upgrade.Shape {
	if l.changelog == nil {
		return nil
	}
	return slices.Clone(l.changelog.shapes[l.partition])
}

func (l shapeLog) Record(ctx context.Context, s upgrade.Shape) error {
	if l.changelog.shapes == nil {
		l.changelog.shapes = make(map[int32][]upgrade.Shape)
	}
	err := l.Forget(ctx, s)
	l.changelog.shapes[l.partition] = append(l.Shapes(), s)
	return err
}

func (l shapeLog) Forget(_ context.Context, s upgrade.Shape) error {
	l.changelog.shapes[l.partition] = slices.DeleteFunc(l.Shapes(), func(x upgrade.Shape) bool { return x.ID() == s.ID() })
	return nil
}

func (l shapeLog) End(context.Context) (int64, error) { return l.changelog.end(l.partition), nil }

func (l shapeLog) Newest(_ context.Context, _ int64, visit func(key, value []byte)) error {
	for _, e := range l.changelog.parts[l.partition] {
		if !e.aborted {
			visit(e.Key, e.Value)
		}
	}
	return nil
}

func (l shapeLog) Written(_ context.Context, from int64) (bool, error) {
	return l.changelog.end(l.partition) > from, nil
}
