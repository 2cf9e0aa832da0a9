package window_test

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var (
	cars   = topology.NewTopic("cars", serde.String(), serde.String())
	calls  = topology.NewTopic("calls", serde.String(), serde.String())
	nurses = topology.NewTopic("nurses", serde.String(), serde.Int64())
	counts = topology.NewTopic("counts", serde.String(), serde.String())
	met    = topology.NewTopic("met", serde.String(), serde.Int64())
)

// label returns the window of a count, and the count.
func label(k window.Key[string], n int64) string {
	return fmt.Sprintf("%s to %s: %d", k.Start().Format("Mon 15:04"), k.End().Format("Mon 15:04"), n)
}

// count lets a car pass at each of the minutes after noon, and prints the final count of each
// window.
func count(w window.Spec, minutes ...int) {
	b := topology.NewUnordered()
	b.Stream(cars).GroupByKey().Windowed(w).Count("cars").Final().ByKey(label).To(counts)

	d := topologytest.Must(b.Build())
	for _, minute := range minutes {
		d.Input(cars).SendAt(d.At(12*time.Hour+time.Duration(minute)*time.Minute), "bridge", "car")
	}
	d.End()
	for _, r := range d.Output(counts).Take() {
		fmt.Println(r.Value)
	}
}

// Each car is in one window.
func ExampleTumbling() {
	count(window.Tumbling(5*time.Minute), 1, 4, 6)
	// Output:
	// Thu 12:00 to Thu 12:05: 2
	// Thu 12:05 to Thu 12:10: 1
}

// Each car is in two windows, because a window of ten minutes starts every five minutes.
func ExampleHopping() {
	count(window.Hopping(10*time.Minute, 5*time.Minute), 1, 7)
	// Output:
	// Thu 11:55 to Thu 12:05: 1
	// Thu 12:00 to Thu 12:10: 2
	// Thu 12:05 to Thu 12:15: 1
}

// Each car has a window that ends with it. So the largest count is that of the busiest ten minutes,
// wherever they begin.
func ExampleSliding() {
	count(window.Sliding(10*time.Minute), 1, 7, 20)
	// Output:
	// Thu 11:51 to Thu 12:01: 1
	// Thu 11:57 to Thu 12:07: 2
	// Thu 12:01 to Thu 12:11: 1
	// Thu 12:10 to Thu 12:20: 1
}

// A day in Vienna begins at 23:00 UTC in winter.
func ExampleDaily() {
	vienna, err := time.LoadLocation("Europe/Vienna")
	if err != nil {
		fmt.Println(err)
		return
	}
	count(window.Daily(vienna), 1, 9*60, 12*60)
	// Output:
	// Wed 23:00 to Thu 23:00: 2
	// Thu 23:00 to Fri 23:00: 1
}

// The third car is reported late. Without a grace, its window has closed.
func ExampleSpec_Grace() {
	count(window.Tumbling(5*time.Minute), 1, 6, 4)
	count(window.Tumbling(5*time.Minute).Grace(2*time.Minute), 1, 6, 4)
	// Output:
	// Thu 12:00 to Thu 12:05: 1
	// Thu 12:05 to Thu 12:10: 1
	// Thu 12:00 to Thu 12:05: 2
	// Thu 12:05 to Thu 12:10: 1
}

// Cars belong together until none has come for more than ten minutes.
func ExampleSessions() {
	b := topology.NewUnordered()
	b.Stream(cars).GroupByKey().Sessions(window.Sessions(10 * time.Minute)).Count("cars").Final().ByKey(label).To(counts)

	d := topologytest.Must(b.Build())
	for _, minute := range []int{0, 9, 18, 40} {
		d.Input(cars).SendAt(d.At(time.Duration(minute)*time.Minute), "bridge", "car")
	}
	d.End()
	for _, r := range d.Output(counts).Take() {
		fmt.Println(r.Value)
	}
	// Output:
	// Thu 00:00 to Thu 00:18: 3
	// Thu 00:40 to Thu 00:40: 1
}

// meet joins a call at noon with nurses who come some minutes earlier or later. It prints the
// minutes of those who meet the call.
func meet(w window.JoinSpec, minutes ...int64) {
	b := topology.NewUnordered()
	b.Stream(calls).Join("answered", b.Stream(nurses), w, func(_ string, minute int64) int64 { return minute }).To(met)

	d := topologytest.Must(b.Build())
	d.Input(calls).SendAt(d.At(12*time.Hour), "room 7", "help")
	for _, minute := range minutes {
		d.Input(nurses).SendAt(d.At(12*time.Hour+time.Duration(minute)*time.Minute), "room 7", minute)
	}
	for _, r := range d.Output(met).Take() {
		fmt.Println(r.Value)
	}
}

func ExampleWithin() {
	meet(window.Within(10*time.Minute), -15, -10, 5, 20)
	// Output:
	// -10
	// 5
}

func ExampleFollowing() {
	meet(window.Following(10*time.Minute), -10, 0, 5, 20)
	// Output:
	// 0
	// 5
}

// Encode the key of a daily result. The bytes have only the start of the day. The serde computes
// the end from the calendar.
func ExampleKeySerde() {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		fmt.Println(err)
		return
	}
	keys := window.KeySerde(serde.String(), window.Daily(berlin))

	// On this day the clocks go back.
	written, err := keys.Encode(nil, window.Of("EDDF", time.Date(2024, time.October, 27, 0, 0, 0, 0, berlin), time.Time{}))
	if err != nil {
		fmt.Println(err)
		return
	}
	key, err := keys.Decode(written)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(key.Key, "on", key.Start().In(berlin).Format(time.DateOnly), "for", key.End().Sub(key.Start()))
	// Output: EDDF on 2024-10-27 for 25h0m0s
}

func ExampleJSONKeySerde() {
	perHour := topology.NewTopic("cars-per-hour", window.JSONKeySerde[string](), serde.JSON[int64]())

	b := topology.NewUnordered()
	b.Stream(cars).GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("counts").To(perHour)

	d := topologytest.Must(b.Build())
	d.Input(cars).SendAt(time.Date(2001, time.February, 3, 4, 5, 0, 0, time.UTC), "bridge", "red")
	r := d.Records("cars-per-hour")[0]
	fmt.Printf("%s %s\n", r.Key, r.Value)
	// Output: {"key":"bridge","start":"2001-02-03T04:00:00.000Z","end":"2001-02-03T05:00:00.000Z"} 1
}

func ExampleSpec_Offset() {
	count(window.Daily(time.UTC).Offset(18*time.Hour), 0, 359, 360)
	// Output:
	// Wed 18:00 to Thu 18:00: 2
	// Thu 18:00 to Fri 18:00: 1
}
