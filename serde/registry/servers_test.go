package registry_test

import (
	"encoding/json/v2"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

// writers is a format that decodes every value as the texts of its schema and the references.
type writers struct{ rows }

func (writers) Decoder(_, s registry.Schema) (func([]byte) (row, error), error) {
	text := s.Text
	for len(s.References) > 0 {
		s = s.References[0].Schema
		text += ", " + s.Text
	}
	return func([]byte) (row, error) { return row{"writer": text}, nil }, nil
}

// withContext adds the context .eu, with ids of its own, to a fake.
func withContext(fake *srfake.Registry) {
	refers := func(text, to string) sr.Schema {
		s := schema(text)
		s.References = []sr.SchemaReference{{Name: to, Subject: to, Version: 1}}
		return s
	}
	responses := map[string]sr.SubjectSchema{
		"/subjects/:.eu:in-value/versions/latest": {ID: 2, Version: 2, Schema: schema("eu 2")},
		"/schemas/ids/1:.eu:in-value":             {Schema: refers("eu 1", "unit")},
		"/schemas/ids/3:.eu:":                     {Schema: schema("eu 3")},
		"/subjects/:.eu:unit/versions/1":          {Version: 1, Schema: refers("eu unit", ":.us:scale")},
		"/subjects/:.us:scale/versions/1":         {Version: 1, Schema: refers("us scale", "base")},
		"/subjects/:.us:base/versions/1":          {Version: 1, Schema: schema("us base")},
	}
	fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		s, ok := responses[r.URL.Path+r.URL.Query().Get("subject")]
		return ok && json.MarshalWrite(w, s) == nil
	})
}

func TestIDsAndReferencesBelongToAContext(t *testing.T) {
	reg, fake := registrytest.New()
	fake.SeedSchema("log-value", 1, 1, schema(one))
	fake.SeedSchema("log-value", 2, 2, schema(two))
	fake.SeedSchema("unit", 1, 3, schema(`{}`))
	withContext(fake)
	s := registry.Serde(reg, registry.Format[row](writers{rows{two}}), registry.Subject(":.eu:in-value"))
	state, err := serde.Bind(t.Context(), s, serde.Target{Topic: "log", Use: serde.Owns})
	if err != nil {
		t.Fatal(err)
	}
	source, err := serde.Bind(t.Context(), s, serde.Target{Topic: "in", Use: serde.Reads})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		s    serde.Serde[row]
		id   byte
		want string
	}{
		{source, 1, "eu 1, eu unit, us scale, us base"}, {source, 2, "eu 2"}, {source, 3, "eu 3"},
		{state, 1, one}, {state, 2, two}, // every release has stored ids of the default context
	} {
		if got, err := c.s.Decode([]byte{0, 0, 0, 0, c.id}); got["writer"] != c.want {
			t.Errorf("id %d: %v, %v; want %s", c.id, got, err, c.want)
		}
	}
	if got, err := state.Encode(nil, row{"id": "a"}); string(got) != "\x00\x00\x00\x00\x02a" {
		t.Errorf("stored %q, %v", got, err)
	}
}

func TestGivenReferencesAreFoundInTheContextOfTheSubject(t *testing.T) {
	reg, fake := registrytest.New()
	fake.SeedSchema(":.eu:unit", 1, 1, schema(`{}`))
	reg = reg.With(registry.Subject(":.eu:in-value"),
		registry.WithSchema(one, sr.SchemaReference{Name: "U", Subject: "unit", Version: 1}))
	for topic, use := range map[string]serde.Use{"in": serde.Reads, "log": serde.Owns} {
		if _, err := bind(t, reg, one, serde.Target{Topic: topic, Use: use}); err != nil {
			t.Fatal(err)
		}
	}
	if s, _ := fake.GetSchema("log-value", 1); len(s.References) != 1 || s.References[0].Subject != ":.eu:unit" {
		t.Errorf("the changelog has %+v", s)
	}
}

func TestNextServerIsAskedIfOneIsInTrouble(t *testing.T) {
	for status, goesOn := range map[int]bool{408: true, 429: true, 500: true, 503: true, 401: false} {
		sick, well := srfake.NewRegistry(), srfake.NewRegistry()
		down(sick, status)
		a, b := httptest.NewTLSServer(sick.Handler()), httptest.NewTLSServer(well.Handler())
		t.Cleanup(a.Close)
		t.Cleanup(b.Close)
		reg, err := registry.New(a.URL+","+b.URL, sr.DialTLSConfig(a.Client().Transport.(*http.Transport).TLSClientConfig))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := bind(t, reg, one, serde.Target{Topic: "log", Use: serde.Owns}); (err == nil) != goesOn {
			t.Errorf("status %d: %v", status, err)
		}
		down(well, status)
		_, err = bind(t, reg, one, serde.Target{Topic: "other", Use: serde.Owns})
		if !isOutage(err) || !strings.Contains(err.Error(), fmt.Sprint("status ", status)) {
			t.Errorf("status %d of both: %v", status, err)
		}
	}
}

func TestReadOnlyRegistryIsNamed(t *testing.T) {
	for _, at := range []serde.Target{
		{Topic: "log", Key: true, Use: serde.Owns}, {Topic: "log", Key: true, Use: serde.Owns, JoinedWith: "table"},
	} {
		reg, fake := registrytest.New()
		fake.SeedSchema("table-key", 1, 1, schema(one))
		fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
			writes := r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/versions")
			if writes {
				http.Error(w, `{"error_code":42205,"message":"read-only"}`, http.StatusUnprocessableEntity)
			}
			return writes
		})
		_, err := bind(t, reg, one, at)
		if text := fmt.Sprint(err); !strings.Contains(text, "READWRITE") || strings.Contains(text, "change the Go type") {
			t.Error(err)
		}
		if _, _, err := fake.RegisterSchema("log-key", schema(one)); err != nil {
			t.Fatal(err)
		}
		if _, err := bind(t, reg, one, at); err != nil {
			t.Errorf("registered beforehand: %v", err)
		}
	}
}

func TestPasswordThatCutsTheURLIsRefusedAndNotShown(t *testing.T) {
	for _, start := range []string{"ab/", "12/", "/", "12?", "12#", "12,", "ab,", "12/a,", "a@b/", "%"} {
		password, fake := start+"madeup", srfake.NewRegistry()
		fake.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
			if _, got, _ := r.BasicAuth(); got != password {
				t.Errorf("sent %q, want %q", got, password)
			}
			return false
		})
		server := httptest.NewServer(fake.Handler())
		t.Cleanup(server.Close)
		host := server.Listener.Addr().String()
		_, err := registry.New("http://app:" + password + "@" + host)
		if text := fmt.Sprint(err); !strings.Contains(text, "escape the password") || strings.Contains(text, "madeup") {
			t.Errorf("%s: %v", password, err)
		}
		reg, err := registry.New("http://app:" + url.QueryEscape(password) + "@" + host)
		if err == nil {
			_, err = bind(t, reg, one, serde.Target{Topic: "in", Use: serde.Reads})
		}
		if err != nil {
			t.Errorf("%s, escaped: %v", password, err)
		}
	}
}

func TestNilRegistryNamesItsSetting(t *testing.T) {
	var reg *registry.Registry
	_, err := bind(t, reg.With(registry.Latest()), one, serde.Target{Topic: "in"})
	if !strings.Contains(fmt.Sprint(err), "KOLK_SCHEMA_REGISTRY_URL") {
		t.Error(err)
	}
}

func TestJoinWithKeysOfAContextHasARemedy(t *testing.T) {
	main, eu, mux := srfake.NewRegistry(), srfake.NewRegistry(), http.NewServeMux()
	eu.SeedSchema("table-key", 1, 7, schema(one))
	mux.Handle("/", main.Handler())
	mux.Handle("/contexts/.eu/", http.StripPrefix("/contexts/.eu", eu.Handler()))
	inEU := func(w http.ResponseWriter, r *http.Request) {
		r.URL = &url.URL{Path: strings.Replace(r.URL.Path, ":.eu:", "", 1)}
		eu.Handler().ServeHTTP(w, r)
	}
	mux.HandleFunc("/subjects/:.eu:table-key", inEU)
	mux.HandleFunc("/subjects/:.eu:table-key/", inEU)
	server := httptest.NewServer(mux)
	defer server.Close()
	at := serde.Target{Topic: "old", Key: true, Use: serde.Owns, JoinedWith: "table"}
	reg, _ := registry.New(server.URL)
	if _, err := bind(t, reg, one, at, registry.Subject(":.eu:table-key")); !strings.Contains(fmt.Sprint(err), "/contexts/.eu") {
		t.Error(err)
	}
	at.Topic = "new"
	reg, _ = registry.New(server.URL + "/contexts/.eu")
	s, err := bind(t, reg, one, at)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := s.Encode(nil, row{"id": "a"}); string(got) != "\x00\x00\x00\x00\x07a" {
		t.Errorf("%q, %v", got, err)
	}
}
