package topology

import (
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/window"
)

type writeOnly int

func (writeOnly) MarshalText() ([]byte, error) { return nil, nil }

func TestWhatJSONWouldLose(t *testing.T) {
	type order struct{ ID int }
	type customer struct{ ID string }
	type secret struct{ cents int }
	type tree struct {
		order
		Children map[netip.Addr][]*tree
		At       time.Time
		For      time.Duration
		Sum      *big.Int
		_        int
	}
	type joined struct {
		order
		customer
	}
	type stamped struct {
		time.Time
		N int
	}
	type skipped struct {
		N int `json:"-"`
	}
	for _, c := range []struct {
		value any
		want  string
	}{
		{0, ""}, {&tree{}, ""}, {map[int]struct{}{}, ""}, {struct{ time.Time }{}, ""},
		{map[string][]*secret{"": {{cents: 1}}}, "field cents of topology.secret is not exported"},
		{struct{ *order }{}, "field order of"},
		{window.Key[string]{}, "field start of"},
		{joined{}, "field ID of topology.customer has the same JSON name"},
		{stamped{}, "embeds time.Time"},
		{skipped{}, `json:"-"`},
		{[]any{}, "interface"},
		{writeOnly(0), "only one of"},
		{struct{ F func() }{}, "cannot hold a func()"},
		{map[order]int{}, "cannot hold a map"},
	} {
		if got := lostInJSON(reflect.TypeOf(c.value), false); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%T: %q, want %q", c.value, got, c.want)
		}
	}
}
