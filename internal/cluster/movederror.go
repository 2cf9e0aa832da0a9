package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// movedError returns one refusal for all suspects. If any offsets are absent, the step for moved
// offsets must not appear: AllowMovedOffsets alone would count those inputs twice.
func (o *Offsets) movedError(all []suspect) error {
	var inputs, causes, stores []string
	add := func(list *[]string, text string) {
		if !slices.Contains(*list, text) {
			*list = append(*list, text)
		}
	}
	for _, s := range all {
		input := "input " + s.topic
		if len(s.partitions) < int(o.c.Topics.Count(s.topic)) {
			input += fmt.Sprintf(", partitions %v", s.partitions)
		}
		add(&inputs, input)
		add(&causes, s.why)
		add(&stores, fmt.Sprintf("store %q", s.store))
	}
	subject := strings.Join(inputs, ", ")
	cause := strings.Join(causes, " or ") + ", but there is state in " + strings.Join(stores, ", ")
	if !slices.ContainsFunc(all, func(s suspect) bool { return !s.wasRemoved }) {
		return &upgrade.Refusal{Err: upgrade.ErrMovedOffsets, Subject: subject,
			Cause: cause + ", so records would count twice",
			Step:  "at the cost of the records that were unread then, give the stream a start position at that time",
			Page:  "docs/changing.md#adding-and-removing-inputs"}
	}
	if slices.ContainsFunc(all, func(s suspect) bool { return s.isAbsent }) {
		return &upgrade.Refusal{Err: upgrade.ErrMovedOffsets, Subject: subject,
			Cause: cause + " (offsets expire after offsets.retention.minutes), so records would count twice",
			Step:  "at the cost of the lag at the last stop, set the offsets as the runbook shows",
			Page:  "docs/recovery.md#expired-offsets"}
	}
	return &upgrade.Refusal{Err: upgrade.ErrMovedOffsets, Subject: subject, Cause: cause,
		Step: "at the cost of losing skipped records and counting rewound ones twice, " +
			"start once with Config.AllowMovedOffsets, unless this cluster is a mirror",
		Page: "docs/recovery.md#allowmovedoffsets"}
}
