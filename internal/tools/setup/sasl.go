package setup

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kolkstreams/kolk/internal/tools/properties"
)

const ownMechanism = "for another login, such as AWS_MSK_IAM or GSSAPI, put kgo.SASL into the Config that you pass"

// jaasOptions has the setting for each option of a login module. Those with dots are Strimzi's.
var jaasOptions = map[string]string{
	"username": "sasl.username", "password": "sasl.password", "tokenauth": "sasl.tokenauth",
	"clientid": ofOAuth + "client.id", "clientsecret": ofOAuth + "client.secret",
	"token.endpoint.uri": ofOAuth + "token.endpoint.url", "access.token": ofOAuth + "token",
	"access.token.location": ofOAuth + "token.endpoint.url",
}

func (l *loader) sasl() sasl.Mechanism {
	if !l.jaas() {
		return nil
	}
	l.class(l.get("sasl.client.callback.handler.class"))
	l.class(l.get("sasl.login.callback.handler.class"),
		"OAuthBearerLoginCallbackHandler", "JaasClientOauthLoginCallbackHandler")
	switch name := strings.ToUpper(l.need("sasl.mechanism", "SASL")); name {
	case "":
	case "PLAIN":
		return plain.Auth{User: l.need("sasl.username", name), Pass: l.need("sasl.password", name)}.AsMechanism()
	case "SCRAM-SHA-256", "SCRAM-SHA-512":
		auth := scram.Auth{
			User: l.need("sasl.username", name), Pass: l.need("sasl.password", name),
			IsToken: l.choice("sasl.tokenauth", "false", "true") == "true",
		}
		if name == "SCRAM-SHA-256" {
			return auth.AsSha256Mechanism()
		}
		return auth.AsSha512Mechanism()
	case "OAUTHBEARER":
		l.choice(ofOAuth+"method", "oidc")
		next, extensions := l.tokens(ofOAuth, "token.endpoint.url", ofOAuth), l.extensions()
		return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
			token, err := next(ctx)
			return oauth.Auth{Token: token, Extensions: extensions}, err
		})
	default:
		l.fail(l.get("sasl.mechanism"), "must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER; %s", ownMechanism)
	}
	return nil
}

// class reports whether v is empty, or names a class whose work kolk does.
func (l *loader) class(v value, known ...string) bool {
	ok := !v.isSet() || slices.Contains(known, v.text[strings.LastIndexByte(v.text, '.')+1:])
	if !ok {
		l.fail(v, "names a Java class that kolk does not know; %s", ownMechanism)
	}
	return ok
}

// jaas turns the options of the login module into settings, so that a later place overrides each.
func (l *loader) jaas() (ok bool) {
	v := l.get(jaasConfig)
	if !v.isSet() {
		return true
	}
	with := func(name, text string) value { return value{name: name, text: text, place: v.place, order: v.order} }
	module, options, err := properties.JAAS(v.text)
	l.check(v, err)
	if err != nil || !l.class(with(v.name, module), "PlainLoginModule", "ScramLoginModule", "OAuthBearerLoginModule") {
		return false
	}
	var extensions []string
	for i, o := range options {
		name := strings.Replace(o.Name, "oauth.sasl.extension.", "extension_", 1)
		if name, ok := strings.CutPrefix(name, "extension_"); ok {
			extensions = append(extensions, name+"="+o.Value)
			continue
		}
		name = strings.TrimPrefix(strings.ToLower(name), "oauth.")
		if name == "access.token.location" {
			o.Value = "file:" + o.Value
		}
		if s, known := byName[cmp.Or(jaasOptions[name], ofOAuth+name)]; known {
			l.set(s.Name, with(s.Name, o.Value))
		} else if tuning.MatchString(ofOAuth + name) {
			l.ignore(with(name, ""))
		} else if name != "servicename" { // only Kerberos uses it
			l.fail(v, "has an unknown option, number %d; correct it by docs/settings.md, or remove it", i+1)
		}
	}
	l.set(ofOAuth+"extensions", with(ofOAuth+"extensions", strings.Join(extensions, ",")))
	return true
}

func (l *loader) extensions() map[string]string {
	v, all, last := l.get(ofOAuth+"extensions"), make(map[string][]byte), ""
	for part := range strings.SplitSeq(v.text, ",") {
		name, text, ok := strings.Cut(part, "=")
		switch name = strings.TrimSpace(name); {
		case ok:
			all[name], last = []byte(strings.TrimSpace(text)), name
		case name == "":
		case last != "": // a value may be a list, as that of identity pools
			all[last] = append(append(all[last], ','), name...)
		default:
			l.fail(v, "must be name=value, with commas between several")
		}
	}
	texts := make(map[string]string)
	for name, text := range all {
		texts[name] = string(text)
	}
	return texts
}
