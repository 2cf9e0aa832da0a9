package topologytest

import "github.com/kolkstreams/kolk/internal/notice"

// advise logs each notice once. It does not fail the test, because a right program can get one.
func (d *Driver) advise(n notice.Notice) {
	t, canLog := d.t.(interface{ Logf(string, ...any) })
	if !canLog || d.advised[n.Subject] {
		return
	}
	d.advised[n.Subject] = true
	t.Logf("topologytest: notice %s: %s: %s; %s", n.Kind, n.Subject, n.Problem, n.Remedy)
}
