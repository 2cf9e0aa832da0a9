package shape_test

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/kolkstreams/kolk/internal/codec/shape"
)

func TestTypesAreTheSameIfTheirJSONIs(t *testing.T) {
	type order struct {
		ID    string
		Parts []order
	}
	type reordered struct {
		Parts []reordered
		Name  string `json:"ID"`
		Note  string `json:"-"`
	}
	type optional struct {
		ID string `json:",omitempty"`
	}
	for _, c := range []struct {
		a, b any
		want bool
	}{
		{order{}, reordered{}, true},
		{map[string]order{}, map[string]reordered{}, true},
		{[]netip.Addr{}, []netip.Addr{}, true},
		{[]netip.Addr{}, []netip.Prefix{}, false},
		{order{}, struct{ ID string }{}, false},
		{struct{ ID string }{}, struct{ Id string }{}, false},
		{struct{ ID string }{}, struct{ ID int }{}, false},
		{struct{ ID string }{}, struct{ ID *string }{}, false},
		{struct{ ID string }{}, optional{}, false},
		{struct{}{}, map[string]struct{}{}, false},
		{[]int32{}, []int64{}, false},
	} {
		a, b := shape.Of(reflect.TypeOf(c.a)), shape.Of(reflect.TypeOf(c.b))
		if shape.Same(a, b) != c.want || shape.Same(b, a) != c.want {
			t.Errorf("%T and %T: want %t", c.a, c.b, c.want)
		}
	}
}
