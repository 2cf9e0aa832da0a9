//go:build scenarios

package answers

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const compareStores = "dualrun compare v2 --stores --execute"

var (
	sets  = store.NewMap("sets", serde.String(), serde.String(), serde.Bool(), many)
	lists = store.NewList("lists", serde.String(), serde.String(), many)
)

type collector struct{}

func (collector) Process(c *processor.Context[string, string], r processor.Record[string, string]) error {
	c.Store(sets).Put(r.Key, r.Value, true)
	c.Store(lists).Append(r.Key, r.Value)
	return nil
}

func TestEachKindOfStoreIsCompared(t *testing.T) {
	build := func(dropped string) func(*topology.Builder) table {
		return func(b *topology.Builder) table {
			s := b.Stream(in).Filter(func(_, v string) bool { return v != dropped })
			s.Process("collect", func() *collector { return new(collector) }, sets, lists)
			s.GroupByKey().Sessions(window.Sessions(time.Hour)).Reduce("sessions", sum)
			s.GroupByKey().CountDistinct("distinct", many, number)
			topology.Top(s.GroupByKey(), "top", many, 2, number)
			topology.TableTop(s.ToTable("rows", many).GroupBy(func(_, v string) (string, string) { return "all", v }),
				"best", many, 2, number)
			return nil
		}
	}
	inWorld(t, two, build(""), func(w *world) {
		send := func(key string, values ...string) {
			for _, v := range values {
				w.sendAged("in", key, v, 0)
				w.Wait(time.Second)
			}
		}
		w.start("app")
		send("a", "1", "2")
		w.declare = build("13")
		w.run(0, "dualrun start v2 --execute")
		w.start(shadow)
		send("a", "2", "3")
		send("d", "4")
		w.run(0, compareStores).Says("store sets equal 4 ", "store lists equal 5 ", "store sessions equal 2 ",
			"store distinct equal 2 ", "store top equal 3 ", "store best equal 2 ")
		send("a", "13", "5")
		send("d", "13")
		w.run(3, compareStores).Says("store sets different", "store lists different", "store sessions different",
			"store distinct different", "store top cannot tell", "store best cannot tell", `element "13"`)
	})
}

func TestWindowThatOnlyOneVersionRetainsIsNotEqual(t *testing.T) {
	build := func(retention time.Duration) func(*topology.Builder) table {
		return func(b *topology.Builder) table {
			b.Stream(in).GroupByKey().Windowed(window.Tumbling(time.Minute).Retain(retention)).Reduce("windows", sum)
			return nil
		}
	}
	inWorld(t, map[string]int32{"in": 1}, build(10*time.Hour), func(w *world) {
		w.start("app")
		w.declare = build(time.Hour)
		w.run(0, "dualrun start v2 --from earliest --execute")
		w.start(shadow)
		w.sendAged("in", "a", "1", 65*time.Minute)
		w.Wait(time.Second)
		w.run(0, compareStores)
		w.sendAged("in", "a", "2", 0)
		w.Wait(time.Second)
		w.run(3, compareStores).Says("store windows different", "expired in one version")
	})
}
