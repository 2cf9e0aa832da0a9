package topology_test

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// average is the mean of some temperatures.
type average struct{ Sum, Count int64 }

// visit is what a visitor did before a pause.
type visit struct{ Pages, Cents int64 }

var (
	// minutely are windows of a minute. A record may be ten seconds late.
	minutely = window.Tumbling(time.Minute).Grace(10 * time.Second)

	scans       = topology.NewTopic("scans", serde.String(), serde.String()) // badges, by gate
	loads       = topology.NewTopic("loads", window.KeySerde(serde.String(), minutely), serde.Int64())
	rushes      = topology.NewTopic("rushes", window.SessionKeySerde(serde.String()), serde.Int64())
	warnings    = topology.NewTopic("warnings", serde.String(), serde.String())
	degrees     = topology.NewTopic("degrees", serde.String(), serde.Int64()) // by sensor
	webRequests = topology.NewTopic("requests", serde.String(), serde.String())
	failures    = topology.NewTopic("failures", serde.String(), serde.String())
	pageViews   = topology.NewTopic("page-views", serde.String(), serde.Int64()) // cents, by visitor
)

// Count the people at each gate and minute, with one result each. A later record closes the minute,
// so the last minute stays open. Records for a closed minute are late.
func ExampleWindowTable_Final() {
	b := topology.NewUnordered()
	b.Stream(scans).GroupByKey().Windowed(minutely).Count("scans").Final().To(loads)

	d := topologytest.Must(b.Build())
	in, out := d.Input(scans), d.Output(loads)
	in.SendAt(d.At(10*time.Second), "gate 1", "anna")
	in.SendAt(d.At(65*time.Second), "gate 1", "bert") // a minute later, but the grace is not over
	in.SendAt(d.At(50*time.Second), "gate 1", "carl") // late, but within the grace
	fmt.Println(len(out.Take()), "results")
	in.SendAt(d.At(70*time.Second), "gate 2", "dora") // any key moves stream time
	for _, r := range out.Take() {
		fmt.Println(r.Key.Key, r.Key.Start().Format(time.TimeOnly), r.Value)
	}
	in.SendAt(d.At(59*time.Second), "gate 1", "emil")
	fmt.Println(len(d.Drops(processor.Late)), "late")
	// Output:
	// 0 results
	// gate 1 00:00:00 2
	// 1 late
}

// Send every update of the same counts, for a dashboard.
func ExampleWindowTable_To() {
	b := topology.NewUnordered()
	b.Stream(scans).GroupByKey().Windowed(minutely).Count("scans").To(loads)

	d := topologytest.Must(b.Build())
	d.Input(scans).SendAt(d.At(10*time.Second), "gate 1", "anna")
	d.Input(scans).SendAt(d.At(65*time.Second), "gate 1", "bert")
	d.Input(scans).SendAt(d.At(50*time.Second), "gate 1", "carl")
	for _, r := range d.Output(loads).Take() {
		fmt.Println(r.Key.Key, r.Key.Start().Format(time.TimeOnly), r.Value)
	}
	// Output:
	// gate 1 00:00:00 1
	// gate 1 00:01:00 1
	// gate 1 00:00:00 2
}

// Warn once when a badge is refused three times in a minute.
func ExampleWindowTable_Filter() {
	b := topology.NewUnordered()
	b.Stream(failures).
		GroupByKey().
		Windowed(minutely).
		Count("refused").
		Filter(func(_ window.Key[string], n int64) bool { return n == 3 }).
		Stream().
		ByKey(func(k window.Key[string], _ int64) string {
			return "refused three times since " + k.Start().Format("15:04")
		}).
		To(warnings)

	d := topologytest.Must(b.Build())
	for range 4 {
		d.Input(failures).Send("anna", "gate 1")
	}
	fmt.Println(d.Output(warnings).Map())
	// Output: map[anna:refused three times since 00:00]
}

// Compute the share of requests that fail, by server and minute. The two counts close their windows
// at different moments, so Suppress waits for both.
func ExampleWindowTable_Join() {
	b := topology.NewUnordered()
	failed := b.Stream(failures).GroupByKey().Windowed(minutely).Count("failures")
	b.Stream(webRequests).GroupByKey().Windowed(minutely).Count("requests").
		Join(failed, func(requests, failures int64) string { return fmt.Sprint(100*failures/requests, "% fail") }).
		Suppress("rates", topology.UntilWindowCloses()).
		Stream().
		ByKey(func(k window.Key[string], rate string) string { return k.Start().Format("15:04 ") + rate }).
		To(warnings)

	d := topologytest.Must(b.Build())
	for range 4 {
		d.Input(webRequests).Send("server 1", "GET /")
	}
	d.Input(failures).Send("server 1", "timeout")
	d.Input(webRequests).SendAt(d.At(2*time.Minute), "server 1", "GET /")
	d.Input(failures).SendAt(d.At(2*time.Minute), "server 1", "timeout")
	fmt.Println(d.Output(warnings).Map())
	// Output: map[server 1:00:00 25% fail]
}

// Count how many visitors are active in each minute.
func ExampleWindowTable_GroupBy() {
	b := topology.NewUnordered()
	b.Stream(pageViews).
		GroupByKey().
		Windowed(minutely).
		Count("views").
		GroupBy(func(k window.Key[string], _ int64) (string, string) { return k.Start().Format("15:04"), k.Key }).
		Count("active-visitors", store.TTL(24*time.Hour)).
		To(degrees)

	d := topologytest.Must(b.Build())
	for _, visitor := range []string{"anna", "bert", "anna"} {
		d.Input(pageViews).Send(visitor, 0)
	}
	fmt.Println(d.Output(degrees).Map())
	// Output: map[00:00:2]
}

// Read the counts of a gate. In a test the driver opens the store.
func ExampleWindowTable_Store() {
	b := topology.NewUnordered()
	counts := b.Stream(scans).GroupByKey().Windowed(minutely.Retain(time.Hour)).Count("scans")

	d := topologytest.Must(b.Build())
	for minute := range 3 {
		d.Input(scans).SendAt(d.At(time.Duration(minute)*time.Minute), "gate 1", "anna")
	}
	reader := d.Store(counts.Store())
	for e, err := range reader.Fetch(context.Background(), "gate 1", d.At(time.Minute), d.At(time.Hour)) {
		fmt.Println(e.Key.Start().Format("15:04"), e.Value, err)
	}
	// Output:
	// 00:01 1 <nil>
	// 00:02 1 <nil>
}

// Compute the average temperature of each minute.
func ExampleWindowed_Aggregate() {
	b := topology.NewUnordered()
	b.Stream(degrees).
		GroupByKey().
		Windowed(minutely).
		Aggregate("averages", serde.JSON[average](), func(_ string, degrees int64, a average) average {
			return average{a.Sum + degrees, a.Count + 1}
		}).
		Final().
		ByKey(func(_ window.Key[string], a average) string { return fmt.Sprint(a.Sum/a.Count, "°") }).
		To(warnings)

	d := topologytest.Must(b.Build())
	d.Input(degrees).SendAt(d.At(10*time.Second), "boiler", 70)
	d.Input(degrees).SendAt(d.At(30*time.Second), "boiler", 90)
	d.Input(degrees).SendAt(d.At(80*time.Second), "boiler", 60)
	fmt.Println(d.Output(warnings).Map())
	// Output: map[boiler:80°]
}

// Group the scans of a gate into sessions that end after a pause of more than a minute. A late scan
// may merge two sessions. Both are then deleted, under their old starts and ends.
func ExampleGrouped_Sessions() {
	b := topology.NewUnordered()
	b.Stream(scans).GroupByKey().Sessions(window.Sessions(time.Minute).Grace(time.Minute)).Count("rushes").To(rushes)

	d := topologytest.Must(b.Build())
	d.Input(scans).SendAt(d.At(0), "gate 1", "anna")
	d.Input(scans).SendAt(d.At(90*time.Second), "gate 1", "bert")
	d.Input(scans).SendAt(d.At(45*time.Second), "gate 1", "carl")
	for _, r := range d.Output(rushes).Take() {
		fmt.Println(r.Key.Start().Format(time.TimeOnly), r.Key.End().Format(time.TimeOnly), r.Value, r.Deleted)
	}
	// Output:
	// 00:00:00 00:00:00 1 false
	// 00:01:30 00:01:30 1 false
	// 00:00:00 00:00:00 0 true
	// 00:01:30 00:01:30 0 true
	// 00:00:00 00:01:30 3 false
}

// Find out how much a visitor sees and buys before a pause of half an hour. A late record can merge
// two visits, so a function adds two visits.
func ExampleSessions_Aggregate() {
	b := topology.NewUnordered()
	b.Stream(pageViews).
		GroupByKey().
		Sessions(window.Sessions(30*time.Minute)).
		Aggregate("visits", serde.JSON[visit](),
			func(_ string, cents int64, v visit) visit { return visit{v.Pages + 1, v.Cents + cents} },
			func(_ string, a, b visit) visit { return visit{a.Pages + b.Pages, a.Cents + b.Cents} }).
		Final().
		ByKey(func(_ window.Key[string], v visit) string { return fmt.Sprintf("%d pages, %d cents", v.Pages, v.Cents) }).
		To(warnings)

	d := topologytest.Must(b.Build())
	d.Input(pageViews).SendAt(d.At(0), "anna", 0)
	d.Input(pageViews).SendAt(d.At(20*time.Minute), "anna", 990)
	d.Input(pageViews).SendAt(d.At(2*time.Hour), "bert", 0)
	fmt.Println(d.Output(warnings).Map())
	// Output: map[anna:2 pages, 990 cents]
}

// Use the methods of Stream on results of windows: here, a topic for each gate.
func ExampleWindowKeyed() {
	b := topology.NewUnordered()
	counts := b.Stream(scans).GroupByKey().Windowed(minutely).Count("scans")
	topology.WindowKeyed(counts.Final()).
		ToEach(loads, func(k window.Key[string], _ int64) string { return "loads-" + k.Key })

	d := topologytest.Must(b.Build())
	d.Input(scans).SendAt(d.At(0), "north", "anna")
	d.Input(scans).SendAt(d.At(2*time.Minute), "south", "bert")
	fmt.Println(len(d.Records("loads-north")), "result")
	// Output: 1 result
}
