//go:build scenarios

package eventtime

import (
	"errors"
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// stricter is a serde of values that are not plain data. Once refuse is set, it encodes x with it.
type stricter struct{ refuse func() ([]byte, error) }

func (s *stricter) Encode(dst []byte, v []any) ([]byte, error) {
	if s.refuse != nil && v[0] == "x" {
		return s.refuse()
	}
	return fmt.Append(dst, v[0]), nil
}

func (*stricter) Decode(b []byte) ([]any, error) { return []any{string(b)}, nil }

func TestJoinReplacesARowThatNoLongerEncodes(t *testing.T) {
	for name, err := range map[string]error{"error": errors.New("x is a former value"), "null": nil} {
		t.Run(name, func(t *testing.T) {
			values := new(stricter)
			d := topologytest.New(t, build(t, func(b *topology.Builder) {
				b.Default(serde.String())
				rows := b.Table("rows", topology.NewTopic("in", serde.String(), serde.Serde[[]any](values)), many)
				first := rows.MapValues(func(v []any) string { return fmt.Sprint(v[0]) })
				both := cogroupOf(b, "both", rows.MapValues(func([]any) string { return "c" }))
				countValues(both.Join(first, func(_, v string) string { return v }), "n")
			}), topologytest.Partitions(1))
			feed(d, record("in", "k", "x", past))
			values.refuse = func() ([]byte, error) { return nil, err }
			feed(d, record("in", "k", "y", past))
			if got := fmt.Sprint(countsIn(d)); got != "map[y:1]" {
				t.Errorf("got %s, want only y, once", got)
			}
		})
	}
}
