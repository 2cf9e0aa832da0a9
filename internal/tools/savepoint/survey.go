package savepoint

import (
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

var internalName = regexp.MustCompile(`(-repartition|-subscription-(registration|response)-topic|-[0-9]+-anchor)$`)

// Survey returns the topics and offsets that a savepoint would have, without records. The committed
// offsets say which stores there are, because another build than this one may have written them.
func Survey(ctx context.Context, c *admin.Client) (*Manifest, error) {
	m := &Manifest{Format: Format, Application: c.Application, Cluster: c.ID}
	group, err := c.Group(ctx)
	if err != nil {
		return nil, err
	}
	m.WasRunning = len(group.Members) > 0
	offsets, err := c.Committed(ctx, !m.WasRunning)
	if err != nil {
		return nil, err
	}
	if err := checkOffsets(ctx, c, offsets); err != nil {
		return nil, err
	}
	m.names = namesIn(offsets)
	var found []cluster.Found
	if err := c.Retry(ctx, "topics", func() (err error) { found, err = c.Find(ctx, nil); return err }); err != nil {
		return nil, err
	}
	slices.SortFunc(found, func(a, b cluster.Found) int { return cmp.Compare(a.Name, b.Name) })
	roles, logs := rolesOf(c, offsets), listedLogs(c, offsets)
	for _, f := range found {
		t := &Topic{Name: f.Name, Role: roles[f.Name], ID: hex.EncodeToString(f.ID[:]),
			Partitions: make([]Partition, f.Partitions)}
		store, hasPrefix := strings.CutPrefix(f.Name, c.Application+"-")
		store, hasSuffix := strings.CutSuffix(store, "-changelog")
		if listed := logs[meta.NameHash(store)]; hasPrefix && hasSuffix && (listed[0] || listed[meta.LogHash(f.ID)]) {
			t.Role, t.Store = Changelog, store
			delete(logs, meta.NameHash(store))
		}
		if t.Role != "" {
			m.Topics = append(m.Topics, t)
		}
	}
	if err := m.findTables(c.Graph, logs); err != nil {
		return nil, err
	}
	if err := m.locate(ctx, c, offsets, cluster.Stable); err != nil {
		return nil, err
	}
	return m, m.checkTruncations(ctx, c)
}

// checkTruncations refuses changelogs that have lost their beginning. A restore would hide that.
func (m *Manifest) checkTruncations(ctx context.Context, c *admin.Client) error {
	offsets, err := c.Offsets(ctx, false)
	if err != nil {
		return err
	}
	for _, d := range c.Graph.Stores() {
		log := m.Log(d)
		for partition := range log.Count() {
			cut, err := retention.FindTruncation(ctx, offsets, d, partition, log.Partitions[partition].Start)
			if err != nil {
				return err
			}
			if cut.Refusal != nil {
				return Refuse("%w", cut.Refusal)
			}
		}
	}
	return nil
}

// checkOffsets refuses what a start would refuse. A restore would hide it.
func checkOffsets(ctx context.Context, c *admin.Client, offsets []cluster.Offset) error {
	for _, o := range offsets {
		if verb := o.Meta.Lock(); verb != "" {
			return Refuse("`%s` has not finished, so the state is incomplete; run it again first", verb)
		}
	}
	if !slices.ContainsFunc(offsets, func(o cluster.Offset) bool { return o.Known && !o.Meta.Foreign }) {
		return Refuse("group %s has no offsets that kolk has committed; check the name, or run the application first",
			c.Application)
	}
	own, err := c.Offsets(ctx, false)
	if err != nil {
		return err
	}
	var fault error
	err = c.Retry(ctx, "moved offsets", func() (err error) { fault, err = own.Moved(ctx); return err })
	if fault != nil {
		return Refuse("%w", fault)
	}
	return err
}

func rolesOf(c *admin.Client, offsets []cluster.Offset) map[string]Role {
	roles := make(map[string]Role)
	inputs, outputs := c.Graph.UserTopics()
	for _, name := range append(outputs, c.DeadLetters...) {
		roles[name] = Output
	}
	read := slices.Concat(inputs, c.Resolved().InputTopics(c.Application))
	for _, o := range offsets {
		read = append(read, o.Topic)
	}
	for _, name := range read {
		roles[name] = Input
		if strings.HasPrefix(name, c.Application+"-") && internalName.MatchString(name) && !slices.Contains(inputs, name) {
			roles[name] = Internal
		}
	}
	for _, g := range c.Graph.Globals {
		roles[g.Topic] = Global
	}
	return roles
}

// listedLogs returns the values of Part.Log with which offsets list each store as complete.
func listedLogs(c *admin.Client, offsets cluster.GroupOffsets) map[uint32]map[uint16]bool {
	complete := upgrade.InTransit(c.Graph, c.Application, offsets.ForUpgrade(c.Topics.ID))
	for _, o := range offsets {
		for _, p := range o.Meta.Parts {
			if p.Format != 0 && !o.Behind(&p) {
				complete = append(complete, p)
			}
		}
	}
	logs := make(map[uint32]map[uint16]bool)
	for _, p := range complete {
		if logs[p.Name] == nil {
			logs[p.Name] = make(map[uint16]bool)
		}
		logs[p.Name][p.Log] = true
	}
	return logs
}

// findTables sets Topic.Tables. logs has the listed stores for which no changelog was found.
func (m *Manifest) findTables(g *graph.Graph, logs map[uint32]map[uint16]bool) error {
	for _, name := range slices.Sorted(maps.Keys(logs)) {
		if t := m.find(func(t *Topic) bool { return t.Role == Input && logs[name][meta.LogHash(t.id())] }); t != nil {
			t.Tables = append(t.Tables, name)
		}
	}
	for _, d := range g.Stores() {
		name := meta.NameHash(d.Full())
		switch t := m.Log(d); {
		case t == nil && logs[name] != nil:
			return Refuse("the changelog %s of store %s was deleted, or this client may not describe it; grant READ, "+
				"or see docs/recovery.md", graph.LogTopic(m.Application, d), d.Name)
		case t != nil && d.Source != "" && !slices.Contains(t.Tables, name):
			t.Tables = append(t.Tables, name)
		}
	}
	return nil
}

func (t *Topic) id() (id [16]byte) {
	b, _ := hex.DecodeString(t.ID)
	copy(id[:], b)
	return id
}

// locate sets the committed offsets, and then looks up the bounds of all partitions.
func (m *Manifest) locate(ctx context.Context, c *admin.Client, offsets []cluster.Offset, end cluster.Bound) error {
	byName := make(map[string]*Topic)
	for _, t := range m.Topics {
		byName[t.Name] = t
	}
	ranges, err := c.Ranges(ctx, end, slices.Sorted(maps.Keys(byName))...)
	for _, r := range ranges {
		t := byName[r.Topic]
		if r.ID != t.id() || r.Partition >= t.Count() {
			return changed("topic " + t.Name)
		}
		p := &t.Partitions[r.Partition]
		p.Start, p.End, p.Next, p.Metadata = r.From, r.End, -1, ""
	}
	for _, o := range offsets {
		if t := byName[o.Topic]; o.Partition < t.Count() && !o.Meta.IsOfFormerTopic(t.id()) {
			p := &t.Partitions[o.Partition]
			if p.Next = o.Next; o.Known {
				p.Metadata = o.Metadata
			}
		}
	}
	return err
}
