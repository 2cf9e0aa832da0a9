package setup

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/youmark/pkcs8"
	"golang.org/x/oauth2/clientcredentials"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// issue returns a certificate of ca, or a new CA if that is nil.
func issue(name string, ca *tls.Certificate, ips ...net.IP) tls.Certificate {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, IPAddresses: ips,
		NotAfter: time.Now().Add(time.Hour), IsCA: ca == nil, BasicConstraintsValid: true}
	if ca == nil {
		ca = &tls.Certificate{Leaf: c, PrivateKey: key}
	}
	der := must(x509.CreateCertificate(rand.Reader, c, ca.Leaf, key.Public(), ca.PrivateKey))
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: must(x509.ParseCertificate(der))}
}

// pki is a CA, and a directory with the stores of a client in each format.
type pki struct {
	ca    tls.Certificate
	dir   string
	files map[string]string
}

func newPKI(t *testing.T) pki {
	ca := issue("ca", nil)
	client := issue("client", &ca)
	asPEM := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	key := must(x509.MarshalPKCS8PrivateKey(client.PrivateKey))
	asJKS := func(keys ...string) string {
		ks, out := jks.New(), new(bytes.Buffer)
		must(0, ks.SetTrustedCertificateEntry("ca", jks.TrustedCertificateEntry{Certificate: jks.Certificate{Type: "X.509", Content: ca.Leaf.Raw}}))
		for _, alias := range keys {
			must(0, ks.SetPrivateKeyEntry(alias, jks.PrivateKeyEntry{PrivateKey: key,
				CertificateChain: []jks.Certificate{{Type: "X.509", Content: client.Leaf.Raw}}}, []byte("madeup-key")))
		}
		return must(out, ks.Store(out, []byte("madeup"))).String()
	}
	p := pki{ca, t.TempDir(), map[string]string{
		"ca.pem": asPEM("CERTIFICATE", ca.Leaf.Raw), "ca.der": string(ca.Leaf.Raw), "ca.jks": asJKS(),
		"ca.p12":   string(must(pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{ca.Leaf}, "madeup"))),
		"user.p12": string(must(pkcs12.Modern.Encode(client.PrivateKey, client.Leaf, []*x509.Certificate{ca.Leaf}, "madeup"))),
		"user.jks": asJKS("a"), "two.jks": asJKS("a", "b"), "cut.jks": asJKS("a")[:100], "text": "madeup",
		"line.jks": asJKS() + "\n",
		"user.crt": asPEM("CERTIFICATE", client.Leaf.Raw), "user.key": asPEM("PRIVATE KEY", key),
		"locked.key": asPEM("ENCRYPTED PRIVATE KEY", must(pkcs8.MarshalPrivateKey(client.PrivateKey, []byte("madeup-key"), nil))),
	}}
	p.files["all.pem"] = "\ufeff" + strings.ReplaceAll(p.files["ca.pem"]+p.files["user.key"]+p.files["user.crt"], "\n", "\r\n")
	for name, text := range p.files {
		must(0, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600))
	}
	return p
}

func (p pki) server(auth tls.ClientAuthType) *tls.Config {
	pool := x509.NewCertPool()
	pool.AddCert(p.ca.Leaf)
	return &tls.Config{Certificates: []tls.Certificate{issue("server", &p.ca, net.IPv4(127, 0, 0, 1))}, ClientCAs: pool, ClientAuth: auth}
}

func (p pki) web(t *testing.T, h http.HandlerFunc) string {
	s := httptest.NewUnstartedServer(h)
	s.TLS = p.server(tls.NoClientCert)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.URL
}

func broker(t *testing.T, opts ...kfake.Opt) *kfake.Cluster {
	c := must(kfake.NewCluster(append(opts, kfake.NumBrokers(1))...))
	t.Cleanup(c.Close)
	return c
}

// ping sends a request to a broker with the settings of a file. In these, DIR and ADDR are replaced.
func (p pki) ping(t *testing.T, b *kfake.Cluster, file string, env ...string) error {
	t.Helper()
	file = strings.NewReplacer("DIR/", filepath.ToSlash(p.dir)+"/", "ADDR\n", b.ListenAddrs()[0]+"\n").Replace("bootstrap.servers=ADDR\n" + file)
	r := load(t, kolk.Config{}, file, env...)
	if r.err != nil {
		return r.err
	}
	return ping(t, r.Config)
}

func ping(t *testing.T, c kolk.Config) error {
	cl := must(kgo.NewClient(append(c.Kafka, kgo.SeedBrokers(c.Brokers...))...))
	defer cl.Close()
	return cl.Ping(t.Context())
}

func TestHandshakeWithEachKindOfStore(t *testing.T) {
	p := newPKI(t)
	b := broker(t, kfake.TLS(p.server(tls.RequireAndVerifyClientCert)))
	inline := func(name, newline string) string {
		return strings.ReplaceAll(strings.TrimSpace(p.files[name]), "\n", newline) + "\n"
	}
	const ca, user = "ssl.ca.location=DIR/ca.pem\n", "ssl.keystore.location=DIR/all.pem\n"
	const inJKS = "ssl.keystore.location=DIR/user.jks\nssl.keystore.password=madeup\n"
	for name, c := range map[string]struct{ file, want string }{
		"Aiven, Java": {file: "ssl.protocol=TLS\nssl.keystore.type=PKCS12\nssl.keystore.location=DIR/user.p12\nssl.keystore.password=madeup\n" +
			"ssl.key.password=madeup\nssl.truststore.location=DIR/ca.jks\nssl.truststore.password=madeup\nssl.truststore.type=JKS"},
		"Aiven, kcat": {file: ca + "ssl.key.location=DIR/user.key\nssl.certificate.location=DIR/user.crt"},
		"Strimzi": {file: "ssl.truststore.location=DIR/ca.p12\nssl.truststore.password=madeup\n" +
			"ssl.keystore.location=DIR/user.p12\nssl.keystore.password=madeup"},
		"MSK": {file: inJKS + "ssl.key.password=madeup-key\nssl.truststore.location=DIR/ca.jks"},
		"PEM in lines of Java": {file: "ssl.truststore.certificates=" + inline("ca.pem", " \\\n") + "ssl.keystore.key=" + inline("locked.key", "\\\n ") +
			"ssl.keystore.certificate.chain=" + inline("user.crt", `\n`) + "ssl.key.password=madeup-key"},
		"PEM in lines of librdkafka": {file: "ssl.ca.pem=" + inline("ca.pem", `\n`) + "ssl.key.pem=" + inline("user.key", `\n`) +
			"ssl.certificate.pem=" + inline("user.crt", " ")},
		"directory":          {file: user + "ssl.ca.location=DIR/"},
		"JKS and a newline":  {file: user + "ssl.truststore.location=DIR/line.jks"},
		"DER":                {file: user + "ssl.ca.location=DIR/ca.der"},
		"one store for both": {file: inJKS + "ssl.key.password=madeup-key\nssl.truststore.location=DIR/user.jks"},
		"unknown CA":         {user, "failed to verify certificate"},
		"no key password":    {ca + inJKS, "check ssl.key.password"},
		"locked PEM":         {"ssl.key.location=DIR/locked.key", "check ssl.key.password"},
		"password of JKS":    {"ssl.truststore.location=DIR/ca.jks\nssl.truststore.password=madeup2", "password of the store"},
		"password of PKCS12": {"ssl.keystore.location=DIR/user.p12\nssl.keystore.password=madeup2", "password of the store"},
		"cut":                {"ssl.truststore.location=DIR/cut.jks", "damaged"},
		"two keys":           {inJKS + "ssl.key.password=madeup-key\nssl.keystore.location=DIR/two.jks", "several private keys"},
		"no key":             {"ssl.certificate.location=DIR/user.crt", "no private key"},
		"other certificate":  {"ssl.key.location=DIR/user.key\nssl.certificate.location=DIR/ca.pem", "no certificate fits"},
		"no CA":              {"ssl.ca.location=DIR/user.key", "has no certificate"},
		"no store":           {"ssl.ca.location=DIR/text", "neither PEM"},
	} {
		expect(t, name, p.ping(t, b, "security.protocol=SSL\n"+c.file), c.want)
	}
}

func TestServerIsCheckedAsFarAsTheSettingsSay(t *testing.T) {
	p := newPKI(t)
	b := broker(t, kfake.TLS(&tls.Config{Certificates: []tls.Certificate{issue("other", &p.ca)}, MaxVersion: tls.VersionTLS12}))
	const ca, anyName = "ssl.ca.location=DIR/ca.pem\n", hostCheck + "=\n"
	for file, want := range map[string]string{
		ca: "IP SANs", ca + anyName: "", ca + hostCheck + "=none": "", anyName: "x509",
		"enable.ssl.certificate.verification=false":                                "",
		ca + anyName + "ssl.enabled.protocols=TLSv1.3":                             "protocol version",
		ca + anyName + "ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1":               "",
		ca + anyName + "ssl.cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384": "",
		ca + anyName + "ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384":   "handshake failure",
	} {
		// The scheme alone turns TLS on, and an empty variable turns no check off.
		expect(t, file, p.ping(t, b, "brokers=ssl://ADDR\n"+file, Variable(hostCheck)+"="), want)
	}
}

func TestLoginWithPassword(t *testing.T) {
	p := newPKI(t)
	const password = `madeup/+= #;"\n`
	b := broker(t, kfake.TLS(p.server(tls.NoClientCert)), kfake.EnableSASL(), kfake.Superuser("PLAIN", "a", password),
		kfake.Superuser("SCRAM-SHA-256", "b", password), kfake.Superuser("SCRAM-SHA-512", "c", password))
	const head = "brokers=SASL_SSL://ADDR\nssl.ca.location=DIR/ca.pem\n"
	for _, c := range [][]string{
		{"sasl.mechanism=PLAIN\n" + plainModule + `username='a' password='madeup/+= #;"\\\\n';`},
		{"sasl.mechanism=PLAIN\n" + plainModule + "username='a' password='{{ CLUSTER_API_SECRET }}';", "KOLK_SASL_PASSWORD=" + password + "\n"},
		{"sasl.mechanisms=scram-sha-256\nsasl.username=b\nsasl.password=" + password},
		{"sasl.mechanisms=PLAIN\nsasl.username=a\nsasl.password=${env:PASS}", "PASS=" + password},
		{"sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\\r\n" +
			"  username=c \\\r\n" + `  password="madeup/+= #;\\"\\\\n";`},
	} {
		expect(t, c[0], p.ping(t, b, head+c[0], c[1:]...), "")
		if p.ping(t, b, head+c[0], "KOLK_SASL_PASSWORD=madeup") == nil {
			t.Errorf("%s: logged in with a wrong password", c[0])
		}
	}

	iam := "security.protocol=SASL_SSL\nsasl.mechanism=AWS_MSK_IAM\nsasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required;\n" +
		"sasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler"
	expect(t, iam, load(t, kolk.Config{}, iam).err, "put kgo.SASL into the Config")
	own := kolk.Config{Brokers: b.ListenAddrs(), Kafka: []kgo.Opt{kgo.SASL(plain.Auth{User: "a", Pass: password}.AsMechanism())}}
	r := load(t, own, iam, "KOLK_SSL_CA_PEM="+p.files["ca.pem"])
	expect(t, "the program's mechanism", ping(t, must(r.Config, r.err)), "")
}

// issueToken repeats the request in its refusals, as some servers do.
func issueToken(w http.ResponseWriter, r *http.Request) {
	if id, secret, _ := r.BasicAuth(); id != "app" || secret != "madeup" || r.FormValue("scope") != "kafka" {
		http.Error(w, secret+r.FormValue("client_secret"), http.StatusUnauthorized)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprint(w, `{"access_token":"madeup","expires_in":3600}`)
}

func TestLoginWithOAuth(t *testing.T) {
	p := newPKI(t)
	b, endpoint := broker(t, kfake.TLS(p.server(tls.NoClientCert))), p.web(t, issueToken)
	// kfake does not have this mechanism.
	logins := make(chan string, 100)
	b.Control(func(r kmsg.Request) (kmsg.Response, error, bool) {
		b.KeepControl()
		resp := r.ResponseKind()
		switch r := r.(type) {
		case *kmsg.SASLHandshakeRequest:
			if r.Mechanism != "OAUTHBEARER" {
				resp.(*kmsg.SASLHandshakeResponse).ErrorCode = kerr.UnsupportedSaslMechanism.Code
			}
		case *kmsg.SASLAuthenticateRequest:
			logins <- string(r.SASLAuthBytes)
		default:
			return nil, nil, false
		}
		return resp, nil, true
	})
	const head = "security.protocol=SASL_SSL\nssl.ca.location=DIR/ca.pem\nsasl.mechanism=OAUTHBEARER\n"
	const module = "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
	url := "sasl.oauthbearer.token.endpoint.url=" + endpoint + "\n"
	librdkafka := url + "sasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=app\nsasl.oauthbearer.client.secret=madeup\n" +
		"sasl.oauthbearer.scope=kafka\nsasl.oauthbearer.extensions=poolId=a,b\nhttps.ca.location=DIR/ca.pem"
	for _, file := range []string{
		librdkafka,
		url + "sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler\n" +
			module + "clientId='app' scope='kafka' clientSecret='madeup' extension_poolId='a,b' ssl.truststore.location='DIR/ca.jks';",
		"sasl.login.callback.handler.class=io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler\n" + module +
			`oauth.client.id="app" oauth.client.secret="madeup" oauth.scope="kafka" oauth.token.endpoint.uri="` + endpoint +
			`" oauth.ssl.truststore.location="DIR/ca.p12" oauth.ssl.truststore.password="madeup" oauth.sasl.extension.poolId="a,b" ;`,
		module + `oauth.access.token="madeup" extension_poolId="a,b";`,
		module + `oauth.access.token.location="DIR/text" extension_poolId="a,b";`,
	} {
		expect(t, file, p.ping(t, b, head+file), "")
		if len(logins) == 0 {
			t.Errorf("%s: no login", file)
		}
		for len(logins) > 0 {
			if got := <-logins; got != "n,,\x01auth=Bearer madeup\x01poolId=a,b\x01\x01" {
				t.Errorf("%s: sent %q", file, got)
			}
		}
	}
	expect(t, "wrong secret", p.ping(t, b, head+librdkafka, "KOLK_SASL_OAUTHBEARER_CLIENT_SECRET=madeup2"), "status 401")
}

func TestSecretWithSignsIsSentInTheFormThatTheEndpointTakes(t *testing.T) {
	const secret = "madeup@b+c/d="
	for _, c := range []struct {
		takes, setting string
		refusals       int32
	}{
		{secret, "", 0}, {url.QueryEscape(secret), "true", 0}, {url.QueryEscape(secret), "", 1}, {secret, "true", 2},
	} {
		var refusals atomic.Int32
		endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if id, given, _ := r.BasicAuth(); id != "app" || given != c.takes {
				refusals.Add(1)
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			fmt.Fprint(w, "access_token=T")
		}))
		defer endpoint.Close()
		for _, of := range [][2]string{{ofOAuth, "token.endpoint.url"}, {ofBearer, "issuer.endpoint.url"}} {
			l := newLoader(nil)
			l.read(Sources{Flags: map[string]string{of[0] + of[1]: endpoint.URL, of[0] + "client.id": "app",
				of[0] + "client.secret": secret, ofOAuth + "header.urlencode": c.setting}})
			token, err := l.tokens(of[0], of[1], of[0])(t.Context())
			if n := refusals.Swap(0); token != "T" || n != c.refusals {
				t.Errorf("%s, %+v: %v after %d refusals", of[0], c, err, n)
			}
		}
	}
}

func TestSecretThatTheEndpointFailsToDecodeIsSentEncoded(t *testing.T) {
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, given, _ := r.BasicAuth()
		if _, err := url.QueryUnescape(given); err != nil {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, "access_token=T")
	}))
	defer endpoint.Close()
	if token, err := tokenOf(t, endpoint.URL, "madeup%zz"); token != "T" {
		t.Errorf("got %q, %v", token, err)
	}
}

func tokenOf(t *testing.T, endpoint, secret string) (string, error) {
	l := newLoader(nil)
	l.read(Sources{Flags: map[string]string{ofOAuth + "token.endpoint.url": endpoint, ofOAuth + "client.id": "app",
		ofOAuth + "client.secret": secret}})
	return l.tokens(ofOAuth, "token.endpoint.url", ofOAuth)(t.Context())
}

func TestCertificateOfTheTokenEndpointIsNotTakenForThatOfABroker(t *testing.T) {
	const setting = ofOAuth + "ssl.truststore.location"
	_, err := tokenOf(t, newPKI(t).web(t, issueToken), "madeup")
	expect(t, "private CA", err, setting)
	if _, isKnown := byName[setting]; !isKnown || errors.As(err, new(*tls.CertificateVerificationError)) {
		t.Errorf("the setting is known: %v; error: %#v", isKnown, err)
	}
}

func TestCertificateThatFailsItsCheckEndsTheStartWithItsRemedy(t *testing.T) {
	p := newPKI(t)
	b := broker(t, kfake.TLS(&tls.Config{Certificates: []tls.Certificate{issue("localhost", &p.ca)}}))
	head := "brokers=ssl://" + strings.Replace(b.ListenAddrs()[0], "127.0.0.1", "localhost", 1) + "\n"
	for file, want := range map[string]string{
		"ssl.ca.location=" + filepath.ToSlash(p.dir) + "/ca.pem": hostCheck + "=none",
		hostCheck + "=none": "ssl.truststore.location",
	} {
		r := load(t, kolk.Config{}, head+file)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		_, err := cluster.Open(ctx, cluster.Config{Brokers: r.Brokers, Kafka: must(r.Kafka, r.err), Log: slog.New(slog.DiscardHandler)})
		if expect(t, file, err, want); ctx.Err() != nil {
			t.Errorf("%s: the start has waited", file)
		}
	}
}

type handled http.HandlerFunc

func (h handled) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), nil
}

func TestTokenIsRenewedEarlyAndOutlivesAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issued, down := 0, false
		i := &issuer{turn: make(chan struct{}, 1), config: &clientcredentials.Config{TokenURL: "http://issuer.invalid"}}
		i.client = &http.Client{Transport: handled(func(w http.ResponseWriter, _ *http.Request) {
			if down {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			issued++
			fmt.Fprintf(w, "access_token=%d&expires_in=3600", issued)
		})}
		for _, step := range []struct {
			minutes time.Duration
			down    bool
			want    string
		}{{0, false, "1"}, {29, false, "1"}, {2, false, "2"}, {59, true, "2"}, {2, true, ""}, {0, false, "3"}} {
			<-time.After(step.minutes * time.Minute)
			down = step.down
			if got, err := i.token(context.Background()); got != step.want || kgo.IsRetryableBrokerErr(err) != (got == "") {
				t.Errorf("%+v: %q, %v", step, got, err)
			}
		}
	})
}

// bare is enough of a format to make a request for a subject that does not exist.
type bare struct{ registry.Format[string] }

func (bare) Own(s registry.Schema) (registry.Schema, string, error) { return s, "", nil }

func TestRegistryGetsItsCredentials(t *testing.T) {
	p, sent := newPKI(t), make(chan string, 10)
	url := p.web(t, func(w http.ResponseWriter, r *http.Request) {
		if user, password, ok := r.BasicAuth(); ok {
			sent <- user + " " + password
		} else {
			sent <- r.Header.Get("Authorization") + r.Header.Get("target-sr-cluster") + r.Header.Get("Confluent-Identity-Pool-Id")
		}
		http.Error(w, `{"error_code":40401}`, http.StatusNotFound)
	})
	const sasl = "security.protocol=SASL_SSL\nsasl.mechanism="
	for file, want := range map[string]string{
		"basic.auth.credentials.source=USER_INFO\nbasic.auth.user.info=a:12/madeup:":                               "a 12/madeup:",
		"schema.registry.basic.auth.user.info=a:madeup":                                                            "a madeup",
		"schema.registry.url=" + strings.Replace(url, "//", "//a:madeup@", 1):                                      "a madeup",
		sasl + "PLAIN\nbasic.auth.credentials.source=SASL_INHERIT\n" + plainModule + "username=a password=madeup;": "a madeup",
		"bearer.auth.token=madeup": "Bearer madeup",
		sasl + "OAUTHBEARER\nsasl.oauthbearer.token=madeup\nbearer.auth.credentials.source=SASL_OAUTHBEARER_INHERIT": "Bearer madeup",
		"bearer.auth.credentials.source=OAUTHBEARER\nbearer.auth.client.id=app\nbearer.auth.client.secret=madeup\nbearer.auth.scope=kafka\n" +
			"bearer.auth.logical.cluster=-c\nbearer.auth.identity.pool.id=-p\nbearer.auth.issuer.endpoint.url=" + p.web(t, issueToken): "Bearer madeup-c-p",
	} {
		r := load(t, kolk.Config{}, "schema.registry.url="+url+"\n"+file, "KOLK_SCHEMA_REGISTRY_SSL_CA_PEM="+p.files["ca.pem"])
		must(serde.Bind(t.Context(), registry.Serde[string](must(r.reg, r.err), bare{}), serde.Target{Topic: "in", Use: serde.Reads}))
		if got := <-sent; got != want || r.log != "" {
			t.Errorf("%s: sent %q, logged %s", file, got, r.log)
		}
	}
}

func TestHTTPGetsTLSUnlessTheProgramHasItsOwn(t *testing.T) {
	p := newPKI(t)
	ca := "KOLK_HTTP_SSL_CA_PEM=" + p.files["ca.pem"]
	of := func(own *tls.Config, environ ...string) *tls.Config {
		c, _, err := Load(kolk.Config{HTTP: kolk.HTTP{TLS: own}}, Sources{Environ: environ})
		return must(c, err).HTTP.TLS
	}
	client := http.Client{Transport: &http.Transport{TLSClientConfig: of(nil, ca)}}
	must(client.Get(p.web(t, http.NotFound))).Body.Close()
	if own := p.server(tls.RequireAndVerifyClientCert); of(own, ca) != own {
		t.Error("the program's configuration was replaced")
	}
	if of(nil, "KOLK_HTTP_TOKEN=madeup") != nil {
		t.Error("a token turns TLS on")
	}
}
