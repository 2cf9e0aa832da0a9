package apptest

import (
	"encoding/binary"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// quotaSeconds is for how long a broker remembers bytes: the default of quota.window.num.
const quotaSeconds = 11

// Quota is a broker's producer_byte_rate or consumer_byte_rate. As in Kafka, the broker mutes a
// connection for as long as the recent bytes of all clients exceed the rate.
type Quota struct {
	BytesPerSecond int

	mu    sync.Mutex
	taken int           // see Take
	bytes map[int64]int // by Unix time
}

// Take says how many bytes a second other clients use, steadily.
func (q *Quota) Take(bytesPerSecond int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.taken = bytesPerSecond
}

// count adds bytes to this second, and returns the pause that they cause.
func (q *Quota) count(bytes int) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes == nil {
		q.bytes = make(map[int64]int)
	}
	now := time.Now().Unix()
	q.bytes[now] += bytes
	recent := q.taken * quotaSeconds
	for age := range int64(quotaSeconds) {
		recent += q.bytes[now-age]
	}
	return max(0, time.Duration(recent)*time.Second/time.Duration(q.BytesPerSecond)-quotaSeconds*time.Second)
}

// throttle counts a Produce request, which the broker always takes. It writes the pause that
// follows into the response.
func (q *Quota) throttle(request, response []byte) time.Duration {
	pause := q.count(len(request))
	// The response ends with throttle_time_ms and an empty list of tagged fields.
	binary.BigEndian.PutUint32(response[len(response)-5:], uint32(pause.Milliseconds()))
	return pause
}

// throttleFetch counts the response to a Fetch of version 12 or later. If it exceeds the quota, it
// does not count, and is replaced by one with a pause and without topics.
func (q *Quota) throttleFetch(request, response []byte) (_ []byte, pause time.Duration) {
	pause = q.count(len(response)).Truncate(time.Millisecond)
	if pause == 0 {
		return response, 0
	}
	q.count(-len(response))
	const header = 9 // size, correlation ID and an empty list of tagged fields
	resp := kmsg.FetchResponse{Version: int16(binary.BigEndian.Uint16(request[6:]))}
	if err := resp.ReadFrom(response[header:]); err != nil {
		panic(err)
	}
	resp.Topics, resp.ThrottleMillis = nil, int32(pause.Milliseconds())
	response = resp.AppendTo(response[:header:header])
	binary.BigEndian.PutUint32(response, uint32(len(response)-4))
	return response, pause
}
