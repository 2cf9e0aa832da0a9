package store_test

import (
	"fmt"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// Keep the pages that each visitor of a site has seen. Without the option, each record would copy
// all the lists of its site.
func ExampleKeepDecoded() {
	type view struct{ Visitor, Page string }
	type paths map[string][]string // pages, by visitor
	views := topology.NewTopic("views", serde.String(), serde.JSON[view]())
	sites := topology.NewTopic("sites", serde.String(), serde.JSON[paths]())

	b := topology.NewUnordered()
	b.Stream(views).GroupByKey().
		AggregateFrom("paths", serde.JSON[paths](), store.FiniteKeys(100), func() paths { return paths{} },
			func(_ string, v view, p paths) paths {
				p[v.Visitor] = append(p[v.Visitor], v.Page) // no list is in a second place
				return p
			}, store.KeepDecoded()).
		OnCommit().To(sites)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.ManualCommit())
	in := d.Input(views)
	in.Send("shop", view{"ada", "/tea"})
	in.Send("shop", view{"bob", "/cups"})
	in.Send("shop", view{"ada", "/cart"})
	d.Commit()
	fmt.Println(d.Output(sites).Map())
	// Output: map[shop:map[ada:[/tea /cart] bob:[/cups]]]
}
