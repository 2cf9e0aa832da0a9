package upgrade_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
)

// run describes an earlier run of an application with one task.
type run struct {
	committed []meta.Committed
	others    []meta.Committed // of inputs that the task does not have
	used      map[string]bool  // stores with a record in their changelog
	logs      map[string]uint16
	unread    []upgrade.Unread
}

func (r run) At(string, int32) meta.Committed { return r.committed[0] }
func (r run) Group(context.Context) (out []upgrade.Offset, err error) {
	if r.committed[0].Next >= 0 {
		out = append(out, upgrade.Offset{Topic: "in", Committed: r.committed[0]})
	}
	for _, c := range r.others {
		out = append(out, upgrade.Offset{Topic: "other", Committed: c})
	}
	return out, nil
}
func (r run) Stable(_ context.Context, all []upgrade.Offset) ([]upgrade.Offset, error) {
	return all, nil
}
func (r run) Beginning(context.Context, string, int32, graph.Start) (int64, error) { return 0, nil }
func (r run) IsTrimmed(context.Context, string, []int32) (bool, error)             { return false, nil }
func (r run) Log(d *state.Decl) uint16                                             { return r.logs[d.Full()] }
func (r run) Unread(context.Context) ([]upgrade.Unread, error)                     { return r.unread, nil }
func (r run) HasRecords(_ context.Context, topic string, _ []int32) (bool, error) {
	if store, ok := strings.CutSuffix(topic, "-changelog"); ok {
		return r.used[strings.TrimPrefix(store, "app-")], nil
	}
	return r.used["topic"], nil
}
func (r run) Newest(context.Context, *state.Decl, int32, int64, func(key, value []byte)) error {
	return nil
}
func (r run) Changelogs(context.Context) (names []string, err error) {
	for name := range r.used {
		names = append(names, name)
	}
	return names, nil
}

// numbers returns a store with string keys and int64 values.
func numbers(name string) *state.Decl {
	return &state.Decl{Name: name, Kind: "keyvalue", Key: "string", Value: "int64"}
}

func part(d *state.Decl) meta.Part {
	return meta.Part{
		Name: meta.NameHash(d.Full()), Format: meta.FormatHash(meta.StoreFormat(d)),
		Log: 5, Since: -1, Left: -1,
	}
}

// with returns the metadata of a task with one store.
func with(p meta.Part) meta.Meta { return meta.Meta{Parts: []meta.Part{p}} }

func TestCompare(t *testing.T) {
	counts, texts := numbers("counts"), &state.Decl{Name: "counts", Kind: "keyvalue", Key: "string", Value: "string"}
	left := part(counts)
	left.Left = 7
	old, held := numbers("totals"), &state.Decl{Name: "counts", Kind: "keyvalue", Key: "string", Value: "string", Derived: true}
	renamed, fresh, derived, own := numbers("counts"), numbers("counts"), numbers("counts"), numbers("counts")
	renamed.OldName, fresh.Fresh, derived.Derived, own.Own = "totals", true, true, true
	for name, c := range map[string]struct {
		decl     *state.Decl
		previous meta.Meta
		unknown  bool // another program has committed the offset
		used     string
		log      uint16
		allow    bool
		want     error
		text     string // part of the error or of the only notice; empty if there is neither
	}{
		"the same": {decl: counts, previous: with(part(counts)), used: "counts"},
		"another format": {decl: texts, previous: with(part(counts)), used: "counts", allow: true,
			want: upgrade.ErrIncompatible, text: "value was int64 and is string; at the cost of the stored rows, declare store.Version(1)"},
		"another format of a store without options": {decl: held, previous: with(part(counts)), used: "counts",
			want: upgrade.ErrIncompatible, text: "value was int64 and is string; at the cost of the stored rows, give the operator another name"},
		"the changelog was made anew": {decl: counts, previous: with(part(counts)), log: 9,
			want: upgrade.ErrIncompatible, text: "changelog was deleted"},
		"made anew, and that is accepted": {decl: counts, previous: with(part(counts)), log: 9, allow: true},
		"left behind": {decl: counts, previous: with(left), used: "counts",
			want: upgrade.ErrMovedOffsets, text: "in/0 from offset 7 to"},
		"left behind, and no store with options": {decl: derived, previous: with(left), used: "counts",
			want: upgrade.ErrMovedOffsets, text: "at the cost of the records in between"},
		"left behind, nobody knows where": {decl: counts, used: "counts", want: upgrade.ErrMovedOffsets, text: "has processed in/0 up to offset"},
		"left behind, and accepted":       {decl: counts, used: "counts", allow: true},
		"new":                             {decl: counts, text: "lacks the records up to 1970-01-01T00:00:01Z"},
		"new, nothing was read":           {decl: counts, previous: meta.Meta{PartitionTime: -1}},
		"another tool's offset": {decl: counts, unknown: true, used: "counts",
			want: upgrade.ErrMovedOffsets, text: "set by another tool"},
		"after Kafka Streams": {decl: counts, previous: meta.Meta{Foreign: true}, used: "counts"},
		"a kind that Kafka Streams lacks": {decl: own, previous: meta.Meta{Foreign: true}, used: "counts",
			want: upgrade.ErrMovedOffsets, text: `store "counts": a build without`},
		"renamed without a word": {decl: counts, previous: with(part(old)), used: "totals",
			want: upgrade.ErrIncompatible, text: `store.Renamed("totals")`},
		"renamed": {decl: renamed, previous: with(part(old)), used: "totals"},
		"renamed with its operator": {decl: derived, previous: with(part(old)), used: "totals",
			want: upgrade.ErrIncompatible, text: "give its operator the old name"},
		"another store of the format": {decl: fresh, previous: with(part(old)), used: "totals",
			text: "lacks the records up to"},
		"the lost one has no changelog": {decl: counts, previous: with(part(old)), text: "lacks the records up to"},
	} {
		t.Run(name, func(t *testing.T) {
			if c.previous.PartitionTime == 0 {
				c.previous.PartitionTime = 1000
			}
			past := run{
				committed: []meta.Committed{{Next: 20, Known: !c.unknown, Meta: c.previous}},
				used:      map[string]bool{c.used: c.used != ""},
				logs:      map[string]uint16{"counts": c.log},
			}
			sub := &graph.Sub{Inputs: []*graph.Input{{Topic: graph.Topic{Name: "in"}}}, Stores: []*state.Decl{c.decl}}
			g := &graph.Graph{Subs: []*graph.Sub{sub}}
			found, err := upgrade.Compare(t.Context(), g, "app", map[string]int32{"in": 1}, past, c.allow)
			if err != nil {
				t.Fatal(err)
			}
			got := errors.Join(found.Faults...)
			if !errors.Is(got, c.want) || c.want != nil && !strings.Contains(got.Error(), c.text) {
				t.Errorf("refused with %v", got)
			}
			if c.want != nil {
				return
			}
			if len(found.Notices) == 0 && c.text != "" || len(found.Notices) > 0 && !strings.Contains(found.Notices[0].Problem, c.text) {
				t.Errorf("notices %+v", found.Notices)
			}
			if err := upgrade.Task(t.Context(), g, "app", sub, 0, past, nil, c.allow); err != nil {
				t.Errorf("the task alone is refused: %v", err)
			}
		})
	}
}

// A new repartition topic may replace another one, under whose name records were left.
func TestRecordsLeftInARepartitionTopicAreNotLost(t *testing.T) {
	counts, totals := numbers("counts"), numbers("totals")
	const topic = "app-old-repartition"
	known := with(part(counts))
	known.Inputs = []uint32{meta.NameHash("app-new-repartition")}
	for name, c := range map[string]struct {
		stores []*state.Decl
		unread meta.Meta
		read   *meta.Meta // of the committed offset of the new topic
		allow  bool
		want   error
	}{
		"for the same store":           {stores: []*state.Decl{counts}, unread: with(part(counts)), want: upgrade.ErrMovedOffsets},
		"that is accepted":             {stores: []*state.Decl{counts}, unread: with(part(counts)), allow: true},
		"for another store":            {stores: []*state.Decl{counts}, unread: with(part(totals))},
		"neither has stores":           {want: upgrade.ErrMovedOffsets},
		"the old one had a store":      {unread: with(part(totals))},
		"the new one is in use":        {stores: []*state.Decl{counts}, unread: with(part(counts)), read: &known},
		"only the new one has a store": {stores: []*state.Decl{counts}},
	} {
		t.Run(name, func(t *testing.T) {
			past := run{committed: []meta.Committed{{Next: -1}}, unread: []upgrade.Unread{{topic, c.unread}, {topic, c.unread}}}
			if c.read != nil {
				past.committed[0] = meta.Committed{Next: 5, Known: true, Meta: *c.read}
			}
			sub := &graph.Sub{Inputs: []*graph.Input{{Topic: graph.Topic{Name: "new", Repartition: true}}}, Stores: c.stores}
			g := &graph.Graph{Subs: []*graph.Sub{sub}}
			found, err := upgrade.Compare(t.Context(), g, "app", map[string]int32{"app-new-repartition": 2}, past, c.allow)
			if err != nil {
				t.Fatal(err)
			}
			for _, err := range []error{errors.Join(found.Faults...), upgrade.Task(t.Context(), g, "app", sub, 0, past, nil, c.allow)} {
				if !errors.Is(err, c.want) || err != nil && strings.Count(err.Error(), topic) != 1 {
					t.Errorf("refused with %v, want %v", err, c.want)
				}
			}
		})
	}
}
