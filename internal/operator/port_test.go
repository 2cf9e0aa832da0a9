//go:build scenarios

package operator_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/serde"
)

type receive = engine.Receive[string, string]

func TestFanOut(t *testing.T) {
	for n := range 4 {
		var got, want []string
		var children []operator.Child
		counted := int64(0)
		for i := range n {
			want = append(want, fmt.Sprint(i, "kv"))
			children = append(children, operator.Child{RecordsIn: &counted,
				Receive: receive(func(_ *engine.Rec, k, v string) { got = append(got, fmt.Sprint(i, k+v)) })})
		}
		operator.NewPort[string, string]().FanOut(children).(receive)(&engine.Rec{}, "k", "v")
		if !slices.Equal(got, want) || counted != int64(n) {
			t.Errorf("%d children: calls %v, %d counted", n, got, counted)
		}
	}
}

// A lookup downstream can send the delete of an expired row through an operator that is still busy.
func TestPortKeepsItsRecordWhileAnotherPasses(t *testing.T) {
	p := operator.NewPort[string, string]()
	var got []string
	send := p.To(receive(func(_ *engine.Rec, k, v string) { got = append(got, k+"="+v) }))
	var in receive
	in = p.Receive(func(r *engine.Rec) {
		if *p.Key.(*string) == "outer" {
			in(r, "inner", "2")
		}
		send(r)
	}).(receive)
	in(&engine.Rec{}, "outer", "1")
	if want := []string{"inner=2", "outer=1"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestPortAndCodecDoNotAllocate(t *testing.T) {
	p, codec := operator.NewPort[string, int64](), operator.TypeOf[int64]().Codec(serde.Int64())
	var got int64
	send := p.To(engine.Receive[string, int64](func(_ *engine.Rec, _ string, v int64) { got = v }))
	r, buf := &engine.Rec{}, make([]byte, 0, 8)
	in := p.Receive(func(r *engine.Rec) {
		b, _ := codec.Encode(buf, p.Value)
		b[7]++
		if err := codec.Decode(b, p.Value); err != nil {
			t.Fatal(err)
		}
		send(r)
	}).(engine.Receive[string, int64])
	if n := testing.AllocsPerRun(10, func() { in(r, "k", 1000) }); n != 0 || got != 1001 {
		t.Errorf("%v allocations, value %d", n, got)
	}
}
