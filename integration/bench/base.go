package bench

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Base is the name of the contender that is kolk at another commit.
const Base = "base"

// BuildBase compiles kolk's contender as it is at a commit of the clone around the folder from. The
// files of the commit and the program are written to dir.
func BuildBase(ctx context.Context, from, commit, dir string) (c Contender, err error) {
	run := func(in string, command ...string) string {
		if err != nil {
			return ""
		}
		var stderr strings.Builder
		cmd := exec.CommandContext(ctx, command[0], command[1:]...)
		cmd.Dir, cmd.Stderr = in, &stderr
		out, failed := cmd.Output()
		if failed != nil {
			err = fmt.Errorf("build kolk at commit %q: %s: %w\n%s", commit, strings.Join(command, " "), failed, &stderr)
		}
		return strings.TrimSpace(string(out))
	}
	files, program := filepath.Join(dir, "base-files"), filepath.Join(dir, Base)
	err = os.Mkdir(files, 0o755)
	root := run(from, "git", "rev-parse", "--show-toplevel")
	run(root, "git", "archive", "-o", filepath.Join(files, "all.tar"), "--end-of-options", commit)
	run(files, "tar", "-xf", "all.tar")
	run(filepath.Join(files, "integration"), "go", "build", "-buildvcs=false", "-o", program, "./cmd/contender")
	return Contender{Name: Base, command: []string{program}}, err
}
