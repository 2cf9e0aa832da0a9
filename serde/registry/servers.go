package registry

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

var (
	errNoRegistry = errors.New("schema registry: the serde was given a nil Registry; " +
		"for settings.Load, set schema.registry.url or KOLK_SCHEMA_REGISTRY_URL")
	errAddress = errors.New("schema registry: the address must be a URL such as https://registry.example.com:8081, " +
		"or several with commas between them")
	errEscape = errors.New("schema registry: the address does not show where its password ends; " +
		"escape the password (%2F for /, %3F for ?, %23 for #, %2C for a comma, %25 for %) and any @ in the path (%40), " +
		"or give the password apart from the URL")

	// cutPassword matches a URL in which url.Parse would read part of the password as the host.
	cutPassword = regexp.MustCompile(`://[^/?#]*:[^/?#]*[/?#].*@`)
)

// parseAddress returns the options for the servers and credentials in an address. Its errors show
// no part of the address.
func parseAddress(address string) (opts []sr.ClientOpt, err error) {
	var urls []string
	for text := range strings.SplitSeq(address, ",") {
		text = strings.TrimSpace(text)
		if !strings.Contains(text, "://") {
			if strings.Contains(text, "@") && len(opts) < len(urls) {
				return nil, errEscape // the comma may be in a password
			}
			text = "http://" + text
		}
		u, err := url.Parse(text)
		switch {
		case cutPassword.MatchString(text), err != nil && strings.Contains(address, "@"):
			return nil, errEscape
		case err != nil || u.Host == "":
			return nil, errAddress
		}
		if u.User != nil { // the client would show the password in its errors
			password, _ := u.User.Password()
			opts = append(opts, sr.BasicAuth(u.User.Username(), password))
			u.User = nil
		}
		urls = append(urls, u.String())
	}
	return append(opts, sr.URLs(urls...)), nil
}

// connect returns a client that asks the next server if one is down or overloaded.
func connect(opts []sr.ClientOpt) (*sr.Client, error) {
	cl, err := sr.NewClient(opts...)
	if err != nil || len(cl.OptValue(sr.URLs).([]string)) == 1 {
		return cl, err
	}
	web := *cl.OptValue(sr.HTTPClient).(*http.Client) // it has the TLS configuration by now
	web.Transport = failover{cmp.Or(web.Transport, http.DefaultTransport)}
	return sr.NewClient(slices.Concat(opts, []sr.ClientOpt{sr.HTTPClient(&web), sr.DialTLSConfig(nil)})...)
}

// failover turns the responses of a server in trouble into errors of the transport. Only after
// those does sr go on to the next server.
type failover struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (f failover) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := f.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	status := resp.StatusCode
	if status < 500 && status != http.StatusRequestTimeout && status != http.StatusTooManyRequests {
		return resp, nil
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 200)) // the status alone will do
	return nil, &sr.ResponseError{Method: r.Method, URL: r.URL.Redacted(), StatusCode: status, Raw: body}
}
