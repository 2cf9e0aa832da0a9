package setup

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// tokens returns a function that gives a current OAuth token by the settings with a prefix.
func (l *loader) tokens(prefix, endpoint, tlsPrefix string) func(context.Context) (string, error) {
	v := l.get(prefix+"token", prefix+endpoint)
	if !v.isSet() {
		l.need(prefix+endpoint, "OAuth")
		return nil
	}
	if strings.HasSuffix(v.name, ".token") {
		return func(context.Context) (string, error) { return v.text, nil }
	}
	if path, ok := strings.CutPrefix(v.text, "file:"); ok {
		return func(context.Context) (string, error) {
			token, err := readText(strings.TrimPrefix(path, "//")) // each time: another program renews it
			if err != nil {
				return "", fmt.Errorf("get an OAuth token: %s: %s %w", v.place, v.name, err)
			}
			return strings.TrimSpace(token), nil
		}
	}
	if u, err := url.Parse(v.text); err != nil || u.Host == "" || strings.Contains(v.text, "@") ||
		u.Scheme != "https" && u.Scheme != "http" {
		l.fail(v, "must be a URL with https, http or file, and without credentials")
	}
	i := &issuer{from: v, ssl: tlsPrefix + "ssl.", turn: make(chan struct{}, 1)}
	i.config = &clientcredentials.Config{
		TokenURL: v.text, Scopes: strings.Fields(l.get(prefix + "scope").text),
		ClientID: l.need(prefix+"client.id", "OAuth"), ClientSecret: l.need(prefix+"client.secret", "OAuth"),
	}
	encodes := l.choice(ofOAuth+"header.urlencode", "false", "true") == "true"
	if both := i.config.ClientID + i.config.ClientSecret; url.QueryEscape(both) != both {
		i.hasTwoForms, i.isRaw = true, !encodes
	}
	if audience := l.get(prefix + "audience"); audience.isSet() {
		i.config.EndpointParams = url.Values{"audience": {audience.text}}
	}
	i.client = &http.Client{
		Timeout: 10 * time.Second,
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: l.tls(tlsPrefix), DisableKeepAlives: true,
		},
		// A redirect would take the secret to another server.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return i.token
}

// issuer gets tokens for a client's credentials. All connections share one token.
type issuer struct {
	from   value
	ssl    string // the prefix of its TLS settings
	config *clientcredentials.Config
	client *http.Client

	turn  chan struct{} // a lock that a context can give up
	last  oauth2.Token
	renew time.Time

	// RFC 6749 wants id and secret URL-encoded in the header, but Java and librdkafka send them raw.
	// Endpoints take one form or the other.
	hasTwoForms, isRaw bool
}

// fetch asks for a token in the form that was last accepted, and after a refusal in the other.
// Until one was accepted, status 500 may be a refusal too: that of a secret that cannot be decoded.
func (i *issuer) fetch(ctx context.Context) (*oauth2.Token, error) {
	t, err := i.fetchAs(ctx, i.isRaw)
	e, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok || !i.hasTwoForms || isOutage(e.Response.StatusCode) && i.last.AccessToken != "" {
		return t, err
	}
	if t, err = i.fetchAs(ctx, !i.isRaw); err == nil {
		i.isRaw = !i.isRaw
	} else if isOutage(e.Response.StatusCode) { // the first form may yet be right
		err = e
	}
	return t, err
}

func (i *issuer) fetchAs(ctx context.Context, isRaw bool) (*oauth2.Token, error) {
	c, client := i.config, *i.client
	if isRaw {
		client.Transport = basicAuth{client.Transport, c.ClientID, c.ClientSecret}
		c = &clientcredentials.Config{TokenURL: c.TokenURL, Scopes: c.Scopes, EndpointParams: c.EndpointParams,
			AuthStyle: oauth2.AuthStyleInHeader}
	}
	return c.Token(context.WithValue(ctx, oauth2.HTTPClient, &client))
}

// basicAuth replaces the credentials of each request.
type basicAuth struct {
	http.RoundTripper
	id, secret string
}

// RoundTrip sends a copy of the request, because a RoundTripper must not change the request.
func (b basicAuth) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.SetBasicAuth(b.id, b.secret)
	return b.RoundTripper.RoundTrip(r)
}

// token renews the token after half of its life, because a broker ends a session with its token.
// While that fails, it returns the old one as long as it is valid.
func (i *issuer) token(ctx context.Context) (string, error) {
	select {
	case i.turn <- struct{}{}:
		defer func() { <-i.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if time.Now().Before(i.renew) {
		return i.last.AccessToken, nil
	}
	t, err := i.fetch(ctx)
	if err == nil {
		if i.last = *t; t.Expiry.IsZero() {
			i.last.Expiry = time.Now().Add(time.Minute)
		}
	} else if !time.Now().Before(i.last.Expiry) {
		return "", fmt.Errorf("get an OAuth token: %s: %s: %w", i.from.place, i.from.name, i.explain(err))
	}
	i.renew = time.Now().Add(time.Until(i.last.Expiry) / 2)
	return i.last.AccessToken, nil
}

// explain does not wrap the error of a certificate, which callers would take for that of a broker.
func (i *issuer) explain(err error) error {
	_, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	_, hasOtherCA := errors.AsType[x509.UnknownAuthorityError](err)
	_, isOther := errors.AsType[*tls.CertificateVerificationError](err)
	if err = withoutResponse(err); isInvalid || hasOtherCA || isOther {
		return fmt.Errorf("the certificate of the token endpoint is not accepted: %v; use a name that it has in the URL, "+
			"and give its CA in %struststore.location", err, i.ssl)
	}
	return err
}

// withoutResponse drops the text of the server, which may repeat the request.
func withoutResponse(err error) error {
	if e, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		if status := e.Response.StatusCode; isOutage(status) {
			return outage{fmt.Errorf("status %d", status)}
		}
		return fmt.Errorf("status %d; check the URL, and the client's id, secret and scope", e.Response.StatusCode)
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return errors.New("the response has no token; check the URL")
}

func isOutage(status int) bool { return status >= 500 || status == http.StatusTooManyRequests }

// outage is a net.Error, after which the Kafka client and kolk try again.
type outage struct{ error }

func (outage) Temporary() bool { return true }
func (outage) Timeout() bool   { return false }
