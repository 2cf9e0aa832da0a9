package lint

import (
	"os/exec"
	"strings"
	"testing"
)

// linkedByRoot are the foreign modules of a program that imports neither cli nor settings.
const linkedByRoot = `
	github.com/cespare/xxhash/v2 github.com/dgraph-io/badger/v4 github.com/dgraph-io/ristretto/v2
	github.com/dustin/go-humanize github.com/go-logr/logr github.com/go-logr/stdr github.com/google/flatbuffers
	github.com/klauspost/compress github.com/pierrec/lz4/v4 github.com/tidwall/btree
	github.com/KimMachineGun/automemlimit github.com/pbnjay/memory github.com/twmb/murmur3
	github.com/twmb/franz-go github.com/twmb/franz-go/pkg/kadm github.com/twmb/franz-go/pkg/kmsg
	go.opentelemetry.io/auto/sdk go.opentelemetry.io/otel go.opentelemetry.io/otel/log
	go.opentelemetry.io/otel/metric go.opentelemetry.io/otel/trace
	golang.org/x/sys golang.org/x/text google.golang.org/protobuf`

func TestProgramWithoutCLILinksNeitherPageNorCommands(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f",
		"{{if .Module}}{{.Module.Path}} {{.ImportPath}}{{end}}", ".", "./topology", "./sqlsink").Output()
	if err != nil || !strings.Contains(string(out), "badger") {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		of, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		isNewModule := of != module && !permits(of, linkedByRoot)
		if isNewModule || strings.HasPrefix(name, module+"/internal/tools/") {
			t.Errorf("a program without package cli links %s", name)
		}
	}
}

func TestEmbeddingTakesAtMostFifteenLines(t *testing.T) {
	wiring := code.FindStringSubmatch(read(t, "docs/embedding.md"))[1]
	if n := strings.Count(wiring, "\n"); n > 15 {
		t.Errorf("the wiring in docs/embedding.md has %d lines", n)
	}
}
