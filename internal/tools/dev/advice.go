package dev

import (
	"slices"
	"sync"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/notice"
)

// advice collects the notices about the user's code, one for each subject.
type advice struct {
	mu    sync.Mutex
	all   []notice.Notice
	shown int
}

// watch turns on the checks of engine.Env.Advise.
func (a *advice) watch(app *host.Inside, g *graph.Graph) {
	for _, n := range g.Notices {
		if n.Kind.Severity() == notice.Info { // the log shows the others
			a.add(n)
		}
	}
	settings := app.Settings
	app.Settings = func() instance.Config {
		c := settings()
		c.Advise = a.add
		return c
	}
}

func (a *advice) add(n notice.Notice) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !slices.ContainsFunc(a.all, func(x notice.Notice) bool { return x.Subject == n.Subject }) {
		a.all = append(a.all, n)
	}
}

// showNew calls show for the notices since the last call.
func (a *advice) showNew(show func(notice.Notice)) {
	a.mu.Lock()
	fresh := a.all[a.shown:]
	a.shown = len(a.all)
	a.mu.Unlock()
	for _, n := range fresh {
		show(n)
	}
}
