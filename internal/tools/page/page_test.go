package page

import (
	"encoding/json/jsontext"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/overview"
)

var update = flag.Bool("update", false, "rewrite the TypeScript types")

func TestFilesAreServedBehindAPrefix(t *testing.T) {
	get := func(method, path, etag string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, "/a/b"+path, nil)
		r.Header.Set("If-None-Match", etag)
		http.StripPrefix("/a/b", Handler()).ServeHTTP(w, r)
		return w
	}
	for path, want := range map[string]string{
		"/": "text/html", "/main.js": "text/javascript", "/main.css": "text/css", "/licenses.txt": "text/plain",
	} {
		w := get("GET", path, `"of an older build"`)
		if h := w.Header(); w.Code != 200 || w.Body.Len() == 0 || !strings.HasPrefix(h.Get("Content-Type"), want) ||
			!strings.Contains(h.Get("Content-Security-Policy"), "default-src 'self'") {
			t.Errorf("%s: status %d, %d bytes, %v", path, w.Code, w.Body.Len(), h)
		}
		if code := get("GET", path, w.Header().Get("ETag")).Code; code != http.StatusNotModified {
			t.Errorf("%s with its ETag: status %d", path, code)
		}
		if code := get("POST", path, "").Code; code != http.StatusMethodNotAllowed {
			t.Errorf("POST %s: status %d", path, code)
		}
	}
	for _, path := range []string{"/api/v9/status", "/../page.go", "/."} {
		if code := get("GET", path, "").Code; code != http.StatusNotFound {
			t.Errorf("%s: status %d", path, code)
		}
	}
}

func TestLockFileNamesNoRegistry(t *testing.T) {
	lock, err := os.ReadFile("_web/package-lock.json")
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(lock), `"resolved"`) {
		t.Error("package-lock.json has URLs of a registry; run npm install in _web, where .npmrc leaves them out")
	}
}

func TestTypeScriptHasTheTypesOfGo(t *testing.T) {
	const file, command = "_web/src/api.ts", "go test ./internal/tools/page -update"
	todo := structs{
		reflect.TypeFor[overview.Status](), reflect.TypeFor[overview.History](),
		reflect.TypeFor[overview.Topology](), reflect.TypeFor[overview.DeadLetters](), reflect.TypeFor[overview.Records](),
	}
	want := fmt.Appendf(nil, "// Generated from internal/tools/overview, which explains the fields: %s\n", command)
	for i := 0; i < len(todo); i++ {
		want = fmt.Appendf(want, "\nexport interface %s {\n", todo[i].Name())
		for _, f := range reflect.VisibleFields(todo[i]) {
			name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
			if f.Anonymous || !f.IsExported() || name == "-" {
				continue
			}
			typ := todo.typeScript(f.Type)
			if strings.Contains(options, "omit") {
				name, typ = name+"?", strings.TrimSuffix(typ, " | null")
			}
			want = fmt.Appendf(want, "  %s: %s;\n", name, typ)
		}
		want = append(want, "}\n"...)
	}
	if *update {
		if err := os.WriteFile(file, want, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); err != nil || !slices.Equal(got, want) {
		t.Errorf("%s does not have the types of internal/tools/overview (%v); run %s", file, err, command)
	}
}

// structs collects the types that need a declaration.
type structs []reflect.Type

func (s *structs) typeScript(t reflect.Type) string {
	if t == reflect.TypeFor[time.Time]() {
		return "string"
	}
	if t == reflect.TypeFor[jsontext.Value]() {
		return "unknown"
	}
	switch t.Kind() {
	case reflect.String:
		return "string"
	case reflect.Bool:
		return "boolean"
	case reflect.Int, reflect.Int32, reflect.Int64, reflect.Float64:
		return "number"
	case reflect.Pointer:
		return s.typeScript(t.Elem()) + " | null"
	case reflect.Slice:
		return "Array<" + s.typeScript(t.Elem()) + ">"
	case reflect.Map:
		return "Record<string, " + s.typeScript(t.Elem()) + ">"
	case reflect.Struct:
		if !slices.Contains(*s, t) {
			*s = append(*s, t)
		}
		return t.Name()
	}
	return "unknown"
}
