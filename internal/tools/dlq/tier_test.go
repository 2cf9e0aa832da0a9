//go:build scenarios

package dlq

import _ "github.com/kolkstreams/kolk/internal/testing/tier"
