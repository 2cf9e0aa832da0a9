package proxy

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Link describes the network between clients and brokers. The zero Link adds no delay.
type Link struct {
	RoundTrip time.Duration
	Write     time.Duration // added for each write to a log
}

// ParseLink reads a round trip and an optional write delay in milliseconds: "40" or "2+10".
func ParseLink(text string) (Link, error) {
	var delays [2]time.Duration
	for i, part := range strings.SplitN(text, "+", 2) {
		ms, err := strconv.ParseUint(part, 10, 16)
		if err != nil {
			return Link{}, fmt.Errorf("link %q: want the milliseconds of a round trip, such as 40, "+
				"or of a round trip and a write, such as 2+10", text)
		}
		delays[i] = time.Duration(ms) * time.Millisecond
	}
	return Link{RoundTrip: delays[0], Write: delays[1]}, nil
}
