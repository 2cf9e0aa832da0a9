package worker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
)

// longLinger outlasts the default interval, so that the output of a small transaction shares one
// request with its changelog records. A commit does not wait for it.
const longLinger = 150 * time.Millisecond

// lingerOptions raises the linger under exactly-once, where records count only after their commit.
func (env *Env) lingerOptions() []kgo.Opt {
	if env.Guarantee != exactlyonce.ExactlyOnce {
		return nil
	}
	return []kgo.Opt{kgo.ProducerLinger(longLinger)}
}

// mostLingering is after how many records the producer sends its batches in spite of longLinger.
const mostLingering = 32 * slabSize

// earlySends cuts longLinger short at high rates. Otherwise all output of that time would stay in
// memory, and a commit would wait until it is compressed and sent.
type earlySends struct {
	isEnabled bool  // false if the producer has another linger
	records   int64 // since the last early send
}

func newEarlySends(client *kgo.Client) earlySends {
	return earlySends{isEnabled: client.OptValue(kgo.ProducerLinger) == longLinger}
}

// add counts produced records, and reports whether it is time to send. buffered is how many records
// the brokers have not acknowledged.
func (e *earlySends) add(records, buffered int64) (isDue bool) {
	e.records += records
	// A broker takes one request at a time. If it is slow, small ones would queue up before a commit.
	isInFlight := buffered > e.records
	if isInFlight || buffered < mostLingering {
		return false
	}
	e.records = 0
	return true
}

// sendEarly is called for each slab. It does not wait for the brokers.
func (s *sink) sendEarly() {
	if !s.earlySends.isEnabled {
		return
	}
	client := s.driver.Client()
	isDue := s.earlySends.add(slabSize, client.BufferedProduceRecords())
	if !isDue {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // so Flush only ends the lingers
	_ = client.Flush(ctx)
}
