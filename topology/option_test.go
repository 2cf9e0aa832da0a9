package topology_test

import (
	"os/exec"
	"strings"
	"testing"
)

func TestTheCompilerSaysWhichOptionsFit(t *testing.T) {
	out, _ := exec.CommandContext(t.Context(), "go", "build", "./testdata/misplaced").CombinedOutput()
	for _, advice := range []string{
		"use_only_Named_here__for_OnError_use_TryMapValues",
		"use_OnDrop_or_Named_here",
		"use_Partitions_Shared_or_HotKeys_here",
		"use_OnDrop_Named_or_a_store_option_here",
	} {
		if !strings.Contains(string(out), advice) {
			t.Errorf("the errors lack %s:\n%s", advice, out)
		}
	}
}
