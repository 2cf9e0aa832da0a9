//go:build !linux && !darwin && !windows

package diskfree

import "math"

func freeBytes(string) (int64, error) { return math.MaxInt64, nil }
