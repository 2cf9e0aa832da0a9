//go:build scenarios

package cluster

import (
	"encoding/json/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// Topics have these bytes. Another layout needs another version, and this one must stay readable.
func TestShapeRecordsKeepTheirBytes(t *testing.T) {
	const key = "app-totals-changelog/3/7045a78af6c05499"
	const value = `{"version":1,"log":"0a1b","from":17,"keys":[{"nodes":[{"kind":"bytes","size":4}]}],"values":[{"nodes":[` +
		`{"kind":"object","members":[{"name":"n","node":1,"anycase":true},{"name":"At","node":2,"optional":true},` +
		`{"name":"By","node":3},{"name":"Rest","node":7},{"name":"Own","node":10}]},{"kind":"int","size":64,"quoted":true},` +
		`{"kind":"time","null":true},{"kind":"object","key":4,"elem":5},{"kind":"uint","size":8},{"kind":"list","elem":6},` +
		`{"kind":"float","size":32},{"kind":"object","key":8,"elem":9},{"kind":"string"},{"kind":"any"},` +
		`{"kind":"object","members":[{"name":"Is","node":11},{"name":"When","node":12,"optional":true,"ifempty":true}]},` +
		`{"kind":"bool"},{"kind":"custom"}],` +
		`"removed":["Note"],"conversions":1}]}`
	type total struct {
		N    int64      `json:"n,string,case:ignore"`
		At   *time.Time `json:",omitzero"`
		By   map[uint8][]float32
		Rest map[string]any
		Own  struct {
			Is   bool
			When struct{ time.Time } `json:",omitempty"`
		}
	}
	own := shape.Of(reflect.TypeFor[total]()).From(shape.Of(reflect.TypeFor[string]())).Without([]string{"Note"})
	s := upgrade.Shape{From: 17, Keys: []*shape.Type{shape.Of(reflect.TypeFor[[4]byte]())}, Values: []*shape.Type{own}}
	if got, err := json.Marshal(shapeRecord{shapeVersion, "0a1b", s}); string(got) != value {
		t.Errorf("got %s, %v\nwant %s", got, err, value)
	}
	r, ok := decodeShape([]byte(value))
	if !ok || r.From != 17 || r.Log != "0a1b" || r.ID() != s.ID() || len(own.Losses(r.Values[0])) > 0 {
		t.Fatalf("got %+v, %v", r, ok)
	}
	if got := (shapeLog{topic: "app-totals-changelog", partition: 3}).prefix() + r.ID(); got != key {
		t.Errorf("the key is %s, want %s", got, key)
	}
	for _, bad := range []string{"", strings.Replace(value, `"version":1`, `"version":2`, 1),
		strings.Replace(value, `"node":1,`, `"node":99,`, 1), `{"version":1,"values":[null]}`, `{"version":1,"keys":[{}]}`} {
		if _, ok := decodeShape([]byte(bad)); ok {
			t.Errorf("%s is accepted", bad)
		}
	}
}
