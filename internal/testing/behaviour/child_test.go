//go:build scenarios

package behaviour

import (
	"encoding/json/v2"
	"flag"
	"os"
	"testing"
	"testing/synctest"

	"github.com/kolkstreams/kolk/internal/testing/behaviour/programs"
)

// This is the only file of the package that is compiled against a release.

var requestFlag = flag.String("request", "", "answer this request of a parent process, and run no test")

// request asks for a list if Programs is set, for an outcome if StateDir is, and else for the
// description of a program. A list begins at the seed of Name.
type request struct {
	Name     programs.Name
	Programs int
	StateDir string
	Attempt  uint64
}

// answer prints the response to the request of the command line, and ends the process.
func answer(t *testing.T) {
	var q request
	exitWith := func(response any, err error) {
		if err == nil {
			err = json.MarshalWrite(os.Stdout, response)
		}
		if err != nil {
			panic(err)
		}
		os.Exit(0)
	}
	err := json.Unmarshal([]byte(*requestFlag), &q)
	switch {
	case err != nil:
		panic(err)
	case q.Programs > 0:
		exitWith(programs.List(q.Programs, q.Name.Seed))
	case q.StateDir != "":
		synctest.Test(t, func(*testing.T) { exitWith(programs.Run(q.Name, q.Attempt, q.StateDir)) })
	default:
		exitWith(programs.Describe(q.Name), nil)
	}
}

// In a child process, this test only answers.
func TestSeedGivesTheSameProgram(t *testing.T) {
	if *requestFlag != "" {
		answer(t)
	}
	for seed := range uint64(20) {
		name := programs.Name{Family: "catalogue", Seed: seed}
		if first, again := programs.Describe(name), programs.Describe(name); first.Story != again.Story {
			t.Errorf("%v is first\n%s\nand then\n%s", name, first.Story, again.Story)
		}
	}
}
