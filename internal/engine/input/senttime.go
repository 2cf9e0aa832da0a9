package input

import (
	"bytes"
	"strconv"
)

// SentTimeHeader is the last header of a record that a topology writes to a topic with
// LogAppendTime and reads again. The broker replaces its timestamp, so the header has the event
// time in ms, a space, and the topic. Other applications may pass it on to other topics.
const SentTimeHeader = "kolk.event-time"

// AppendSentTime appends the value of a SentTimeHeader.
func AppendSentTime(b []byte, at int64, topic string) []byte {
	return append(append(strconv.AppendInt(b, at, 10), ' '), topic...)
}

// TakeSentTime removes the SentTimeHeader from a topic's record, and gives it that time.
func (r *Record) TakeSentTime(topic string) {
	last := len(r.Headers) - 1
	if last < 0 || r.Headers[last].Key != SentTimeHeader {
		return
	}
	digits, of, _ := bytes.Cut(r.Headers[last].Value, []byte(" "))
	at, err := strconv.ParseInt(string(digits), 10, 64)
	if err == nil && string(of) == topic {
		r.Time, r.Headers = at, r.Headers[:last:last]
	}
}
