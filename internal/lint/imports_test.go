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

// rule says which packages of this module a package may import, in its production code and, further
// ones, in its tests.
type rule struct{ production, tests string }

// everyStore is what a test that opens real stores needs.
const everyStore = "store/memstore store/badgerstore store/storetest "

// public are the packages that users see, by which examples in the documentation are written.
const public = "serde window store processor topology topology/topologytest "

// client are the packages that know of Kafka's client.
const client = "internal/page/testbroker internal/control internal/dualrun internal/pause internal/savepoint " +
	". internal/admin internal/admin/admintest internal/dlq internal/doctor internal/reset internal/setup changelog exactlyonce rebalance internal/markers internal/cluster internal/patterns internal/reconcile internal/retention internal/worker internal/globals internal/instance internal/everystate internal/apptest" +
	" internal/overview internal/dev sqlsink internal/shoptest internal/verbs"

// runtime are the packages that all parts of a running instance use.
const runtime = "internal/pause internal/replica internal/statedir internal/report internal/cluster internal/patterns internal/retention "

// rules has every package of the library. The root is ".".
var rules = map[string]rule{
	"internal/logtest":         {},
	"internal/cdc":             {production: "internal/connect"},
	"internal/connect":         {},
	"internal/stale":           {},
	"internal/page/testbroker": {},
	"internal/page":            {tests: "internal/overview"},
	"internal/seal":            {},
	"internal/shape":           {},
	"internal/usertopic":       {},
	"internal/jsonplan":        {},
	"internal/lenient":         {production: "internal/jsonplan internal/shape internal/usertopic"},
	"internal/element":         {},
	"internal/state":           {production: "internal/element"},
	"internal/span":            {production: "internal/state"},
	"internal/bloom":           {production: "internal/state"},
	"internal/inspect": {
		production: "changelog store/badgerstore store/memstore internal/admin internal/buffer internal/diff " +
			"internal/engine internal/extsort internal/serve internal/shell internal/state internal/text " +
			"internal/watermark " + runtime,
	},
	"internal/correction": {
		production: "internal/cluster internal/control internal/engine internal/instance internal/serve internal/state " +
			"internal/element internal/text internal/worker changelog",
	},
	"internal/extsort":         {},
	"internal/diff":            {production: "internal/extsort"},
	"internal/scratch":         {production: "internal/extsort internal/state", tests: "store/memstore"},
	"internal/packed":          {},
	"internal/segment":         {production: "internal/state", tests: "store/memstore"},
	"internal/state/statetest": {production: "internal/state store/memstore store/badgerstore"},
	"internal/savepoint": {
		production: "changelog store/badgerstore internal/admin internal/cluster internal/diskfree internal/engine " +
			"internal/retention internal/state internal/text internal/upgrade internal/usertopic",
	},
	"internal/migrate": {
		production: "changelog serde serde/registry internal/admin internal/buffer internal/engine internal/extsort " +
			"internal/element internal/savepoint internal/shape internal/span internal/state internal/text",
	},
	"internal/collection": {production: "internal/element internal/rows internal/state"},
	"internal/rank": {production: "internal/element internal/rows internal/span internal/state",
		tests: "store/memstore"},
	"internal/deep": {},
	"internal/rows": {
		production: "serde internal/deep internal/bloom internal/packed internal/segment internal/state",
		tests:      "store/memstore internal/state/statetest",
	},
	"internal/seen": {
		production: "internal/rows internal/state",
		tests:      "internal/bloom store/memstore internal/state/statetest",
	},
	"internal/engine": {production: "internal/usertopic internal/shape internal/state serde", tests: "store/memstore"}, // serde.Outage
	"internal/buffer": {
		production: "serde internal/state internal/engine internal/rows",
		tests:      "store/memstore",
	},
	"internal/hotkeys":            {production: "internal/engine"},
	"serde":                       {production: "internal/jsonplan internal/usertopic internal/lenient internal/shape", tests: public},
	"serde/registry":              {production: "internal/usertopic serde internal/shape", tests: "serde/registry/registrytest"},
	"serde/registry/registrytest": {production: "serde/registry"},
	"serde/avro":                  {production: "internal/connect internal/usertopic serde serde/registry", tests: public + "serde/registry/registrytest"},
	"serde/protobuf":              {production: "internal/usertopic serde serde/registry", tests: public + "serde/registry/registrytest"},
	"serde/jsonschema":            {production: "internal/usertopic internal/lenient serde serde/registry internal/shape", tests: public + "serde/registry/registrytest"},
	"window":                      {production: "serde internal/span", tests: public},
	"store": {
		production: "internal/stale serde window internal/seal internal/span internal/state internal/rows " +
			"internal/collection internal/element",
		tests: public + everyStore + "internal/bloom internal/state/statetest",
	},
	"store/memstore":    {production: "internal/state", tests: "store/storetest"},
	"store/badgerstore": {production: "internal/diskfree internal/extsort internal/state", tests: "store/storetest store/memstore"},
	"store/storetest":   {production: "serde window store internal/span internal/state", tests: everyStore},
	"processor": {production: "serde window store internal/collection internal/engine internal/state",
		tests: public + everyStore},
	"internal/calls": {production: "internal/engine", tests: "serde"},
	"internal/operator": {
		production: "internal/usertopic serde window store processor internal/span internal/state internal/engine internal/seen internal/deep internal/rows internal/element internal/rank internal/buffer internal/calls",
		tests:      everyStore,
	},
	"topology": {
		production: "internal/lenient internal/usertopic serde window store processor " +
			"internal/seal internal/shape internal/span internal/state internal/engine internal/buffer internal/rank internal/operator internal/calls",
		tests: public + everyStore,
	},
	"internal/replica":   {production: "internal/state internal/engine store/memstore", tests: public},
	"internal/upgrade":   {production: "serde internal/shape internal/state internal/engine internal/text"},
	"internal/watermark": {production: "internal/engine", tests: "internal/state"},
	"internal/local":     {production: "internal/state internal/engine internal/replica internal/watermark", tests: public + everyStore},
	"internal/sheet":     {production: "internal/text"},
	"internal/reconcile": {
		production: "changelog internal/scratch internal/state internal/span internal/engine internal/local internal/text " +
			"internal/sheet internal/diff internal/extsort internal/cluster internal/admin internal/savepoint internal/correction",
	},
	"debezium": {
		production: "serde serde/registry processor topology internal/cdc internal/usertopic",
		tests:      public + "serde/registry/registrytest",
	},
	"topology/topologytest": {
		production: "serde window store processor topology store/memstore " +
			"internal/state internal/engine internal/span internal/local internal/replica internal/upgrade internal/watermark",
		tests: everyStore,
	},
	"changelog":             {},
	"exactlyonce":           {},
	"internal/markers":      {},
	"rebalance":             {},
	"internal/statedir":     {production: "internal/engine store/badgerstore", tests: "internal/state"},
	"internal/report":       {production: "changelog processor internal/engine"},
	"metrics":               {},
	"metrics/promcollector": {production: "metrics"},
	"metrics/otelproducer":  {production: "metrics"},
	"tracing":               {},
	"internal/figures": {
		production: "changelog metrics internal/engine internal/report",
		tests:      "internal/report/reporttest internal/state",
	},
	"internal/report/reporttest": {production: "changelog internal/engine internal/report"},
	"internal/cluster": {
		// serde for serde.Outage
		production: "changelog exactlyonce serde internal/control internal/markers internal/shape internal/state internal/engine internal/upgrade internal/report",
		tests:      public + "internal/logtest",
	},
	"internal/plan": {
		production: "changelog internal/admin internal/cluster internal/engine internal/report internal/state " +
			"internal/text internal/upgrade internal/usertopic",
	},
	"internal/doctor": {production: "internal/admin internal/cluster internal/markers internal/report"},
	"internal/reset":  {production: "changelog internal/admin internal/cluster internal/dlq internal/engine"},
	"internal/dlq": {
		production: "changelog internal/admin internal/cluster internal/engine internal/state internal/text",
	},
	"internal/admin": {
		production: "changelog exactlyonce rebalance internal/engine internal/report internal/cluster internal/patterns",
	},
	"internal/admin/admintest": {},
	"internal/control":         {production: "changelog"},
	"internal/pause":           {production: "internal/control internal/cluster internal/engine internal/report"},
	"internal/dualrun": {
		production: "changelog internal/admin internal/cluster internal/diff internal/engine internal/extsort " +
			"internal/correction internal/pause internal/savepoint internal/text internal/usertopic",
	},
	"internal/patterns":  {production: "internal/engine internal/report internal/cluster"},
	"internal/retention": {production: "changelog internal/state internal/report internal/cluster"},
	"internal/worker": {
		production: "serde internal/control internal/control internal/usertopic changelog exactlyonce rebalance store/badgerstore store/memstore internal/markers " +
			"internal/state internal/engine internal/hotkeys internal/upgrade internal/watermark " + runtime,
		tests: public,
	},
	"internal/dev": {
		production: ". changelog topology serde serde/registry serde/registry/registrytest " +
			"internal/engine internal/host internal/instance internal/text internal/usertopic",
	},
	"sqlsink": {
		production: ". processor topology " +
			"internal/cluster internal/engine internal/host internal/instance internal/report internal/state",
		tests: "serde",
	},
	"internal/text": {
		production: "serde window internal/element internal/engine internal/state internal/span internal/shape internal/lenient internal/usertopic",
		tests:      public + "debezium serde/avro serde/protobuf serde/registry serde/registry/registrytest internal/everystate",
	},
	"internal/diskfree": {},
	"internal/standby": {
		production: "internal/stale rebalance store/badgerstore internal/diskfree internal/state internal/engine internal/worker " + runtime,
	},
	"internal/globals": {
		production: "changelog store/memstore internal/state internal/engine internal/worker " + runtime,
		tests:      public + "internal/report/reporttest",
	},
	"internal/instance": {
		production: "internal/stale changelog exactlyonce rebalance internal/state internal/engine internal/upgrade internal/worker internal/standby internal/globals " + runtime,
		tests:      public + "internal/report/reporttest",
	},
	"settings":            {production: ". serde/registry internal/setup"},
	"internal/properties": {},
	"internal/keystore":   {},
	"internal/setup": {
		production: ". changelog topology serde/registry internal/cluster internal/properties internal/keystore",
		tests:      "serde",
	},
	"internal/serve": {},
	"internal/overview": {
		production: ". changelog metrics processor rebalance topology internal/admin internal/cluster internal/dlq " +
			"internal/engine internal/figures internal/host internal/instance internal/pause internal/report " +
			"internal/control internal/serve internal/state internal/text",
		tests: "internal/everystate",
	},
	"internal/query": {production: "internal/stale internal/state internal/engine", tests: public + everyStore + "internal/logtest"},
	".": {
		production: "internal/correction changelog exactlyonce rebalance processor topology store metrics " +
			"internal/state internal/engine internal/upgrade internal/statedir internal/cluster internal/pause internal/worker " +
			"internal/host internal/instance internal/report internal/figures internal/hotkeys internal/query internal/serve",
		tests: public + "internal/apptest internal/logtest",
	},
	"internal/apptest":    {production: ". topology", tests: "*"},
	"internal/everystate": {production: "serde window store processor topology"},
	"internal/lint":       {},

	"internal/shell":         {},
	"internal/output":        {production: "internal/shell"},
	"internal/host":          {production: "internal/figures internal/instance internal/serve"},
	"internal/verbs":         {production: "*"},
	"cli":                    {production: ". topology serde serde/registry internal/migrate internal/verbs", tests: public},
	"cmd/kolk":               {production: "internal/verbs"},
	"internal/shoptest":      {production: public},
	"internal/shoptest/shop": {production: public + ". cli internal/shoptest"},
}

// foreign says who may import a module of somebody else, in production code and, further ones, in
// tests. "*" is everybody.
var foreign = map[string]rule{
	// Only programs that import package settings link these.
	"github.com/pavlo-v-chernykh/keystore-go": {production: "internal/keystore", tests: "internal/setup"},
	"software.sslmate.com/src/go-pkcs12":      {production: "internal/keystore", tests: "internal/setup"},
	"github.com/youmark/pkcs8":                {production: "internal/keystore", tests: "internal/setup"},
	"golang.org/x/oauth2":                     {production: "internal/setup"},

	// Only programs that import package cli link these.
	"github.com/spf13":             {production: "cli internal/verbs"},
	"github.com/rs/zerolog":        {production: "internal/output internal/verbs"},
	"github.com/jedib0t/go-pretty": {production: "internal/output"},
	"golang.org/x/term":            {production: "internal/output"},

	"github.com/dustin/go-humanize": {production: "*"},
	"golang.org/x/text":             {production: "internal/text"}, // UTF-16

	"github.com/twmb/franz-go": {production: client},
	// About topology, see TestTopologyOnlyKnowsRecords.
	"github.com/twmb/franz-go/pkg/kgo":   {production: client + " topology tracing", tests: "debezium"},
	"github.com/twmb/franz-go/pkg/kfake": {production: "internal/dev internal/page/testbroker internal/admin/admintest internal/apptest", tests: client},
	// This module does not contain the Kafka client.
	"github.com/twmb/franz-go/pkg/sr": {
		production: "debezium internal/dev internal/setup serde/registry serde/registry/registrytest serde/avro serde/protobuf serde/jsonschema",
		tests:      "internal/apptest",
	},
	"github.com/twmb/avro":              {production: "serde/avro"},
	"github.com/dgraph-io":              {production: "internal/scratch store/badgerstore"},
	"github.com/klauspost/compress":     {production: "internal/savepoint store/badgerstore"},
	"golang.org/x/sys":                  {production: "internal/diskfree store/badgerstore"},
	"github.com/tidwall/btree":          {production: "internal/rows store/memstore"},
	"github.com/linkedin/goavro":        {production: "serde/avro"},
	"google.golang.org/protobuf":        {production: "serde/protobuf internal/text store/badgerstore"}, // Badger's manifest
	"github.com/google/jsonschema-go":   {production: "serde/jsonschema"},
	"github.com/santhosh-tekuri":        {production: "serde/jsonschema"}, // validates
	"github.com/bufbuild/protocompile":  {production: "serde/protobuf"},   // reads schemas
	"github.com/jhump/protoreflect":     {production: "serde/protobuf"},   // prints them
	"github.com/prometheus":             {production: "metrics/promcollector internal/verbs", tests: "internal/apptest"},
	"go.opentelemetry.io/otel":          {production: "metrics/otelproducer tracing", tests: "internal/apptest"},
	"github.com/twmb/franz-go/plugin":   {production: "tracing"},
	"github.com/google/go-cmp":          {production: "store/storetest", tests: "*"},
	"github.com/anishathalye/porcupine": {tests: "internal/apptest"}, // checks whether a history of reads and writes is linearizable
	"pgregory.net/rapid":                {production: "store/storetest internal/state/statetest", tests: "*"},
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
	cmd := exec.Command("go", "list", "-e", "-f", `{{.ImportPath}}|{{join .Imports " "}}|{{join .TestImports " "}} {{join .XTestImports " "}}`, "./...")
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

// permits is whether one of the lists has the package.
func permits(name string, lists ...string) bool {
	return slices.ContainsFunc(lists, func(l string) bool { return l == "*" || slices.Contains(strings.Fields(l), name) })
}

// objection is why a package may not import another, or nothing. The rules are those of the design:
// who may see whom, and who may know of Kafka and of Badger.
func objection(name, imported string, test bool) string {
	if imported == module || strings.HasPrefix(imported, module+"/") {
		r := rules[name]
		switch in := short(imported); {
		case in == name && test: // a test of the package from outside
		case permits(in, r.production), test && permits(in, r.tests):
		default:
			return in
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
	design, err := os.ReadFile("DESIGN.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range list(t, ".") {
		if p.name != "." && !strings.HasSuffix(p.name, "test") && !strings.Contains(string(design), p.name) {
			t.Errorf("DESIGN.md does not say what package %s is for", p.name)
		}
		if _, known := rules[p.name]; !known {
			t.Errorf("package %s has no rule: say in this table whom it may import", p.name)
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
