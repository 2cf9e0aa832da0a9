//go:build scenarios

package operator

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
)

// This file also passes in a checkout of a8863585.

// Only a race makes a row subscribe again, so the recordings of package everystate lack this header.
func TestHeaderOfARepeatedSubscriptionOfReleases(t *testing.T) {
	const key, value = "kolk.foreign.again", "0123456789abcdef"
	row := hash128([]byte(value))
	written := withAgain(nil, row)
	if len(written) != 1 || written[0].Key != key || string(written[0].Value) != value {
		t.Errorf("wrote %q, want %s: %s", written, key, value)
	}
	response := &engine.Rec{Headers: []engine.Header{{Key: key, Value: []byte(value)}}}
	isRepeated := takeAgain(response, row)
	if !isRepeated || len(response.Headers) > 0 {
		t.Errorf("the response counts as repeated: %t; it keeps the headers %q", isRepeated, response.Headers)
	}
}
