package tier

import (
	"flag"
	"os"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
)

// Main is the TestMain of a package with slow tests. These run in the long form, and whenever -run
// or -skip chooses the tests. A test that can do with fewer cases should use Pick instead.
func Main(m *testing.M, slow ...func(*testing.T)) {
	flag.Parse()
	run, skip := flag.Lookup("test.run").Value, flag.Lookup("test.skip").Value
	areChosen := run.String() != "" || skip.String() != ""
	if !isLong && !areChosen {
		if err := skip.Set(patternOf(slow)); err != nil {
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

// patternOf returns a regular expression for the names of some tests.
func patternOf(tests []func(*testing.T)) string {
	var names []string
	for _, test := range tests {
		name := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
		names = append(names, name[strings.LastIndex(name, ".")+1:])
	}
	return "^(" + strings.Join(names, "|") + ")$"
}
