package registry

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/defaults"
)

func TestDefaultsOfTheLatestReleaseHold(t *testing.T) {
	r, err := New("http://localhost:8081") // sends no request
	if err != nil {
		t.Fatal(err)
	}
	var list defaults.List
	list.Add("Subject of the keys of orders", r.defaults.subjectOf("orders", true, "shop.Order"))
	list.Add("Subject of the values of orders", r.defaults.subjectOf("orders", false, "shop.Order"))
	for name, option := range map[string]Option{"AutoRegister": AutoRegister(), "NeverRegister": NeverRegister(),
		"Latest": Latest()} {
		list.Add(name, r.With(option).defaults == r.defaults)
	}
	list.Check(t, "registry")
}
