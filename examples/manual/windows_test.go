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
func windowsRun(b *topology.Builder, layout string) {
	views, _ := windowsTopics()
	d := topologytest.Must(b.Build())
	for _, minute := range []time.Duration{6, 9, 13, 27} {
		d.Input(views).SendAt(d.At(minute*time.Minute), "ann", "/cart")
	}
	d.End()
	windowsPrint(d, layout)
}

func windowsPrint(d *topologytest.Driver, layout string) {
	_, counts := windowsTopics()
	for _, r := range d.Output(counts).Take() {
		fmt.Println(r.Key.Key, r.Key.Start().Format(layout), r.Key.End().Format(layout), r.Value)
	}
}

func Example_windowsHopping() {
	views, counts := windowsTopics()
	b := topology.New()
	hops := window.Hopping(10*time.Minute, 5*time.Minute)
	b.Stream(views).GroupByKey().Windowed(hops).Count("views").Final().To(counts)
	windowsRun(b, "15:04")
	// Output:
	// ann 00:00 00:10 2
	// ann 00:05 00:15 3
	// ann 00:10 00:20 1
	// ann 00:20 00:30 1
	// ann 00:25 00:35 1
}

func Example_windowsSliced() {
	views, counts := windowsTopics()
	b := topology.New()
	hops := window.Hopping(10*time.Minute, 5*time.Minute)
	b.Stream(views).GroupByKey().Sliced(hops).Count("views").Final().To(counts)
	windowsRun(b, "15:04")
	// Output:
	// ann 00:00 00:10 2
	// ann 00:05 00:15 3
	// ann 00:10 00:20 1
	// ann 00:20 00:30 1
	// ann 00:25 00:35 1
}

func Example_windowsSliding() {
	views, counts := windowsTopics()
	b := topology.New()
	b.Stream(views).GroupByKey().Windowed(window.Sliding(5 * time.Minute)).Count("views").Final().To(counts)
	windowsRun(b, "15:04:05.000")
	// Output:
	// ann 00:01:00.000 00:06:00.000 1
	// ann 00:04:00.000 00:09:00.000 2
	// ann 00:06:00.001 00:11:00.001 1
	// ann 00:08:00.000 00:13:00.000 2
	// ann 00:09:00.001 00:14:00.001 1
	// ann 00:22:00.000 00:27:00.000 1
}

func Example_windowsSessions() {
	views, counts := windowsTopics()
	b := topology.New()
	b.Stream(views).GroupByKey().Sessions(window.Sessions(5 * time.Minute)).Count("views").Final().To(counts)
	windowsRun(b, "15:04")
	// Output:
	// ann 00:06 00:13 3
	// ann 00:27 00:27 1
}

func Example_windowsCalendar() {
	views, counts := windowsTopics()
	b := topology.New()
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		panic(err)
	}
	b.Stream(views).GroupByKey().Windowed(window.Daily(berlin)).Count("views").Final().To(counts)

	d := topologytest.Must(b.Build())
	for _, day := range []int{28, 29, 29} { // the clocks go forward on 29 March
		d.Input(views).SendAt(time.Date(2026, time.March, day, 12, 0, 0, 0, berlin), "ann", "/cart")
	}
	d.End()
	for _, r := range d.Output(counts).Take() {
		fmt.Println(r.Key.Key, r.Key.Start().In(berlin), r.Key.End().Sub(r.Key.Start()), r.Value)
	}
	// Output:
	// ann 2026-03-28 00:00:00 +0100 CET 24h0m0s 1
	// ann 2026-03-29 00:00:00 +0100 CET 23h0m0s 2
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

func Example_windowsUpdates() {
	views, _ := windowsTopics()
	b := topology.New()
	counts := b.Stream(views).GroupByKey().Windowed(window.Tumbling(10 * time.Minute)).Count("views")
	show := func(label string) func(window.Key[string], int64) {
		return func(_ window.Key[string], n int64) { fmt.Println(" ", label, n) }
	}
	counts.Stream().Peek(show("update"))
	counts.OnCommit().Stream().Peek(show("OnCommit"))
	counts.Throttle("throttled", 5*time.Minute).Stream().Peek(show("Throttle"))
	counts.Final().Peek(show("Final"))

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.ManualCommit())
	for _, minutes := range [][]time.Duration{{1, 2}, {3, 7}} {
		fmt.Printf("views at minutes %d, then a commit\n", minutes)
		for _, minute := range minutes {
			d.Input(views).SendAt(d.At(minute*time.Minute), "ann", "/cart")
		}
		d.Commit()
	}
	fmt.Println("the window closes")
	d.End()
	// Output:
	// views at minutes [1 2], then a commit
	//   update 1
	//   update 2
	//   OnCommit 2
	// views at minutes [3 7], then a commit
	//   update 3
	//   update 4
	//   Throttle 4
	//   OnCommit 4
	// the window closes
	//   Final 4
}

func Example_windowsAggregate() {
	type mean struct{ Sum, Count int }
	degrees, means := topology.JSONTopic[int]("degrees"), topology.JSONTopic[string]("means")
	b := topology.New()
	b.Stream(degrees).GroupByKey().Windowed(window.Tumbling(time.Hour)).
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
