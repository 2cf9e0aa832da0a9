package registry

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json/v2"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

// warnOfEncryption gives a notice if the subject of an output asks for encryption. version is the
// one that is written with; 0 if it is new or unknown. The latest version counts too: a rule is
// usually added as a new version of the same schema, and later versions inherit it.
//
// A failed request gives no notice and no error, because the serde can write without the answer.
func (b *binder[T]) warnOfEncryption(ctx context.Context, subject string, version int) {
	found := b.client.rulesOf(ctx, subject, latest)
	if found.encryption() == nil && version > 0 && version != found.Version {
		found = b.client.rulesOf(ctx, subject, version)
	}
	if r := found.encryption(); r != nil {
		b.notices.SlightNotice("encryption in subject "+subject,
			fmt.Sprintf("version %d of the subject has the encryption rule %q, which kolk does not apply: "+
				"it writes the data unencrypted", found.Version, r.Name),
			"write to another topic that may hold this data unencrypted, and let a producer that applies "+
				"the rule copy it from there")
	}
}

// versionRules is the part of a version that has its rules.
type versionRules struct {
	Version int `json:"version"`
	RuleSet struct {
		Domain   []rule `json:"domainRules"`   // for fields
		Encoding []rule `json:"encodingRules"` // for the whole payload
	} `json:"ruleSet"`
}

type rule struct {
	Name     string `json:"name"`
	Type     string `json:"type"`
	Mode     string `json:"mode"`
	Disabled bool   `json:"disabled"`
}

// encryption returns the first rule by which a producer should encrypt, or nil.
func (v versionRules) encryption() *rule {
	for _, r := range slices.Concat(v.RuleSet.Domain, v.RuleSet.Encoding) {
		encrypts := r.Type == "ENCRYPT" || r.Type == "ENCRYPT_PAYLOAD"
		if encrypts && !r.Disabled && r.Mode != "READ" {
			return &r
		}
	}
	return nil
}

// rulesOf returns the rules of a version; none if the request fails. It decodes the response
// itself, because package sr drops the encoding rules.
func (c *client) rulesOf(ctx context.Context, subject string, version int) (v versionRules) {
	web := *c.sr.OptValue(sr.HTTPClient).(*http.Client) // it has the TLS configuration
	last := &lastBody{next: cmp.Or(web.Transport, http.DefaultTransport)}
	web.Transport = last
	cl, err := sr.NewClient(slices.Concat(c.sr.Opts(), []sr.ClientOpt{sr.HTTPClient(&web), sr.DialTLSConfig(nil)})...)
	if err == nil {
		_, err = cl.SchemaByVersion(ctx, subject, version)
	}
	if err != nil || json.Unmarshal(last.body.Bytes(), &v) != nil {
		return versionRules{}
	}
	return v
}

// lastBody is a transport that keeps what was read of its last response.
type lastBody struct {
	next http.RoundTripper
	body bytes.Buffer
}

// RoundTrip implements http.RoundTripper.
func (l *lastBody) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := l.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	l.body.Reset()
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.TeeReader(resp.Body, &l.body), resp.Body}
	return resp, nil
}
