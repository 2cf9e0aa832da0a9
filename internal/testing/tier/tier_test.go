package tier

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const childVariable = "KOLK_TIER_CHILD"

func TestVariablesAndFlagsChooseFormAndSeeds(t *testing.T) {
	if os.Getenv(childVariable) != "" {
		fmt.Println(Pick("short", "long"), slices.Collect(Seeds(2)),
			"seed", flag.Lookup("rapid.seed").Value, "checks", flag.Lookup("rapid.checks").Value)
		return
	}
	for _, c := range []struct{ variables, flags, want string }{
		{"", "", "short [0 1] seed 1 checks 20\n"},
		{"KOLKTEST_LONG=1", "", "long [0 1] seed 1 checks 100\n"},
		{"KOLKTEST_LONG=0 KOLKTEST_SEED=70", "", "short [70 71] seed 71 checks 20\n"},
		{"RAPID_SEED=0", "-rapid.checks=7", "short [0 1] seed 0 checks 7\n"},
		{"KOLKTEST_LONG=yes", "", `KOLKTEST_LONG is "yes"`},
	} {
		if out := outputOfChild(c.variables, c.flags); !strings.Contains(out, c.want) {
			t.Errorf("with %q and %q, the output lacks %q:\n%s", c.variables, c.flags, c.want, out)
		}
	}
}

func TestMain(m *testing.M) {
	if os.Getenv(childVariable) == "" { // a fault of Main must not leave out its own test
		m.Run()
		return
	}
	Main(m)
}

func TestSlowTestsRunInTheLongFormOrByName(t *testing.T) {
	if os.Getenv(childVariable) != "" {
		return
	}
	for _, c := range []struct {
		variables, flags string
		runs             bool
	}{
		{"", "", false},
		{"KOLKTEST_LONG=1", "", true},
		{"", "-test.run=Slow", true},
		{"", "-test.skip=Variables", true},
	} {
		if out := outputOfChild(c.variables, "-test.v "+c.flags); strings.Contains(out, "PASS: "+t.Name()) != c.runs {
			t.Errorf("with %q and %q, the slow test should run: %v\n%s", c.variables, c.flags, c.runs, out)
		}
	}
}

func outputOfChild(variables, flags string) string {
	cmd := exec.Command(os.Args[0], strings.Fields(flags)...)
	cmd.Env = strings.Fields(childVariable + "=1 " + variables)
	out, _ := cmd.CombinedOutput()
	return string(out)
}
