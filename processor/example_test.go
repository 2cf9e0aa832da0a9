package processor_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

var (
	heartbeats = topology.NewTopic("heartbeats", serde.String(), serde.String())
	silent     = topology.NewTopic("silent-machines", serde.String(), serde.String())

	lastBeat = store.NewKeyValue("last-beat", serde.String(), serde.Int64(), store.TTL(24*time.Hour))
)

// silence reports machines that have sent nothing for ten minutes.
type silence struct{ beats store.KeyValue[string, int64] }

func (s *silence) Init(ctx *processor.Context[string, string]) error {
	s.beats = ctx.Store(lastBeat)
	ctx.Every(time.Minute, processor.StreamTime, func(now time.Time) error {
		for machine, at := range s.beats.All() {
			if now.Sub(time.UnixMilli(at)) >= 10*time.Minute {
				ctx.Forward(processor.Record[string, string]{Key: machine, Value: "silent", Time: now})
				s.beats.Delete(machine)
			}
		}
		return nil
	})
	return nil
}

func (s *silence) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	s.beats.Put(r.Key, r.Time.UnixMilli())
	return nil
}

// A processor has stores and timers. This one reports what does not come.
func Example() {
	b := topology.NewUnordered()
	b.Stream(heartbeats).Process("silence", func() *silence { return new(silence) }, lastBeat).To(silent)

	d := topologytest.Must(b.Build())
	d.Input(heartbeats).SendAt(d.At(0), "pump 1", "")
	d.Input(heartbeats).SendAt(d.At(0), "pump 2", "")
	d.Input(heartbeats).SendAt(d.At(8*time.Minute), "pump 2", "")
	d.Input(heartbeats).SendAt(d.At(12*time.Minute), "pump 3", "")
	fmt.Println(d.Output(silent).Map())
	// Output: map[pump 1:silent]
}

var malformed = processor.NewOutput[string, string]("malformed")

// parse makes a name and a value of each line. It sends lines without a value to another output.
type parse struct{}

func (parse) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	name, value, ok := strings.Cut(r.Value, "=")
	if !ok {
		ctx.ForwardTo(malformed, r)
		return nil
	}
	ctx.Forward(r.WithKey(name).WithValue(value))
	return nil
}

// A processor can have several outputs, each with its own types.
func ExampleNewOutput() {
	lines := topology.NewTopic("lines", serde.String(), serde.String())
	settings := topology.NewTopic("settings", serde.String(), serde.String())
	bad := topology.NewTopic("bad-lines", serde.String(), serde.String())

	b := topology.NewUnordered()
	parsed := b.Stream(lines).Process("parse", func() parse { return parse{} })
	parsed.To(settings)
	parsed.Output(malformed).To(bad)

	d := topologytest.Must(b.Build())
	d.Input(lines).Send("file 1", "color=red")
	d.Input(lines).Send("file 1", "size")
	fmt.Println(d.Output(settings).Map(), d.Output(bad).Map())
	// Output: map[color:red] map[file 1:size]
}

// The last header with a name counts.
func ExampleHeaders() {
	h := processor.Headers{}.With("source", []byte("import")).With("source", []byte("keyboard"))
	value, ok := h.Get("source")
	fmt.Printf("%s %v\n", value, ok)
	// Output: keyboard true
}

func ExampleHeaders_Without() {
	h := processor.Headers{}.With("token", []byte("secret")).With("source", []byte("import"))
	for name, value := range h.Without("token").All() {
		fmt.Printf("%s=%s\n", name, value)
	}
	// Output: source=import
}
