package defaults

import (
	"maps"
	"testing"
	"time"
)

func TestLinesMayBeAddedButNotChangedOrRemoved(t *testing.T) {
	type server struct{ Listen string }
	type released struct {
		Timeout time.Duration
		Retries int
		Server  server
		Hook    func()
	}
	type later struct {
		Timeout time.Duration
		Server  server
		Added   bool
	}
	list := func(config any) *List {
		l := new(List)
		l.AddFields("Config", config)
		return l
	}
	before := list(released{Timeout: time.Second, Retries: 3}).lines

	if got := list(released{Timeout: time.Second, Retries: 3, Hook: func() {}}).changesSince(before); len(got) > 0 {
		t.Errorf("the same defaults give %q", got)
	}
	want := map[string]string{
		"Config.Retries":       "Config.Retries = 3, and is gone",
		"Config.Server.Listen": `Config.Server.Listen = "", and is now :80`,
		"Config.Timeout":       "Config.Timeout = 1s, and is now 2s",
	}
	if got := list(later{Timeout: 2 * time.Second, Server: server{":80"}}).changesSince(before); !maps.Equal(got, want) {
		t.Errorf("other defaults give\n%q, want\n%q", got, want)
	}
}
