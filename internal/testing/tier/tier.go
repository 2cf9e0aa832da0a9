// Package tier tells a test how much to try. A plain "go test" runs the short form with fixed
// seeds. KOLKTEST_LONG=1 chooses the long form, as "make test" does, and KOLKTEST_SEED=n other
// seeds, as "make campaign" does. Go's test cache does not see these variables, so pass -count=1
// with them. They do not begin with KOLK_, because programs would take them for settings.
//
// Importing the package also sets the defaults of rapid's flags. So each package with property
// tests imports it, if only for that effect. It also turns on the invariant checks of the engine,
// unless benchmarks run.
package tier

import (
	"flag"
	"fmt"
	"iter"
	"os"
	"slices"
	"strconv"
	"strings"

	_ "pgregory.net/rapid" // declares its flags before init sets them

	"github.com/kolkstreams/kolk/internal/engine/invariants"
)

var (
	isLong    = numberIn("KOLKTEST_LONG") != 0
	firstSeed = numberIn("KOLKTEST_SEED")
)

// IsLong reports whether tests run in their long form.
func IsLong() bool { return isLong }

// Pick returns the value for the form in which tests run.
func Pick[T any](short, long T) T {
	if isLong {
		return long
	}
	return short
}

// Seeds yields n seeds for random cases: those from KOLKTEST_SEED on, or else from 0.
func Seeds[N int | uint64](n N) iter.Seq[N] {
	return func(yield func(N) bool) {
		for i := range uint64(n) {
			if !yield(N(firstSeed + i)) {
				return
			}
		}
	}
}

func init() {
	// The flags are not parsed yet.
	invariants.Enabled = !slices.ContainsFunc(os.Args, func(arg string) bool {
		return strings.HasPrefix(arg, "-test.bench")
	})
	setDefault("rapid.seed", "RAPID_SEED", firstSeed+1) // with 0, rapid draws a new seed
	if !isLong {
		setDefault("rapid.checks", "RAPID_CHECKS", 20)
		setDefault("rapid.steps", "RAPID_STEPS", 15)
	}
}

// setDefault sets a flag of rapid, unless its variable has done so. The command line is parsed
// later, and overrides both.
func setDefault(name, variable string, value uint64) {
	if os.Getenv(variable) != "" {
		return
	}
	if err := flag.Set(name, fmt.Sprint(value)); err != nil {
		panic(err)
	}
}

// numberIn returns the value of a variable, or 0 without one. Any other text panics, since the
// tests would otherwise pass without having tried what was asked for.
func numberIn(variable string) uint64 {
	text := os.Getenv(variable)
	if text == "" {
		return 0
	}
	n, err := strconv.ParseUint(text, 10, 62)
	if err != nil {
		panic(fmt.Sprintf("%s is %q; set it to a number, such as 1", variable, text))
	}
	return n
}
