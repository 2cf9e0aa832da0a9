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
		{"KOLK_LONG=1", "", "long [0 1] seed 1 checks 100\n"},
		{"KOLK_LONG=0 KOLK_SEED=70", "", "short [70 71] seed 71 checks 20\n"},
		{"RAPID_SEED=0", "-rapid.checks=7", "short [0 1] seed 0 checks 7\n"},
		{"KOLK_LONG=yes", "", `KOLK_LONG is "yes"`},
	} {
		cmd := exec.Command(os.Args[0], strings.Fields("-test.run="+t.Name()+" "+c.flags)...)
		cmd.Env = strings.Fields(childVariable + "=1 " + c.variables)
		if out, _ := cmd.CombinedOutput(); !strings.Contains(string(out), c.want) {
			t.Errorf("with %q and %q, the output lacks %q:\n%s", c.variables, c.flags, c.want, out)
		}
	}
}
