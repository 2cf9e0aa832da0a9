package topology_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// place is a key that == does not compare by its bytes.
type place struct {
	Seen time.Time // any zone
	Lat  float64   // 0 or -0
	Tag  any       // nil or a slice
	Note string    // not written
}

// placeKeys writes a place as in "60/-0/[x]".
var placeKeys = serde.Func(
	func(dst []byte, p place) ([]byte, error) {
		return fmt.Appendf(dst, "%d/%g/%v", p.Seen.Unix(), p.Lat, p.Tag), nil
	},
	func(src []byte) (p place, err error) {
		parts := strings.Split(string(src), "/")
		seconds, err1 := strconv.ParseInt(parts[0], 10, 64)
		p.Seen = time.Unix(seconds, 0).In(time.FixedZone("", 3600)) // == tells it apart from all others
		var err2 error
		p.Lat, err2 = strconv.ParseFloat(parts[1], 64)
		if parts[2] != "<nil>" {
			p.Tag = []string{strings.Trim(parts[2], "[]")}
		}
		return p, errors.Join(err1, err2)
	},
)

// placeOf returns a place for the first letter of a value. The places of a and b have the same
// bytes, as have those of e and f, and of c and g. Those of c and d are equal, but have different
// bytes.
func placeOf(_, v string) place {
	p := place{Seen: time.Unix(0, 0)}
	switch v[0] {
	case 'a':
		p.Seen = time.Unix(60, 0).UTC()
	case 'b':
		p.Seen = time.Unix(60, 0).In(time.FixedZone("", 7200))
	case 'd':
		p.Lat = math.Copysign(0, -1)
	case 'e', 'f':
		p.Tag = []string{"x"}
	case 'g':
		p.Note = "new"
	}
	return p
}

var (
	placeNames  = topology.NewTopic("places", placeKeys, serde.String())
	placeCounts = topology.NewTopic("place-counts", placeKeys, serde.Int64())
)

func TestHotKeysCombineKeysWithEqualBytes(t *testing.T) {
	for _, c := range []struct{ what, records, atOnce, atCommit string }{
		{"time zones", "k=a1@1 k=b2@2 k=b3@3 k=a4@4", "60/0/<nil>=a1@1", "60/0/<nil>=a1b2b3a4@4"},
		{"zeros", "k=c1@1 k=d1@2 k=c2@3 k=d2@4", "0/0/<nil>=c1@1 0/-0/<nil>=d1@2", "0/0/<nil>=c1c2@3 0/-0/<nil>=d1d2@4"},
		{"slices", "k=e1@1 k=f2@2 k=f3@3 k=e4@4", "0/0/[x]=e1@1", "0/0/[x]=e1f2f3e4@4"},
		{"fields that are not written", "k=c1@1 k=g2@2 k=g3@3 k=c4@4", "0/0/<nil>=c1@1", "0/0/<nil>=c1g2g3c4@4"},
	} {
		t.Run(c.what, func(t *testing.T) {
			w := run(t, func(b *topology.Builder) {
				b.Default(placeKeys)
				b.Stream(words).GroupBy(placeOf, topology.HotKeys()).
					Reduce("names", few, func(sum, v string) string { return sum + v }).To(placeNames)
			})
			w.send("words", strings.Fields(c.records)...)
			w.wants("places", c.atOnce)
			w.commit()
			w.wants("places", c.atCommit)
		})
	}
}

// What a key points to may change before the commit.
func TestHotKeysKeepTheBytesOfAKey(t *testing.T) {
	tag := []string{"x"}
	w := run(t, func(b *topology.Builder) {
		b.Default(placeKeys)
		b.Stream(words).GroupBy(func(_, v string) place {
			tag[0] = v
			return place{Seen: time.Unix(0, 0), Tag: tag}
		}, topology.HotKeys()).Count("names", few).To(placeCounts)
	})
	w.send("words", "k=x@1", "k=x@2", "k=y@3")
	w.commit()
	w.wants("place-counts", "0/0/[x]=1@1 0/0/[y]=1@3 0/0/[x]=2@2")
}

// boundLater is a serde that must know its topic, as that of a schema registry.
type boundLater struct {
	serde.Serde[place]
	isBound bool
}

func (s boundLater) Encode(dst []byte, p place) ([]byte, error) {
	if !s.isBound {
		return dst, errors.New("it is not bound")
	}
	return s.Serde.Encode(dst, p)
}

func (s boundLater) Bind(context.Context, serde.Target) (serde.Serde[place], error) {
	return boundLater{s.Serde, true}, nil
}

func TestOnCommitFindsRowsByTheBytesOfTheirKeys(t *testing.T) {
	for what, keys := range map[string]serde.Serde[place]{"plain": placeKeys, "bound": boundLater{Serde: placeKeys}} {
		t.Run(what, func(t *testing.T) {
			l, r := topology.NewTopic("words", keys, serde.String()), topology.NewTopic("more", keys, serde.String())
			w := run(t, func(b *topology.Builder) {
				left, right := b.Table("l", l, few), b.Table("r", r, few)
				left.OnCommit().To(topology.NewTopic("held", keys, serde.String()))
				left.LeftJoin(right, func(l string, r *string) string { return shown(&l, r) }).Join(right.OnCommit(), shownBoth).
					To(topology.NewTopic("joined", keys, serde.String()))
			})
			w.send("words", "60/0/<nil>=x@1", "60/0/<nil>=y@2", "0/0/<nil>=x@3", "0/-0/<nil>=y@4", "0/0/[x]=x@5", "0/0/[x]=y@6")
			w.commit()
			w.wants("held", "60/0/<nil>=y@2 0/0/<nil>=x@3 0/-0/<nil>=y@4 0/0/[x]=y@6")

			// The second join finds the new row of r before OnCommit holds the row back.
			w.send("more", "60/0/<nil>=z@7", "60/0/<nil>=∅@8")
			w.wants("joined", "60/0/<nil>=yzz@7")
			w.commit()
			w.wants("joined", "60/0/<nil>=∅@8")
		})
	}
}

// projected is a serde for a type with fewer fields than the keys of its topic have. So it can only
// decode these keys. In changelogs it can write its own.
type projected struct {
	serde.Serde[place]
	canWrite bool
}

func (s projected) Encode(dst []byte, p place) ([]byte, error) {
	if !s.canWrite {
		return dst, errors.New("a field is missing")
	}
	return s.Serde.Encode(dst, p)
}

func (s projected) Bind(_ context.Context, at serde.Target) (serde.Serde[place], error) {
	s.canWrite = at.Use == serde.Owns
	if at.Use == serde.Copies {
		return nil, errors.New("a field is missing")
	}
	return s, nil
}

func TestOnCommitNeedNotWriteTheKeysOfTheTopic(t *testing.T) {
	for what, c := range map[string]struct {
		isStored bool
		want     string
	}{
		"stored":     {true, "k=y@2 k=x@3"},
		"not stored": {false, "k=x@1 k=y@2 k=x@3"}, // nothing tells that the first two have the same key
	} {
		t.Run(what, func(t *testing.T) {
			w := run(t, func(b *topology.Builder) {
				rows := b.Table("t", topology.NewTopic("words", projected{Serde: placeKeys}, serde.String()), few)
				if c.isStored {
					rows.Store()
				}
				rows.OnCommit().Stream().SelectKey(func(place, string) string { return "k" }).To(more)
			})
			w.send("words", "60/0/<nil>=x@1", "60/0/<nil>=y@2", "0/0/[x]=x@3")
			w.wants("more", "")
			w.commit()
			w.wants("more", c.want)
		})
	}
}

func TestTableIsGroupedByTheBytesOfTheKeys(t *testing.T) {
	w := run(t, func(b *topology.Builder) {
		b.Default(placeKeys)
		rows, group := b.Table("t", words, few), func(k, v string) (place, string) { return placeOf(k, v), v }
		rows.GroupBy(group).Count("groups", few).To(placeCounts)
		rows.GroupBy(group) // nothing follows
	})
	w.send("words", "1=a@1", "1=b@2")
	w.wants("place-counts", "60/0/<nil>=1@1 60/0/<nil>=1@2")
	w.send("words", "2=c@3", "2=d@4")
	w.wants("place-counts", "0/0/<nil>=1@3 0/0/<nil>=0@4 0/-0/<nil>=1@4")
	w.send("words", "3=e@5", "3=f@6")
	w.wants("place-counts", "0/0/[x]=1@5 0/0/[x]=1@6")
}
