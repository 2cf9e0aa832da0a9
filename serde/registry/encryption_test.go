package registry_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

func TestOutputWithAnEncryptionRuleHasANotice(t *testing.T) {
	rules := func(list, kind, mode, more string) string {
		return fmt.Sprintf(`{%q:[{"name":"cards","kind":"TRANSFORM","type":%q,"mode":%q%s}]}`, list, kind, mode, more)
	}
	const none, other = "null", `{"note":null}`
	fields := rules("domainRules", "ENCRYPT", "WRITEREAD", "")
	for _, c := range []struct {
		name, own string
		use       serde.Use
		rules     [2]string // of the versions, which have the schemas one and two
		want      int       // the version that the notice names; 0 for no notice
	}{
		{"fields", two, serde.Writes, [2]string{none, fields}, 2},
		{"payload", two, serde.Writes, [2]string{none, rules("encodingRules", "ENCRYPT_PAYLOAD", "WRITEREAD", "")}, 2},
		{"only the written version", one, serde.Writes, [2]string{fields, none}, 1},
		{"only the latest version", one, serde.Writes, [2]string{none, fields}, 2},
		{"a version to register", other, serde.Writes, [2]string{none, fields}, 2},
		{"only an older version", two, serde.Writes, [2]string{fields, none}, 0},
		{"disabled", two, serde.Writes, [2]string{none, rules("domainRules", "ENCRYPT", "WRITE", `,"disabled":true`)}, 0},
		{"for readers", two, serde.Writes, [2]string{none, rules("domainRules", "ENCRYPT", "READ", "")}, 0},
		{"another rule", two, serde.Writes, [2]string{none, rules("domainRules", "CEL", "WRITE", "")}, 0},
		{"an input", two, serde.Reads, [2]string{fields, fields}, 0},
	} {
		for _, isDryRun := range []bool{false, true} {
			reg, fake := registrytest.New()
			fake.SeedSchema("out-value", 1, 1, schema(one))
			fake.SeedSchema("out-value", 2, 2, schema(two))
			fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool { // the fake has no encoding rules
				n := map[string]int{"1": 1, "2": 2, "latest": 2}[strings.TrimPrefix(r.URL.Path, "/subjects/out-value/versions/")]
				if n > 0 {
					fmt.Fprintf(w, `{"subject":"out-value","version":%d,"id":%[1]d,"schemaType":"JSON","schema":%q,"ruleSet":%s}`,
						n, []string{one, two}[n-1], c.rules[n-1])
				}
				return n > 0
			})
			var got, want string
			ctx := usertopic.WithNotices(t.Context(), func(n notice.Notice) { got += n.Subject + ": " + n.Problem })
			if isDryRun {
				ctx = usertopic.DryRun(ctx)
			}
			if c.want > 0 {
				want = fmt.Sprintf("values of topic out: encryption in subject out-value: version %d of the subject has "+
					`the encryption rule "cards", which kolk does not apply: it writes the data unencrypted`, c.want)
			}
			s := registry.Serde(reg, registry.Format[row](rows{c.own}), registry.AutoRegister())
			if _, err := serde.Bind(ctx, s, serde.Target{Topic: "out", Use: c.use}); err != nil || got != want {
				t.Errorf("%s, dry run %t: notice %q, %v; want %q", c.name, isDryRun, got, err, want)
			}
		}
	}
}

func TestOutputIsWrittenIfItsRulesCannotBeRead(t *testing.T) {
	reg, fake := registrytest.New()
	fake.SeedSchema("out-value", 1, 1, schema(one))
	fake.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet {
			w.WriteHeader(http.StatusForbidden)
		}
		return r.Method == http.MethodGet
	})
	s, err := bind(t, reg, one, serde.Target{Topic: "out", Use: serde.Writes})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := s.Encode(nil, row{"id": "a"}); err != nil || string(got) != "\x00\x00\x00\x00\x01a" {
		t.Errorf("wrote %q, %v", got, err)
	}
}
