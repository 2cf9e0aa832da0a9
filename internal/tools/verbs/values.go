package verbs

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

// atMost is the value of --show and --limit. Users write 0, -1 or "all" for no bound.
type atMost struct {
	n   *int
	all int // how n says that there is no bound
}

func (a atMost) Type() string   { return "n" }
func (a atMost) String() string { return strconv.Itoa(max(0, *a.n)) }

func (a atMost) Set(text string) error {
	n, err := strconv.Atoi(text)
	if n < -1 || err != nil && !strings.EqualFold(text, "all") {
		return errors.New("give a number, or 0 for all")
	}
	if *a.n = n; n <= 0 {
		*a.n = a.all
	}
	return nil
}

// showFlag adds --show, which shortens only what is printed. It sets n to -1 for all.
func showFlag(cmd *cobra.Command, n *int, usual int, what string) {
	*n = usual
	cmd.Flags().Var(atMost{n, -1}, "show", "print at most `n` "+what+", which does not shorten the work; 0 prints all")
}

type fraction float64

func (f *fraction) Type() string   { return "fraction" }
func (f *fraction) String() string { return strconv.FormatFloat(float64(*f), 'g', -1, 64) }

func (f *fraction) Set(text string) error {
	v, err := strconv.ParseFloat(text, 64)
	if *f = fraction(v); err == nil && v >= 0 && v < 1 {
		return nil
	}
	return errors.New("give a fraction below 1, such as 0.001")
}

// toleranceFlag adds --tolerance. Its default covers sums of floats that were added in another
// order.
func toleranceFlag(cmd *cobra.Command, to *float64) {
	*to = 1e-9
	cmd.Flags().Var((*fraction)(to), "tolerance", "floats are equal if they differ by at most this fraction")
}
