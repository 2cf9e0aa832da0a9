package registry_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

func TestDryRunFailsLikeAStartAndRegistersNothing(t *testing.T) {
	reg, fake := registrytest.New()
	fake.SeedSchema("strict-value", 1, 7, schema(one))
	fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/compatibility/subjects/strict-value/versions" {
			fmt.Fprint(w, `{"is_compatible": false, "messages": ["cents is new"]}`)
			return true
		}
		if r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, "/subjects") &&
			strings.HasSuffix(r.URL.Path, "/versions") {
			t.Errorf("%s registers a schema", r.URL)
		}
		return false
	})
	for _, c := range []struct {
		at   serde.Target
		opts []registry.Option
		want string
	}{
		{serde.Target{Topic: "new", Use: serde.Owns}, nil, "<nil>"},
		{serde.Target{Topic: "new", Use: serde.Writes}, []registry.Option{registry.AutoRegister()}, "<nil>"},
		{serde.Target{Topic: "new", Use: serde.Writes}, nil, "not registered"},
		{serde.Target{Topic: "strict", Use: serde.Writes}, []registry.Option{registry.AutoRegister()}, "cents is new"},
	} {
		s := registry.Serde(reg, registry.Format[row](rows{two}), c.opts...)
		if _, err := serde.Bind(usertopic.DryRun(t.Context()), s, c.at); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v, want %s", c.at, err, c.want)
		}
	}
}
