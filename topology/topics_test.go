package topology_test

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// List the topics of an application, for example to grant permissions.
func ExampleTopology_Topics() {
	b := topology.NewUnordered()
	users := b.Table("users", topology.NewTopic("users", serde.String(), serde.String()), store.TTL(24*time.Hour),
		topology.OnError(topology.DeadLetter("bad-users")))
	b.Stream(topology.NewTopic("clicks", serde.String(), serde.String())).
		JoinTable(users, func(click, user string) string { return user + " " + click }).
		GroupBy(func(_, click string) string { return click }).
		Count("popular", store.TTL(time.Hour)).
		To(topology.NewTopic("popular-clicks", serde.String(), serde.Int64()))
	top, err := b.Build()
	if err != nil {
		fmt.Println(err)
		return
	}
	topics := top.Topics("clicks-app")
	fmt.Println(topics.Inputs)
	fmt.Println(topics.Outputs)
	for _, name := range topics.Internal {
		fmt.Println(name)
	}
	// Output:
	// [clicks users]
	// [bad-users popular-clicks]
	// clicks-app-dropped-topic
	// clicks-app-popular-changelog
	// clicks-app-popular-repartition
	// clicks-app-users-changelog
}

// Count the views of each page. Most of them are of one page, so the records of a page are combined
// before they go to its task.
func ExampleHotKeys() {
	visits := topology.NewTopic("visits", serde.String(), serde.String()) // user, page
	counts := topology.NewTopic("counts", serde.String(), serde.Int64())

	b := topology.NewUnordered()
	b.Stream(visits).
		GroupBy(func(_, page string) string { return page }, topology.HotKeys()).
		Count("pages", store.FiniteKeys(1000)).
		To(counts)

	d := topologytest.Must(b.Build())
	in, out := d.Input(visits), d.Output(counts)
	for i := range 500 {
		in.Send(fmt.Sprint("user ", i), "home")
	}
	in.Send("user 7", "terms")
	fmt.Println(out.Map())
	// Output: map[home:500 terms:1]
}
