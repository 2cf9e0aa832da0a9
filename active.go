package kolk

import (
	"net/http"

	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/figures"
	"github.com/kolkstreams/kolk/internal/instance/report"
)

// Active returns the handler of a probe by which a load balancer routes requests in a dual run. It
// answers like Ready, but also with 503 in the shadow version, which refuses Send. The built-in
// server has it at /activez. See docs/dual-run.md.
func (a *App) Active() http.Handler {
	return figures.Handler(func(s report.Snapshot) (no string) {
		if no := figures.Ready(s); no != "" {
			return no
		}
		in, err := a.running()
		if err == nil {
			_, err = in.(*instance.Instance).Sender()
		}
		if err != nil {
			return err.Error()
		}
		return ""
	}, a.snapshot)
}
