package manual

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func Example_windows() {
	views := topology.JSONTopic[string]("views")
	counts := topology.NewTopic("counts", window.JSONKeySerde[string](), serde.JSON[int64]())
	b := topology.New()
	b.Stream(views).GroupByKey().Windowed(window.Tumbling(10 * time.Minute)).Count("views").Final().To(counts)

	d := topologytest.Must(b.Build())
	for _, minute := range []time.Duration{6, 9, 13, 27} {
		d.Input(views).SendAt(d.At(minute*time.Minute), "ann", "/cart")
	}
	d.End() // closes the last window
	for _, r := range d.Output(counts).Take() {
		fmt.Println(r.Key.Key, r.Key.Start().Format("15:04"), r.Key.End().Format("15:04"), r.Value)
	}
	// Output:
	// ann 00:00 00:10 2
	// ann 00:10 00:20 1
	// ann 00:20 00:30 1
}

func windowsTopics() (views topology.Topic[string, string], counts topology.Topic[window.Key[string], int64]) {
	return topology.JSONTopic[string]("views"),
		topology.NewTopic("counts", window.JSONKeySerde[string](), serde.JSON[int64]())
}

// windowsRun sends the four views of the page's picture, and prints the results.
func windowsRun(b *topology.Builder) {
	views, counts := windowsTopics()
	d := topologytest.Must(b.Build())
	for _, minute := range []time.Duration{6, 9, 13, 27} {
		d.Input(views).SendAt(d.At(minute*time.Minute), "ann", "/cart")
	}
	d.End()
	for _, r := range d.Output(counts).Take() {
		fmt.Println(r.Key.Key, r.Key.Start().Format("15:04"), r.Key.End().Format("15:04"), r.Value)
	}
}

func Example_windowsSessions() {
	views, counts := windowsTopics()
	b := topology.New()
	b.Stream(views).GroupByKey().Sessions(window.Sessions(5 * time.Minute)).Count("views").Final().To(counts)
	windowsRun(b)
	// Output:
	// ann 00:06 00:13 3
	// ann 00:27 00:27 1
}

func Example_windowsGrace() {
	views, counts := windowsTopics()
	b := topology.New()
	tens := window.Tumbling(10 * time.Minute).Grace(3 * time.Minute)
	b.Stream(views).GroupByKey().Windowed(tens).
		Count("views", topology.OnDrop(topology.DeadLetter("late-views"), processor.Late)).
		Final().To(counts)

	d := topologytest.Must(b.Build())
	for _, minute := range []time.Duration{6, 11, 9, 14, 8} {
		d.Input(views).SendAt(d.At(minute*time.Minute), "ann", "/cart")
	}
	for _, r := range d.Output(counts).Take() {
		fmt.Println(r.Key.Key, r.Key.Start().Format("15:04"), r.Key.End().Format("15:04"), r.Value)
	}
	fmt.Println("late:", d.DeadLetters("late-views")[0].Time.Format("15:04"))
	// Output:
	// ann 00:00 00:10 2
	// late: 00:08
}

func Example_windowsAggregate() {
	type mean struct{ Sum, Count int }
	degrees, means := topology.JSONTopic[int]("degrees"), topology.JSONTopic[string]("means")
	b := topology.New()
	b.Stream(degrees).GroupByKey(topology.AnyOrder()).Windowed(window.Tumbling(time.Hour)).
		Aggregate("means", serde.JSON[mean](), func(_ string, v int, m mean) mean { return mean{m.Sum + v, m.Count + 1} }).
		Final().
		ByKey(func(k window.Key[string], m mean) string {
			return fmt.Sprint(m.Sum/m.Count, " from ", k.Start().Format("15:04"))
		}).
		To(means)

	d := topologytest.Must(b.Build())
	d.Input(degrees).SendAt(d.At(10*time.Minute), "boiler", 70)
	d.Input(degrees).SendAt(d.At(40*time.Minute), "boiler", 90)
	d.End()
	fmt.Println(d.Output(means).Map())
	// Output:
	// map[boiler:80 from 00:00]
}
