//go:build scenarios

package rebuilds_test

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/tier"
)

func TestMain(m *testing.M) { tier.Main(m) }
