package setup

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/serde/registry"
)

func (l *loader) registry() *registry.Registry {
	v := l.get(registryURL)
	if !v.isSet() {
		return nil
	}
	urls := list(strings.ToLower(v.text))
	lacks := func(s string) bool {
		return slices.ContainsFunc(urls, func(u string) bool { return !strings.Contains(u, s) })
	}
	hasTLS := len(l.unused(ofRegistry)) > 0
	opts := slices.Concat(l.basicAuth(), l.bearerAuth())
	if lacks("://") && (hasTLS || len(opts) > 0 || strings.Contains(v.text, "@")) {
		l.fail(v, "has no scheme, which means plaintext; begin each URL with https:// or http://")
	}
	if hasTLS {
		opts = append(opts, sr.DialTLSConfig(l.tls(ofRegistry)))
		if lacks("https://") {
			l.log.Warn("the registry has settings for TLS, but a URL with http://", "place", v.place)
		}
	}
	reg, err := registry.New(v.text, opts...)
	if err != nil {
		l.fail(v, "cannot be used: %w", err)
	}
	return reg
}

func (l *loader) basicAuth() []sr.ClientOpt {
	const source, info = "basic.auth.credentials.source", "basic.auth.user.info"
	switch from := l.choice(source, "USER_INFO", "URL", "SASL_INHERIT"); {
	case from == "SASL_INHERIT":
		l.jaas()
		return []sr.ClientOpt{sr.BasicAuth(l.need("sasl.username", from), l.need("sasl.password", from))}
	case from == "USER_INFO" && l.get(source, info).isSet():
		user, password, ok := strings.Cut(l.need(info, from), ":")
		if !ok && user != "" {
			l.fail(l.get(info), "must be user:password")
		}
		return []sr.ClientOpt{sr.BasicAuth(user, password)}
	}
	return nil
}

func (l *loader) bearerAuth() []sr.ClientOpt {
	if len(l.unused(ofBearer)) == 0 {
		return nil
	}
	cluster, pool := l.get(ofBearer+"logical.cluster").text, l.get(ofBearer+"identity.pool.id").text
	var next func(context.Context) (string, error)
	const inherit = "SASL_OAUTHBEARER_INHERIT"
	if l.choice(ofBearer+"credentials.source", "STATIC_TOKEN", "OAUTHBEARER", inherit) == inherit {
		l.jaas()
		next, pool = l.tokens(ofOAuth, "token.endpoint.url", ofOAuth), cmp.Or(pool, l.extensions()["identityPoolId"])
	} else {
		next = l.tokens(ofBearer, "issuer.endpoint.url", ofRegistry)
	}
	return []sr.ClientOpt{sr.PreReq(func(r *http.Request) error {
		token, err := next(r.Context())
		r.Header.Set("Authorization", "Bearer "+token)
		if cluster != "" {
			r.Header.Set("Target-Sr-Cluster", cluster)
		}
		if pool != "" {
			r.Header.Set("Confluent-Identity-Pool-Id", pool)
		}
		return err
	})}
}
