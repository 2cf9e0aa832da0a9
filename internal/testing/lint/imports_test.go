package lint

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/kolkstreams/kolk"

// A layer is a directory under internal, together with the public packages that belong to it. Its
// production code imports only itself, the layers below it, and the layers below those.
type layer struct {
	public, below string
	// isOffline is set if the layer knows no Kafka client, so that tests run it without a broker.
	isOffline bool
}

// layers is the picture in DESIGN.md. What users declare (operator) and what runs it (instance,
// cluster) do not know each other: they meet in engine.
var layers = map[string]layer{
	"testing":  {below: "tools", public: "topology/topologytest"},
	"tools":    {below: "kolk", public: "cli cmd settings sqlsink"},
	"kolk":     {below: "operator instance", public: "."},
	"operator": {below: "engine", public: "topology debezium", isOffline: true},
	"instance": {below: "cluster", public: "metrics tracing"},
	"cluster":  {below: "engine", public: "changelog exactlyonce rebalance"},
	"engine":   {below: "state", public: "processor", isOffline: true},
	"state":    {below: "codec", public: "store window", isOffline: true},
	"codec":    {below: "notice", public: "serde", isOffline: true},
	"notice":   {isOffline: true},
}

// layerOf returns the layer of a package, or "" if it has none.
func layerOf(name string) string {
	if rest, ok := strings.CutPrefix(name, "internal/"); ok {
		dir, _, _ := strings.Cut(rest, "/")
		if _, ok := layers[dir]; ok {
			return dir
		}
		return ""
	}
	for ; ; name = path.Dir(name) {
		for id, l := range layers {
			if permits(name, l.public) {
				return id
			}
		}
		if !strings.Contains(name, "/") {
			return ""
		}
	}
}

// sees reports whether a layer is the other one, or above it.
func sees(upper, lower string) bool {
	return upper == lower ||
		slices.ContainsFunc(strings.Fields(layers[upper].below), func(l string) bool { return sees(l, lower) })
}

// standAlone are the packages that know Kafka, and nothing else of kolk.
const standAlone = "changelog exactlyonce rebalance"

// fetcher sends all hand-made fetches, also those of changelog. So it must stand alone too.
const fetcher = "internal/cluster/fetch"

// rule says which packages may import a module, in their production code and, further ones, in
// their tests.
type rule struct{ production, tests string }

// client stands for all packages of the layers that are not offline.
const client = "(client)"

// foreign says who may import a module of somebody else, in production code and, further ones, in
// tests. "*" is everybody.
var foreign = map[string]rule{
	// Only programs that import package settings link these.
	"github.com/pavlo-v-chernykh/keystore-go": {production: "internal/tools/keystore", tests: "internal/tools/setup"},
	"software.sslmate.com/src/go-pkcs12":      {production: "internal/tools/keystore", tests: "internal/tools/setup"},
	"github.com/youmark/pkcs8":                {production: "internal/tools/keystore", tests: "internal/tools/setup"},
	"golang.org/x/oauth2":                     {production: "internal/tools/setup"},

	// Only programs that import package cli link these.
	"github.com/spf13":             {production: "cli internal/tools/verbs"},
	"github.com/rs/zerolog":        {production: "internal/tools/output internal/tools/verbs"},
	"github.com/jedib0t/go-pretty": {production: "internal/tools/output"},
	"golang.org/x/term":            {production: "internal/tools/output"},

	"github.com/dustin/go-humanize": {production: "*"},
	"golang.org/x/text":             {production: "internal/engine/text"}, // UTF-16

	"github.com/twmb/franz-go": {production: client},
	// About topology, see TestTopologyOnlyKnowsRecords.
	"github.com/twmb/franz-go/pkg/kgo":   {production: client + " topology tracing", tests: "debezium"},
	"github.com/twmb/franz-go/pkg/kfake": {production: "internal/tools/dev internal/tools/page/testbroker internal/cluster/admin/admintest internal/testing/apptest", tests: client},
	// This module does not contain the Kafka client.
	"github.com/twmb/franz-go/pkg/sr": {
		production: "debezium internal/tools/dev internal/tools/setup serde/registry serde/registry/registrytest serde/avro serde/protobuf serde/jsonschema",
		tests:      "internal/testing/apptest internal/testing/everystate internal/testing/plainproto",
	},
	"github.com/twmb/avro":          {production: "serde/avro"},
	"github.com/dgraph-io":          {production: "internal/state/scratch internal/state/sst store/badgerstore"},
	"github.com/klauspost/compress": {production: "internal/state/sst internal/tools/savepoint"},
	"github.com/google/flatbuffers": {production: "internal/state/sst"},
	"github.com/pierrec/lz4":        {production: "internal/cluster"},
	"golang.org/x/sys":              {production: "internal/state/diskfree internal/state/sst store/badgerstore"},
	"github.com/tidwall/btree":      {production: "internal/state/rows store/memstore"},
	"github.com/linkedin/goavro":    {production: "serde/avro"},
	"google.golang.org/protobuf":    {production: "serde/protobuf internal/engine/text internal/testing/everystate/formats store/badgerstore", tests: "internal/testing/plainproto internal/testing/usercode"},
	// Badger's manifest
	"github.com/google/jsonschema-go":  {production: "serde/jsonschema"},
	"github.com/santhosh-tekuri":       {production: "serde/jsonschema"}, // validates
	"github.com/bufbuild/protocompile": {production: "serde/protobuf"},   // reads schemas
	"github.com/jhump/protoreflect":    {production: "serde/protobuf"},   // prints them
	"github.com/prometheus": {production: "metrics/promcollector internal/tools/verbs",
		tests: "internal/testing/apptest"},
	"github.com/KimMachineGun/automemlimit": {production: "internal/instance/container"},
	"github.com/twmb/murmur3":               {production: "internal/operator"},
	"go.opentelemetry.io/otel":              {production: "metrics/otelproducer tracing", tests: "internal/testing/apptest internal/testing/alerting"},
	"github.com/twmb/franz-go/plugin":       {production: "tracing"},
	"github.com/google/go-cmp":              {production: "internal/testing/storetest", tests: "*"},
	"github.com/anishathalye/porcupine":     {tests: "internal/testing/apptest"},
	// checks whether a history of reads and writes is linearizable
	"pgregory.net/rapid": {production: "internal/testing/storetest internal/testing/statetest internal/testing/tier", tests: "*"},
}

// listed is what go list tells of a package.
type listed struct {
	name              string // below the module, "." for the root
	production, tests []string
}

// list asks go list for the packages of the module in dir. It goes on where a package does not
// compile.
func list(t *testing.T, dir string) (all []listed) {
	t.Helper()
	cmd := exec.Command("go", "list", "-e", "-tags", scenarios, "-f", `{{.ImportPath}}|{{join .Imports " "}}|{{join .TestImports " "}} {{join .XTestImports " "}}`, "./...")
	cmd.Dir = dir
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list in %s: %v", dir, err)
	}
	for line := range strings.Lines(string(out)) {
		f := strings.Split(strings.TrimSpace(line), "|")
		all = append(all, listed{short(f[0]), strings.Fields(f[1]), strings.Fields(f[2])})
	}
	return all
}

// short is an import path below the module, or the path itself if it is not of this module.
func short(importPath string) string {
	if importPath == module {
		return "."
	}
	return strings.TrimPrefix(importPath, module+"/")
}

// permits is whether a list has the package.
func permits(name, list string) bool {
	names := strings.Fields(list)
	return list == "*" || slices.Contains(names, name) ||
		slices.Contains(names, client) && !layers[layerOf(name)].isOffline
}

// objection is why a package may not import another, or nothing. The rules are those of the design:
// who may see whom, and who may know of Kafka and of Badger.
func objection(name, imported string, test bool) string {
	if imported == module || strings.HasPrefix(imported, module+"/") {
		switch in := short(imported); {
		case test:
		case name == "changelog" && in == fetcher:
		case permits(name, standAlone), name == fetcher:
			return in + ", but must import nothing of kolk"
		case !sees(layerOf(name), layerOf(in)):
			return in + ", whose layer " + layerOf(in) + " is not below " + layerOf(name)
		}
		return ""
	}
	if first, _, _ := strings.Cut(imported, "/"); !strings.Contains(first, ".") {
		return "" // the standard library
	}
	// The longest entry decides: kfake is a part of franz-go with a rule of its own.
	for prefix := imported; prefix != "."; prefix = path.Dir(prefix) {
		r, known := foreign[prefix]
		switch {
		case !known:
			continue
		case permits(name, r.production), test && permits(name, r.tests):
			return ""
		}
		return imported
	}
	return imported + " (in no table; a new dependency of the library needs a reason)"
}

func TestImports(t *testing.T) {
	for _, p := range list(t, ".") {
		if layerOf(p.name) == "" {
			t.Errorf("package %s is in no layer: move it into the directory of one", p.name)
			continue
		}
		for _, in := range p.production {
			if o := objection(p.name, in, false); o != "" {
				t.Errorf("%s imports %s", p.name, o)
			}
		}
		for _, in := range p.tests {
			if o := objection(p.name, in, true); o != "" {
				t.Errorf("a test of %s imports %s", p.name, o)
			}
		}
	}
}

// Topic.Record and Topic.Decode give and take records of the Kafka client, so that services outside
// of a topology use the same serdes. Package topology uses nothing else of the client.
func TestTopologyOnlyKnowsRecords(t *testing.T) {
	files, err := filepath.Glob("topology/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	uses := 0
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			s, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			if x, ok := s.X.(*ast.Ident); ok && x.Name == "kgo" {
				uses++
				if s.Sel.Name != "Record" && s.Sel.Name != "RecordHeader" {
					t.Errorf("%s uses kgo.%s", name, s.Sel.Name)
				}
			}
			return true
		})
	}
	if uses == 0 {
		t.Error("nothing of the client is used: take topology out of the table")
	}
}

// Examples are what users copy: they see what users see.
func TestExamplesImportPublicPackages(t *testing.T) {
	if _, err := os.Stat("examples/go.mod"); errors.Is(err, fs.ErrNotExist) {
		return // before the first example
	}
	for _, p := range list(t, "examples") {
		for _, in := range slices.Concat(p.production, p.tests) {
			if strings.HasPrefix(in, module+"/internal/") {
				t.Errorf("%s imports %s", p.name, short(in))
			}
		}
	}
}

func TestObjections(t *testing.T) {
	for _, c := range []struct {
		name, imported string
		test, allowed  bool
	}{
		{"topology", module + "/store", false, true},
		{"topology", module, false, false},
		{"store", module + "/topology", false, false},
		{"store", module + "/store/memstore", true, true},
		{"store", module + "/store", true, true},
		{"internal/operator/rank", module + "/internal/state/rows", false, true},
		{"internal/operator", module + "/internal/cluster", false, false},
		{"internal/instance/worker", module + "/topology", false, false},
		{"internal/cluster", module + "/internal/instance/report", false, false},
		{"internal/tools/verbs", module + "/topology/topologytest", false, false},
		{"changelog", module + "/internal/state", false, false},
		{"changelog", module + "/" + fetcher, false, true},
		{fetcher, module + "/internal/notice", false, false},
		{"internal/engine/replica", "github.com/twmb/franz-go/pkg/kgo", false, false},
		{"topology", "github.com/twmb/franz-go/pkg/kgo", false, true},
		{"topology", "github.com/twmb/franz-go/pkg/kadm", false, false},
		{"store", "github.com/twmb/franz-go/pkg/kgo", true, false},
		{"rebalance", "github.com/twmb/franz-go/pkg/kmsg", false, true},
		{"rebalance", "github.com/twmb/franz-go/pkg/kfake", false, false},
		{"rebalance", "github.com/twmb/franz-go/pkg/kfake", true, true},
		{"store/badgerstore", "github.com/dgraph-io/badger/v4/y", false, true},
		{".", "github.com/dgraph-io/badger/v4", false, false},
		{"serde", "encoding/json/v2", false, true},
		{"serde", "pgregory.net/rapid", true, true},
		{"serde", "pgregory.net/rapid", false, false},
		{".", "example.org/unheard/of", false, false},
	} {
		if o := objection(c.name, c.imported, c.test); (o == "") != c.allowed {
			t.Errorf("%s imports %s (test: %v): objection %q, want allowed %v", c.name, c.imported, c.test, o, c.allowed)
		}
	}
}
