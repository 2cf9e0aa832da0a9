//go:build scenarios

package sortedcommands_test

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/tier"
)

func TestMain(m *testing.M) { tier.Main(m) }
