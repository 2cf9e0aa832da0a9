//go:build scenarios

package deploys

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestTimeZoneInAJSONKeyHasANotice(t *testing.T) {
	type slot struct{ Hour time.Time }
	slotOf := func(_, v string) slot {
		at, _ := time.Parse(time.RFC3339, v)
		return slot{at}
	}
	for name, declare := range map[string]job{
		"key": func(b *topology.Builder) { b.Stream(topic("in")).GroupBy(slotOf).Count("counts", few) },
		"member": func(b *topology.Builder) {
			b.Stream(topic("in")).GroupByKey().CountDistinct("counts", few, func(v string) slot { return slotOf("", v) })
		},
		"string": func(b *topology.Builder) {
			b.Stream(topic("in")).GroupBy(func(_, v string) string { return `"` + v + `"` }).Count("counts", few)
		},
	} {
		inWorld(t, name, func(w *world) {
			w.deploy(declare)
			w.send("in", "a=2000-01-01T00:00:00Z")
			w.expectText(w.notices(), "not in UTC", false)
			w.send("in", "a=2000-01-01T01:00:00+01:00")
			w.expectText(w.notices(), "not in UTC", name != "string")
		})
	}
}

type partly struct {
	Stored int64
	Inner  [1]struct {
		Stored  int64
		Skipped int64 `json:"-"`
	}
}

var partlyStored = store.NewKeyValue("partly", serde.String(), serde.JSON[partly](), few)

// rereader writes a value, and reads it back in the same transaction.
type rereader struct{ got chan partly }

func (p rereader) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	rows, v := ctx.Store(partlyStored), partly{Stored: 1}
	v.Inner[0].Skipped = 2
	rows.Put(r.Key, v)
	v, _ = rows.Get(r.Key)
	p.got <- v
	return nil
}

func TestStoreReturnsNoFieldThatJSONSkips(t *testing.T) {
	inWorld(t, "processor", func(w *world) {
		p := rereader{make(chan partly, 1)}
		w.deploy(func(b *topology.Builder) {
			b.Stream(topic("in")).Process("reread", func() rereader { return p }, partlyStored)
		})
		w.send("in", "a=a")
		if got := <-p.got; got != (partly{Stored: 1}) {
			w.T.Errorf("the store returns %+v", got)
		}
	})
}
