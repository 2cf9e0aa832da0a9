package worker

import (
	"fmt"
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// outputAges finds results that are older than the retention of their topic. A nil one finds none.
type outputAges struct {
	retention func(topic string) int64 // cluster.Topics.OutputRetention, which takes a lock
	notify    func(notice.Notice)
	topics    map[string]*outputAge
	last      *outputAge
}

type outputAge struct {
	topic  string
	cutoff int64 // earlier times were expired at the last look at the clock
	left   int64 // records until the next look
}

const ageCheckEvery = 256 // records

func newOutputAges(retention func(topic string) int64, notify func(notice.Notice)) *outputAges {
	return &outputAges{retention: retention, notify: notify, topics: make(map[string]*outputAge), last: new(outputAge)}
}

// note takes the time of a record that is being written.
func (a *outputAges) note(topic string, at int64) {
	if a == nil || at == state.NoTime {
		return
	}
	if a.last.topic != topic {
		a.last = a.topics[topic]
		if a.last == nil {
			a.last = &outputAge{topic: topic}
			a.topics[topic] = a.last
		}
	}
	a.last.left--
	if a.last.left < 0 || at < a.last.cutoff {
		a.check(a.last, at)
	}
}

func (a *outputAges) check(x *outputAge, at int64) {
	x.cutoff, x.left = 0, ageCheckEvery
	retention := a.retention(x.topic)
	if retention == 0 {
		return
	}
	x.cutoff = time.Now().UnixMilli() - retention
	if at >= x.cutoff {
		return
	}
	x.cutoff, x.left = 0, math.MaxInt64 // one notice is enough
	a.notify(notice.Notice{Kind: notice.ExpiredOutput, Subject: "retention of output " + x.topic,
		Problem: fmt.Sprintf("a result has the event time %s, and the topic keeps records for %v, so the brokers may "+
			"delete it before it is read", time.UnixMilli(at).UTC().Format(time.RFC3339),
			time.Duration(retention)*time.Millisecond),
		Remedy: "raise the topic's retention.ms above the age of the input; this notice stays until the next start"})
}

func timeUnitNotice(partition string, at int64) notice.Notice {
	return notice.Notice{Kind: notice.TimeUnit, Subject: "unit of event time of " + partition,
		Problem: fmt.Sprintf("its event time is %s, as if seconds were taken for milliseconds; windows and time-outs "+
			"then take a thousand times as long", time.UnixMilli(at).UTC().Format(time.DateOnly)),
		Remedy: report.SecondsRemedy}
}
