package tier

import (
	"flag"
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"
)

// SlowFile lists the slow tests of a package, one on each line.
const SlowFile = "testdata/slow.txt"

// Main is the TestMain of a package with a SlowFile. The listed tests run in the long form, and
// whenever -run or -skip chooses the tests. A test that can do with fewer cases should use Pick.
func Main(m *testing.M) {
	flag.Parse()
	run, skip := flag.Lookup("test.run").Value, flag.Lookup("test.skip").Value
	areChosen := run.String() != "" || skip.String() != ""
	if !isLong && !areChosen {
		text, err := os.ReadFile(SlowFile)
		if err == nil {
			err = skip.Set("^(" + strings.Join(NamesIn(string(text)), "|") + ")$")
		}
		if err != nil {
			panic(err)
		}
	}
	// With their small heaps, these tests would spend much of their time in the collector.
	// Benchmarks keep the setting that users have.
	if os.Getenv("GOGC") == "" && flag.Lookup("test.bench").Value.String() == "" {
		debug.SetGCPercent(300)
	}
	m.Run()
}

// NamesIn returns the tests in the text of a SlowFile, in which # begins a comment.
func NamesIn(text string) []string {
	return strings.Fields(regexp.MustCompile(`#.*`).ReplaceAllString(text, ""))
}
