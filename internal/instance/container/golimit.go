package container

import (
	"fmt"
	"strings"

	"github.com/kolkstreams/kolk/internal/notice"
)

// GoLimitNotice returns a notice if Go's memory limit has raised a default above its share of the
// container, or else the end of that notice. People set GOMEMLIMIT to use less memory, not more.
func (f Fit) GoLimitNotice() notice.Notice {
	const subject = "GOMEMLIMIT"
	if !f.isFromGoLimit || f.Memory == 0 {
		return notice.End(subject)
	}
	without := f
	without.memory = 0
	var raised, settings []string
	if f.Stores() > f.storesShare() {
		raised = append(raised, fmt.Sprintf("Config.Memory to %d MiB", f.Stores()>>20))
	}
	settings = append(settings, fmt.Sprintf("Config.Memory to %d MiB", min(f.Stores(), f.storesShare())>>20))
	if f.Workers() > without.Workers() {
		raised = append(raised, fmt.Sprintf("Config.Workers to %d", f.Workers()))
		settings = append(settings, fmt.Sprintf("Config.Workers to %d", without.Workers()))
	}
	if len(raised) == 0 {
		return notice.End(subject)
	}
	return notice.Notice{Kind: notice.RaisedDefaults, Subject: subject,
		Problem: fmt.Sprintf("it raises %s, more than kolk would take in a container of %d MiB",
			strings.Join(raised, " and "), f.Memory>>20),
		Remedy: "set " + strings.Join(settings, " and ")}
}
