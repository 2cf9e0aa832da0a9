package carried

import (
	"reflect"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// The slots and the inputs of newSub.
const (
	totals, names = 0, 1
	orders, users = 0, 1
)

// newSub returns a sub-topology in which "orders" feeds all parts, and "users" only "names".
func newSub() *graph.Sub {
	return &graph.Sub{
		Stores: []*state.Decl{
			{Name: "totals", Kind: "window", Retention: 100, Beyond: 20},
			{Name: "names", Version: 2, Kind: "keyvalue", Own: true},
		},
		Inputs: []*graph.Input{
			{Topic: graph.Topic{Name: "orders"}},
			{Topic: graph.Topic{Name: "users"}, Stores: []int{names}, Outputs: []int{}},
		},
		Outputs: []*graph.Output{
			{Topic: graph.Topic{Name: "out"}},
			{Topic: graph.Topic{Name: "by-user", Repartition: true}},
		},
	}
}

// The names under which offsets list the parts of newSub, and one that it does not have.
var (
	totalsPart = meta.NameHash("totals")
	namesPart  = meta.NameHash("names-v2")
	topicPart  = meta.NameHash("-by-user-repartition")
	gonePart   = meta.NameHash("gone")
)

// open returns the facts of a task of newSub that inherits some offsets.
func open(offsets ...meta.Meta) *Facts {
	return new(New(Config{App: "app", Sub: newSub(), Committed: known(offsets...)}))
}

func known(offsets ...meta.Meta) (all []meta.Committed) {
	for _, m := range offsets {
		all = append(all, meta.Committed{Next: 10, Known: true, Meta: m})
	}
	return all
}

// listed returns a complete part with some clocks, by their suffixes.
func listed(name uint32, clocks map[string]int64) meta.Part {
	p := meta.Part{Name: name, Since: -1, Left: -1}
	for i, suffix := range meta.ClockSuffixes {
		p.Clocks[i] = -1
		if at, ok := clocks[suffix]; ok {
			p.Clocks[i] = at
		}
	}
	return p
}

func retained(name uint32, retention, floor int64) meta.Part {
	p := listed(name, map[string]int64{meta.FloorSuffix: floor})
	p.Retention = retention
	return p
}

func listing(parts ...meta.Part) meta.Meta { return meta.Meta{PartitionTime: -1, Parts: parts} }

// save returns the metadata of an input's offset 10, as the next owner decodes it.
func save(t *testing.T, f *Facts, input int) *meta.Meta {
	t.Helper()
	m := meta.Meta{PartitionTime: 50, Marks: new(meta.Marks)}
	f.Save(input, 10, &m)
	f.SaveMarks(m.Marks)
	decoded, err := meta.DecodeMeta(m.Encode())
	if err != nil {
		t.Fatal(err)
	}
	return &decoded
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: %+v, want %+v", what, got, want)
	}
}

func TestAnOffsetListsOnlyThePartsThatItsInputChanges(t *testing.T) {
	for input, want := range []map[uint32]bool{{totalsPart: true, namesPart: true, topicPart: true}, {namesPart: true}} {
		m, got := save(t, open(), input), make(map[uint32]bool)
		for _, p := range m.Parts {
			got[p.Name] = p.Left == -1 && p.Since == -1
		}
		equal(t, "complete parts", got, want)
		equal(t, "inputs", m.Inputs, []uint32{meta.NameHash("orders"), meta.NameHash("users")})
	}

	sub := newSub()
	sub.Inputs[users].Outputs = []int{1}
	equal(t, "a topic that the input names", save(t, new(New(Config{Sub: sub})), users).Part(topicPart) != nil, true)
}

func TestAStoreIsListedWithItsFormatLogAndRetention(t *testing.T) {
	sub, ids := newSub(), map[string][16]byte{"app-totals-changelog": {1}, "users": {2}}
	sub.Stores[names].Source = "users"
	f := New(Config{App: "app", Sub: sub, TopicID: func(topic string) [16]byte { return ids[topic] }})
	m := save(t, &f, orders)
	for slot, want := range []meta.Part{retained(totalsPart, 120, -1), retained(namesPart, 0, -1)} {
		want.Format = meta.FormatHash(meta.StoreFormat(sub.Stores[slot]))
		want.Log = meta.LogHash([16]byte{byte(slot + 1)})
		equal(t, sub.Stores[slot].Name, f.PartOf(slot, m), &want)
	}
	equal(t, "a store that the input does not feed", f.PartOf(totals, save(t, &f, users)), nil)
}

func TestAShorterRetentionIsListedOnlyAfterACommit(t *testing.T) {
	f := open(listing(retained(totalsPart, 500, -1)))
	f.Rollback()
	equal(t, "in the first commit", save(t, f, orders).Part(totalsPart).Retention, 500)
	f.Committed()
	equal(t, "in the second commit", save(t, f, orders).Part(totalsPart).Retention, 120)
}

func TestAFormerPartIsLeftAtTheFirstCommittedRecord(t *testing.T) {
	gone, longGone := listed(gonePart, map[string]int64{":time": 7}), listed(totalsPart, nil)
	longGone.Left = 0
	f := open()
	f.Start(users, 4, new(listing(gone, longGone, listed(namesPart, nil))))
	check := func(when string, left int64) {
		t.Helper()
		m, want := save(t, f, users), gone
		want.Left = left
		equal(t, when, m.Part(gonePart), &want)
		equal(t, when+", a part that was left before", m.Part(totalsPart), &longGone)
		equal(t, when+", the number of parts", len(m.Parts), 3)
	}
	f.NoteRecord(orders)
	f.Committed()
	check("after a record of another input", -1)
	f.NoteRecord(users)
	check("with a record", 4)
	f.Rollback()
	check("after its rollback", -1)
	f.NoteRecord(users)
	f.Start(users, 6, new(listing(gone, longGone)))
	check("after another start", -1)
	f.NoteRecord(users)
	f.Committed()
	f.Rollback()
	check("after a commit", 6)
}

func TestAnOffsetKeepsItsSourceAndThatPartsWereForgotten(t *testing.T) {
	f := open()
	f.Start(orders, 4, &meta.Meta{Forgot: true, Source: meta.Source{Offset: meta.Some(4), Began: meta.Some(2),
		Anchor: meta.Some(1), TopicID: meta.Some(9)}})
	m := save(t, f, orders)
	equal(t, "source", m.Source, meta.Source{Offset: meta.Some(10), Began: meta.Some(2)})
	equal(t, "forgot", m.Forgot, true)
	equal(t, "forgot, for another input", save(t, f, users).Forgot, false)
}

func TestTheAnchorOfAPatternStandsForItsMatches(t *testing.T) {
	const anchor, match = 1, 2
	sub, id := newSub(), [16]byte{15: 8}
	sub.Inputs[anchor].Pattern = &graph.Pattern{Partitions: 1}
	sub.Inputs = append(sub.Inputs,
		&graph.Input{Topic: graph.Topic{Name: "users-1"}, Match: graph.Match{Anchor: sub.Inputs[anchor], ID: id}})
	f := new(New(Config{App: "app", Sub: sub}))
	f.Start(anchor, 0, new(listing(listed(gonePart, nil))))
	at, count, _ := f.Bookmark(names)
	*at, *count = 30, 2

	f.NoteRecord(orders)
	f.FollowMatches()
	equal(t, "left, without a record of a match", save(t, f, anchor).Part(gonePart).Left, -1)
	f.NoteRecord(match)
	f.FollowMatches()
	ofAnchor, ofMatch := save(t, f, anchor), save(t, f, match)
	equal(t, "left, with one", ofAnchor.Part(gonePart).Left, 0)
	equal(t, "inputs", ofMatch.Inputs, []uint32{meta.NameHash("orders"), meta.NameHash("app-users-1-anchor")})
	equal(t, "source of the anchor", ofAnchor.Source, meta.Source{Offset: meta.Some(10), Anchor: meta.Some(1)})
	equal(t, "source of the match", ofMatch.Source, meta.Source{Offset: meta.Some(10), TopicID: meta.Some(4)})
	equal(t, "bookmark of the anchor", ofAnchor.Standing(namesPart).Bookmark, meta.Bookmark{At: 30, Count: 2})
	equal(t, "bookmark of the match", ofMatch.Standing(namesPart).Bookmark, meta.Bookmark{At: -1, Count: -1})
}

func TestAPartLacksTheRecordsThatWereReadWithoutIt(t *testing.T) {
	all := func(since, left int64) (parts []meta.Part) {
		for _, name := range []uint32{totalsPart, namesPart, topicPart} {
			p := listed(name, nil)
			p.Since, p.Left = since, left
			parts = append(parts, p)
		}
		return parts
	}
	for name, c := range map[string]struct {
		offset meta.Meta
		want   [3]int64 // for totals, names and the topic
	}{
		"complete":           {meta.Meta{Parts: all(-1, -1)}, [3]int64{-1, -1, -1}},
		"added earlier":      {meta.Meta{Parts: all(20, -1)}, [3]int64{20, 20, 20}},
		"new":                {meta.Meta{}, [3]int64{70, 70, 70}},
		"left behind":        {meta.Meta{Parts: all(20, 9)}, [3]int64{70, 70, 70}},
		"left at the offset": {meta.Meta{Parts: all(20, 10)}, [3]int64{20, 20, 20}},
		"of Kafka Streams":   {meta.Meta{Foreign: true}, [3]int64{-1, 70, -1}},
		"with another variant of the topic": {
			listing(listed(meta.NameHash("-by-user-partials-repartition"), nil)), [3]int64{70, 70, -1}},
	} {
		f := open()
		c.offset.PartitionTime = 70
		f.Start(orders, 10, &c.offset)
		m := save(t, f, orders)
		equal(t, name, [3]int64{f.Since(totals), f.Since(names), m.Part(topicPart).Since}, c.want)
		equal(t, name+", as saved", m.Part(namesPart).Since, c.want[names])
	}
}

func TestDoubtsOnlyRaiseSinceAndOnlyWhereTheyApply(t *testing.T) {
	f := open()
	check := func(when string, ofTotals, ofNames, ofNamesByOrders, ofNamesByUsers, ofTopic int64) {
		t.Helper()
		m := save(t, f, orders)
		equal(t, when, []int64{f.Since(totals), f.Since(names), m.Part(namesPart).Since,
			save(t, f, users).Part(namesPart).Since, m.Part(topicPart).Since},
			[]int64{ofTotals, ofNames, ofNamesByOrders, ofNamesByUsers, ofTopic})
	}
	f.DoubtInput(users, 30)
	check("users in doubt", -1, 30, -1, 30, -1)
	f.DoubtStore(names, 20)
	check("names in doubt", -1, 30, 20, 30, -1)
	f.DoubtInput(orders, 10)
	check("orders in doubt", 10, 30, 20, 30, 10)
	f.DoubtStore(totals, 40)
	check("totals in doubt", 40, 30, 20, 30, 10)
	f.DoubtInput(orders, 50)
	check("orders in doubt for longer", 50, 50, 50, 30, 50)
	f.DoubtStore(names, 60)
	check("names in doubt for longer", 50, 60, 60, 60, 50)
}

func TestAnInputIsListedOnlyWithAllItsPartsAsTheyAreNow(t *testing.T) {
	for name, c := range map[string]struct {
		change            func(*meta.Meta)
		ofOrders, ofUsers bool
	}{
		"unchanged":           {func(*meta.Meta) {}, true, true},
		"a new store":         {func(m *meta.Meta) { m.Part(totalsPart).Name = gonePart }, false, true},
		"a new topic":         {func(m *meta.Meta) { m.Part(topicPart).Name = gonePart }, false, true},
		"a store was left":    {func(m *meta.Meta) { m.Part(namesPart).Left = 0 }, false, false},
		"another format":      {func(m *meta.Meta) { m.Part(totalsPart).Format ^= 1 << 40 }, false, true},
		"a shorter retention": {func(m *meta.Meta) { m.Part(totalsPart).Retention-- }, false, true},
		"a longer retention":  {func(m *meta.Meta) { m.Part(totalsPart).Retention++ }, true, true},
		"of Kafka Streams":    {func(m *meta.Meta) { m.Foreign = true }, false, false},
		"of the first layout": {func(m *meta.Meta) { m.V1 = true }, false, false},
	} {
		f := open()
		m := save(t, f, orders)
		c.change(m)
		equal(t, name, []bool{f.IsListed(orders, m), f.IsListed(users, m)}, []bool{c.ofOrders, c.ofUsers})
	}
}
