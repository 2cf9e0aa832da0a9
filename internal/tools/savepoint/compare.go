package savepoint

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
)

const sameBuild = "restore with the build that has written the state"

// compare refuses a topology that would misread or lose what the savepoint has. A start cannot see
// that later, because the restore lists all stores as they are declared now.
func (p *Plan) compare(context.Context) error {
	var faults []error
	var added []*state.Decl
	used := make(map[*Topic]bool)
	for _, f := range p.Fills {
		faults = append(faults, p.checkTakeOver(f))
		switch used[f.Saved] = true; {
		case f.Reader == nil:
		case f.Saved.Records() > 0:
			faults = append(faults, p.compareStore(f))
		case f.Saved == nil && len(f.Changes) == 0 && p.Savepoint.ID != "":
			added = append(added, f.Decl)
			p.Note("Store %s is not in the savepoint, and starts empty.", f.Decl.Name)
			hasFixedWindows := f.Decl.Ends != nil && !f.Decl.Layout.IsByID
			if hasFixedWindows || f.Decl.Layout.Form == state.BySession {
				p.Note("The windows of %s that were open at the savepoint get partial results, also as final ones.", f.Decl.Name)
			}
		}
	}
	_, outputs := p.Client.Graph.UserTopics()
	for _, t := range p.Savepoint.Topics {
		switch {
		case t.Records() == 0 || used[t]:
		case t.Role == Internal && p.Savepoint.isOfRemovedBranch(t, used, outputs):
			p.Note("The %d unread records of %s are left out, since its branch was removed.", t.Records(), t.Name)
		case t.Role == Internal:
			faults = append(faults, Refuse("%s has %d unread records, and the topology does not read it; %s", t.Name,
				t.Records(), sameBuild))
		case t.Role == Changelog:
			p.Note("The saved rows of store %s are left out.", t.Store)
			faults = append(faults, p.checkRenamed(t, added))
		}
	}
	if s := p.Savepoint; s.ID != "" && !slices.ContainsFunc(p.Positions, func(x *Position) bool { return x.Was > 0 }) {
		return Refuse("the savepoint of %s has no input of this topology; %s", s.Application, sameBuild)
	}
	return errors.Join(faults...)
}

// checkTakeOver refuses a sorting topic whose waiting records would miss operators of its input.
func (p *Plan) checkTakeOver(f *Fill) error {
	if f.Saved.Records() == 0 {
		return nil
	}
	reader := strings.TrimPrefix(f.Topic, p.Application) // that of Topic.Repartitioned has another name
	for _, x := range p.sortedInto(f) {
		if err := upgrade.CheckTakeOver(x.Sub, x.Input, p.Savepoint.Application, reader); err != nil {
			return Refuse("%w", err)
		}
	}
	return nil
}

var storeVersion = regexp.MustCompile(`-v[0-9]+$`)

// checkRenamed refuses a new store that has the format of one that is gone, as a start does.
func (p *Plan) checkRenamed(gone *Topic, added []*state.Decl) error {
	base := storeVersion.ReplaceAllString(gone.Store, "")
	if slices.ContainsFunc(p.Fills, func(f *Fill) bool {
		return f.Decl != nil && storeVersion.ReplaceAllString(f.Decl.Full(), "") == base
	}) {
		return nil
	}
	format, ok := p.Savepoint.formatOf(gone.Store)
	for _, d := range added {
		if ok && !d.Fresh && meta.SameFormat(format, meta.FormatHash(meta.StoreFormat(d))) {
			return Refuse("store %s is new, and store %s of the same format is gone; declare store.Renamed(%q) if it is "+
				"the same store, or store.Renamed(\"\"); or %s", d.Name, gone.Store, base, sameBuild)
		}
	}
	return nil
}

func (p *Plan) compareStore(f *Fill) error {
	d, format, isListed := f.Decl, meta.StoreFormat(f.Reader), false
	remedy := sameBuild + ", or, for other values, declare cli.ConvertValues and give --convert " + d.Name
	if f.Reader != d {
		remedy = "give cli.ConvertValues the serde that has written the rows, or leave --convert out"
	}
	for _, x := range p.Feeders(f) {
		for partition := range x.Was {
			c := x.Committed(partition)
			switch part := c.Meta.Part(meta.NameHash(d.Full())); {
			case part == nil:
			case c.Behind(part):
				return Refuse("store %s lacks the records of %s/%d from offset %d on; %s", d.Name, x.Saved.Name, partition,
					part.Left, sameBuild)
			case !meta.SameFormat(part.Format, meta.FormatHash(format)) && !p.isOnlyRerouted(f, part.Format):
				return Refuse("store %s has another format: %s; %s", d.Name, meta.FormatDiff("", part.Format, format), remedy)
			case upgrade.OtherWindows(d, part) != nil:
				return Refuse("%w", upgrade.OtherWindows(d, part))
			default:
				isListed = true
			}
		}
	}
	if !isListed {
		return Refuse("store %s has other inputs than in the savepoint; %s, and then deploy this one", d.Name, sameBuild)
	}
	if lost := upgrade.Losses(f.Reader, f.Saved.Shapes); lost != "" {
		return Refuse("the JSON types of store %s would drop or misread what is saved: %s; %s", d.Name, lost, remedy)
	}
	return nil
}

// Readable returns the topic with the rows of a store, if its serdes can read them.
func (m *Manifest) Readable(d *state.Decl) (*Topic, error) {
	t, format := m.Log(d), meta.StoreFormat(d)
	if t == nil {
		return nil, Refuse("the savepoint has no store %s; perhaps the application had not created its changelog yet, "+
			"or another build has written the state; in that case, use that build", d.Name)
	}
	diff := upgrade.Losses(d, t.Shapes)
	if was, ok := m.formatOf(d.Full()); ok && d.Cell == 0 && !meta.SameFormat(was, meta.FormatHash(format)) {
		diff = meta.FormatDiff("", was, format)
	}
	if diff != "" {
		return nil, Refuse("store %s has other types: %s; use the build that has written the state", d.Name, diff)
	}
	return t, nil
}

func (m *Manifest) formatOf(store string) (hash uint64, ok bool) {
	for _, t := range m.Topics {
		for p := range t.Count() { // a task may not have committed yet
			if part := new(t.Committed(p).Meta).Part(meta.NameHash(store)); part != nil {
				return part.Format, true
			}
		}
	}
	return 0, false
}
