package kolk

import (
	"net/http"

	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/figures"
	"github.com/kolkstreams/kolk/internal/instance/report"
)

// Active returns the handler of a probe by which a load balancer routes requests in a dual run. It
// responds like Ready, and so with 503 in a retired version. It also responds with 503 in the
// shadow version, which is ready but refuses Send. The built-in server has it at /activez. In a
// server of your own, mount it yourself.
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
