package apptest

import (
	"encoding/binary"
	"sync"
	"time"
)

// quotaSeconds is for how long a broker remembers bytes: the default of quota.window.num.
const quotaSeconds = 11

// Quota is a broker's producer_byte_rate. As in Kafka, the broker takes each request, and then
// mutes its connection for as long as the recent bytes of all clients exceed the rate.
type Quota struct {
	BytesPerSecond int

	mu    sync.Mutex
	bytes map[int64]int // by Unix time
}

// throttle counts a Produce request, and writes the pause that follows it into its response.
func (q *Quota) throttle(request, response []byte) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes == nil {
		q.bytes = make(map[int64]int)
	}
	now := time.Now().Unix()
	q.bytes[now] += len(request)
	recent := 0
	for age := range int64(quotaSeconds) {
		recent += q.bytes[now-age]
	}
	pause := max(0, time.Duration(recent)*time.Second/time.Duration(q.BytesPerSecond)-quotaSeconds*time.Second)
	// The response ends with throttle_time_ms and an empty list of tagged fields.
	binary.BigEndian.PutUint32(response[len(response)-5:], uint32(pause.Milliseconds()))
	return pause
}
