package everystate_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
)

// takeOutAdditions checks what is meant to differ from the last release, and takes it out of both
// recordings. testdata/added-<name>.txt has these parts of the offset metadata.
func (w *releaseWorld) takeOutAdditions(got *everystate.Recording) {
	// Version 3 of the group's user data appends the oldest version of all members to the assignment.
	was := &w.recorded
	was.Subscription[0], was.Assignment[0], was.Assignment = 3, 3, append(was.Assignment, 3)

	var lines []string
	for _, name := range slices.Sorted(maps.Keys(got.Topics)) {
		for i := range got.Topics[name].Partitions {
			if strings.HasSuffix(name, "-subscription-response-topic") {
				w.takeOutOrigins(&got.Topics[name].Partitions[i])
			}
			if was.Topics[name] == nil || !strings.HasPrefix(name, w.driver.App+".") {
				continue
			}
			before, now := w.takeOutTimes(&was.Topics[name].Partitions[i]), w.takeOutTimes(&got.Topics[name].Partitions[i])
			if before != now {
				lines = append(lines, fmt.Sprintf("%s/%d was%s; is%s\n", name, i, before, now))
			}
		}
	}
	want := slices.Collect(strings.Lines(string(w.file("testdata", "added-"+w.driver.App+".txt"))))
	if diff := cmp.Diff(want, lines); diff != "" {
		w.T.Errorf("holds and marks (-want +now):\n%s\nall:\n%s", diff, strings.Join(lines, ""))
	}
}

// takeOutOrigins removes what tells from which foreign key a response comes.
func (w *releaseWorld) takeOutOrigins(p *everystate.Partition) {
	p.Records = slices.DeleteFunc(p.Records, func(r everystate.Record) bool {
		return strings.HasPrefix(string(r.Value), "\x00kolk.end")
	})
	for i, r := range p.Records {
		if len(r.Headers) != 1 || r.Headers[0].Key != "kolk.foreign" {
			w.T.Errorf("the response for %q has the headers %q", r.Key, r.Headers)
		}
		p.Records[i].Headers = nil
	}
}

// takeOutTimes removes the marks from the metadata of an offset, and the clocks that stand for them.
// It returns them as text.
func (w *releaseWorld) takeOutTimes(p *everystate.Partition) (text string) {
	if p.Metadata == "" {
		return ""
	}
	stored := exactlyonce.SplitMetadata(p.Metadata)
	m, err := meta.DecodeMeta(stored)
	if w.OK(err); m.Encode() != stored {
		w.T.Errorf("metadata %s is written again as %s", stored, m.Encode())
	}
	add := func(name string, at int64) {
		value := time.UnixMilli(at).Sub(time.Unix(1_700_000_000, 0)).String()
		if at == 1<<63-1 {
			value = "none"
		} else if at <= 0 || name == meta.CallsMark {
			value = fmt.Sprint(at)
		}
		text += " " + name + "=" + value
	}
	for _, name := range slices.Sorted(maps.Keys(m.Clocks)) {
		if slices.Contains([]string{meta.OwedClock, meta.StreamClock, meta.IdleClock}, name) ||
			strings.HasPrefix(name, ":due:") {
			add(name, m.Clocks[name])
			delete(m.Clocks, name)
		}
	}
	if x := m.Marks; x != nil {
		text += fmt.Sprintf(" calls=%t timers=%t limits=%t due=%t", x.HasCalls, x.HasTimers, x.HasLimits, x.HoldsDue)
		for _, hash := range slices.Sorted(maps.Keys(x.Times)) {
			add(w.nameOfMark(hash), x.Times[hash])
		}
	}
	m.Marks, m.Remarks = nil, meta.Remarks{} // remarks have the wall clock, and tests of their own
	p.Metadata = m.Encode() + p.Metadata[len(stored):]
	return text
}

func (w *releaseWorld) nameOfMark(hash uint32) string {
	names := []string{meta.WatermarkMark, meta.NudgedMark, meta.HoldOf + "/calls", meta.CallsMark,
		meta.LatestOf + "processor", meta.LatestOf + "remind"}
	for topic := range w.recorded.Topics {
		own := strings.TrimPrefix(topic, w.driver.App)
		names = append(names, meta.HoldOf+own, meta.ClockOf+strings.TrimSuffix(own[1:], "-changelog"))
	}
	if i := slices.IndexFunc(names, func(name string) bool { return meta.NameHash(name) == hash }); i >= 0 {
		return names[i]
	}
	return fmt.Sprintf("%08x", hash)
}
