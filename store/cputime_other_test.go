//go:build !unix

package store_test

import (
	"testing"
	"time"
)

// processorTime returns wall-clock time in ns, because there is no getrusage.
func processorTime(*testing.B) int64 { return time.Now().UnixNano() }
