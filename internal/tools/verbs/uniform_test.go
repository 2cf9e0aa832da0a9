//go:build scenarios

package verbs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

func TestFlagsOfOneNameTakeTheSameValues(t *testing.T) {
	t.Parallel()
	var visit func(...*cobra.Command)
	visit = func(commands ...*cobra.Command) {
		for _, cmd := range commands {
			visit(cmd.Commands()...)
			for _, name := range []string{"show", "limit"} {
				for _, all := range []string{"0", "-1", "All"} {
					if f := cmd.Flag(name); f != nil && (f.Value.Set(all) != nil || f.Value.String() != "0") {
						t.Errorf("%s --%s %s is %s, want 0 for all", cmd.CommandPath(), name, all, f.Value)
					}
				}
			}
			if f := cmd.Flag("tolerance"); f != nil &&
				(f.DefValue != "1e-09" || f.Value.Set("5") == nil || f.Value.Set("NaN") == nil) {
				t.Errorf("%s --tolerance has the default %s, or takes what is no fraction", cmd.CommandPath(), f.DefValue)
			}
		}
	}
	visit((&verbs.Env{Service: offlineBinary(t, shoptest.Shop{}.Builder).Service}).Root("shop"))
}

func TestWrongArgumentsAreNamed(t *testing.T) {
	t.Parallel()
	b := offlineBinary(t, shoptest.Shop{}.Builder)
	b.exits(verbs.Usage, "state", "get", "totals").says("get takes STORE KEY, and got 1")
	b.exits(verbs.Usage, "state", "set", "totals", "c7", `{"cents":`, "1}").says("and got 4", "quote")
	b.exits(verbs.Usage, "explain", "totals", "-7").says("put the flags first, and then --")
	b.exits(verbs.Negative, "savepoint", "inspect", "--", "-7").says("-7 is not a finished savepoint")
	b.NoSideEffects = true
	b.exits(verbs.Negative, "reconcile", "--start", "-7").says("-7 is not a finished savepoint")
	b.ok("__complete", "explain", "").says("totals")
}

func TestNamesInJSONAndCSVAreSnakeCase(t *testing.T) {
	goName, header := regexp.MustCompile(`"[a-z]*[A-Z][A-Za-z]*":`), regexp.MustCompile(`^[a-z_,]+\n`)
	stateOfShop(t, func(r *stateRig) {
		var s shoptest.Shop
		r.run("a")
		totalsBecome(r.w, s, produce(r.w, s.Plans(), s.Events(0, 100)))
		for _, verb := range []string{"topics", "plan", "doctor", "status", "state top", "state top --changelog",
			"state erase totals c7", "state verify totals", "explain totals c7", "dualrun start v2"} {
			call := func(format string) string { return r.call(r.t.Context(), strings.Fields(verb+" -o "+format)...).stdout }
			if out := call("json"); out == "" || goName.MatchString(out) {
				t.Errorf("%s prints no JSON, or the names %q", verb, goName.FindAllString(out, 9))
			}
			if out := call("csv"); !header.MatchString(out) {
				t.Errorf("the CSV of %s begins with %.80q", verb, out)
			}
		}
	})
}

func TestVersionFlagPrintsTheVersionAndRunsNothing(t *testing.T) {
	t.Parallel()
	for _, b := range []binary{{t: t}, offlineBinary(t, shoptest.Shop{}.Builder)} {
		for _, args := range [][]string{{"--version"}, {"-v"}, {"--version", "--log-level=loud", "more"}} {
			if got, want := b.ok(args...).stdout, "kolk "+kolk.Version+"\n"; got != want {
				t.Errorf("%q prints %q, want %q", args, got, want)
			}
		}
	}
}
