package setup

import (
	"encoding/binary"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// Every secret in these tests has the word "madeup".
const (
	plainModule = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
	javaFile    = "bootstrap.servers=a:9092,b:9092\nsecurity.protocol=SASL_SSL\nstate.dir=/srv/café\n" +
		plainModule + "username='app' password='madeup/+x=';\nsasl.mechanism=PLAIN\nclient.dns.lookup=use_all_dns_ips\n" +
		"session.timeout.ms=45000\nacks=all\nschema.registry.url=https://registry.invalid\nbasic.auth.user.info=app:madeup\n"
	cFile = "metadata.broker.list=a:9092,b:9092\nsecurity.protocol=sasl_ssl\nsasl.mechanisms=PLAIN\nsasl.username=app\n" +
		"state.dir=/srv/café\nsasl.password=madeup/+x=\nsession.timeout.ms=45000\nschema.registry.url=https://app:madeup@registry.invalid\n"
)

type result struct {
	kolk.Config
	reg *registry.Registry
	log string
	err error
}

func load(t *testing.T, c kolk.Config, file string, env ...string) (r result) {
	t.Helper()
	path, log := filepath.Join(t.TempDir(), "client.properties"), new(strings.Builder)
	must(0, os.WriteFile(path, []byte(file), 0o600))
	c.Logger = slog.New(slog.NewTextHandler(log, nil))
	r.Config, r.reg, r.err = Load(c, Sources{Files: []string{path}, Environ: env})
	r.Logger, r.log = nil, log.String()
	if shown := fmt.Sprint(r.err, r.log); strings.Contains(shown, "madeup") {
		t.Errorf("%q shows a secret: %s", file, shown)
	}
	return r
}

// expect checks that err has the text, and no secret. An empty text stands for no error.
func expect(t *testing.T, what string, err error, want string) {
	t.Helper()
	if text := fmt.Sprint(err); (err == nil) != (want == "") || !strings.Contains(text, want) || strings.Contains(text, "madeup") {
		t.Errorf("%.300s: got %v, want %q", what, err, want)
	}
}

func TestFilesAsPeopleSaveThemGiveTheSameConfig(t *testing.T) {
	replace := func(pairs ...string) func(string) string { return strings.NewReplacer(pairs...).Replace }
	separator := func(with string) func(string) string {
		return func(s string) (out string) {
			for line := range strings.Lines(s) {
				out += strings.Replace(line, "=", with, 1)
			}
			return out
		}
	}
	for name, change := range map[string]func(string) string{
		"clean": replace(), "CRLF": replace("\n", "\r\n"), "CR": replace("\n", "\r"), "no last newline": strings.TrimSpace,
		"byte order mark": func(s string) string { return "\ufeff" + s },
		"UTF-16": func(s string) string {
			return string(must(binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+s)))))
		},
		"Latin-1 in a comment": replace("\n", "\n# caf\xe9\n"), "concatenated": replace("\n", "\n\ufeff"),
		"spaces":    replace("\n", " \t\n\n  ", ",", " , "),
		"comments":  replace("\n", "\n# sasl.password=old\\\n  ! too\n"),
		"continued": replace(",", ",\\\r\n  ", " ", " \\ \n\t", "madeup", "made\\\n  up"),
		"spaced":    separator(" = "), "colon": separator(": "), "tab": separator("\t"), "no-break space": separator("\u00a0=\u00a0"),
		"quotes": replace("45000", `"45000"`), "scheme": replace("a:9092", "SASL_SSL://a:9092"),
	} {
		for _, file := range []string{javaFile, cFile} {
			r := load(t, kolk.Config{}, change(file))
			if r.err != nil || r.log != "" || r.reg == nil || must(cluster.ProtocolOf(r.Kafka)) != cluster.TLS|cluster.SASL {
				t.Fatalf("%s: %v, %+v", name, r.err, r)
			}
			cl := must(kgo.NewClient(r.Kafka...))
			_, login, _ := cl.OptValue(kgo.SASL).([]sasl.Mechanism)[0].Authenticate(t.Context(), "")
			cl.Close()
			r.Kafka = nil
			want := kolk.Config{Brokers: []string{"a:9092", "b:9092"}, StateDir: "/srv/café", SessionTimeout: 45 * time.Second}
			if !reflect.DeepEqual(r.Config, want) || string(login) != "\x00app\x00madeup/+x=" {
				t.Errorf("%s: %+v, %q", name, r.Config, login)
			}
		}
	}
}

func TestValueInLatin1IsRefused(t *testing.T) {
	for _, file := range []string{javaFile, cFile} {
		for _, text := range []string{"é", "madeup"} {
			r := load(t, kolk.Config{}, strings.Replace(file, text, "madeup\xe9", 1))
			expect(t, text, r.err, "is not UTF-8; save the file as UTF-8")
		}
	}
}

func TestMangledFileShowsNoSecretAndIsNeverPlaintext(t *testing.T) {
	step := tier.Pick(23, 1)
	for _, file := range []string{javaFile, cFile} {
		for i := 0; i < len(file); i += step {
			for _, rest := range []string{file[i+1:], "\n" + file[i:], `\` + file[i:], " " + file[i+1:]} {
				r := load(t, kolk.Config{}, file[:i]+rest)
				// The application logs fields of its Config.
				if r.err == nil && (must(cluster.ProtocolOf(r.Kafka)) != cluster.TLS|cluster.SASL || strings.Contains(fmt.Sprint(r.Config), "madeup")) {
					t.Errorf("%q: %+v", file[:i]+rest, r.Config)
				}
			}
		}
	}
}

func TestWrongSettingsAreNamed(t *testing.T) {
	const sasl = "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n"
	for _, c := range [][2]string{
		{"\nssl.crl.location=x", "client.properties:2: ssl.crl.location is no security setting"},
		{"securty.protocol=SSL", "no security setting"}, {"producer.security.protocol=SSL", "no security setting"},
		{"security.protocol=", "must be one of"}, {"security.protocol=SASL", "must be one of"},
		{"security.protocol=SSL # prod", "a line of its own"},
		{"acks=all\\\nsecurity.protocol=SSL", "another setting in its value"},
		{"brokers=SASL_SSL://a:1\nbrokers=b:1", "sasl.mechanism is missing"},
		{"brokers=SASL_SSL://a:1", "sasl.mechanism is missing"},
		{"brokers=SASL_SSL://a:1\nsecurity.protocol=SASL_PLAINTEXT", "weaker than the scheme SASL_SSL"},
		{"brokers=app:madeup@a:1", "host:port"}, {"brokers=EXTERNAL://a:1", "unknown scheme"},
		{"sasl.password=madeup", "needs security.protocol"}, {"ssl.ca.location=x", "needs security.protocol"},
		{sasl + "sasl.username=a", "KOLK_SASL_PASSWORD"}, {sasl + "sasl.password=madeup\\\nacks=all", "ends in a backslash"},
		{sasl + "sasl.password=${file:/x:madeup}", "placeholder"}, {sasl + "sasl.password=${env:UNSET}", "placeholder"},
		{sasl + plainModule + "username=a madeup=b;", "unknown option, number 2"},
		{sasl + plainModule + "username=“a” password=“madeup”;", "check the quotes"},
		{"security.protocol=SSL\nssl.key.location=madeup", "cannot be read"},
		{"schema.registry.url=registry.invalid\nbasic.auth.user.info=a:madeup", "no scheme"},
		{"schema.registry.url=https://a:12/madeup@registry.invalid", "escape the password"},
		{`state.dir=C:\state`, "no escape"}, {"memory=1,5GB", "a size"}, {"commit.every=100", "with its unit"},
		{"session.timeout.ms=45.000", "whole number"}, {"replication.factor=65539", "0 to 32767"},
		{"on.decode.error=dead-letter:", policies}, {"linger.ms=100000000", "client refuses"},
		{strings.Repeat("#", maxFile+1), "larger than 1 MiB"},
	} {
		expect(t, c[0], load(t, kolk.Config{}, c[0]).err, c[1])
	}
	expect(t, "variable", load(t, kolk.Config{}, "", "KOLK_TLS=true").err, "KOLK_TLS")
	expect(t, "content as path", load(t, kolk.Config{}, "", "KOLK_PROPERTIES=sasl.password=madeup").err, "cannot be read")
}

func TestDoubtfulSettingIsLogged(t *testing.T) {
	r := load(t, kolk.Config{Application: "shop"}, "group.id=other\nsecurity.protocol=PLAINTEXT\nsasl.password=madeup\nhttp.token='madeup'", "KOLK_WORKRES=2")
	for _, want := range []string{"group.id", "sasl.password", "KOLK_WORKRES", "quotes count"} {
		if !strings.Contains(r.log, want) || r.Application != "shop" {
			t.Errorf("%s: %+v", want, r)
		}
	}
}

func TestNamesThatOnlyLookLikeSecurityDoNotStopTheStart(t *testing.T) {
	const oauth = "security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token=madeup\n"
	const module = "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
	for line, name := range map[string]string{
		"sasl.login.connect.timeout.ms=15000":                        "sasl.login.connect.timeout.ms",
		"sasl.login.refresh.window.factor=0.8":                       "sasl.login.refresh.window.factor",
		"sasl.oauthbearer.header.urlencode=true":                     "sasl.oauthbearer.header.urlencode",
		"ssl.trustmanager.algorithm=PKIX":                            "ssl.trustmanager.algorithm",
		"schema.registry.bearer.auth.cache.expiry.buffer.seconds=60": "cache.expiry.buffer.seconds",
		module + `oauth.username.claim="madeup";`:                    "username.claim",
		module + `oauth.access.token.is.jwt="false";`:                "access.token.is.jwt",
	} {
		if r := load(t, kolk.Config{}, oauth+line); r.err != nil || !strings.Contains(r.log, name) {
			t.Errorf("%s: %v, logged %q", line, r.err, r.log)
		}
	}
	var service []string
	for _, end := range strings.Fields("SERVICE_HOST SERVICE_PORT SERVICE_PORT_TLS PORT PORT_80_TCP PORT_80_TCP_PROTO PORT_53_UDP_ADDR") {
		service = append(service, "KOLK_AUTH_EVENTS_"+end+"=x", "KOLK_"+end+"=x")
	}
	if r := load(t, kolk.Config{}, "", service...); r.err != nil || r.log != "" {
		t.Errorf("the variables of a Service: %v, logged %q", r.err, r.log)
	}
	expect(t, "beside a Service", load(t, kolk.Config{}, "", append(service, "KOLK_AUTH_EVENTS_TOKEN=madeup")...).err, "no security setting")
	for _, line := range []string{"ssl.trustmanager.algorithm=Spiffe", "schema.registry.ssl.keymanager.algorithm=Spiffe"} {
		expect(t, line, load(t, kolk.Config{}, line).err, "must be PKIX")
	}
	expect(t, "misspelt", load(t, kolk.Config{}, "ssl.truststore.loaction=x").err, "no security setting")
}

func TestOAuthSettingsPassOnlyIfTheyAskForWhatKolkDoes(t *testing.T) {
	for name, values := range map[string][2]string{
		"enable.sasl.oauthbearer.unsecure.jwt":   {"false", "true"},
		ofOAuth + "metadata.authentication.type": {"none", "other"},
		ofOAuth + "grant.type":                   {"client_credentials", "urn:ietf:params:oauth:grant-type:jwt-bearer"},
		ofOAuth + "assertion.file":               {"", "jwt"},
	} {
		if err := load(t, kolk.Config{}, name+"="+values[0]).err; err != nil {
			t.Errorf("%s: %v", name, err)
		}
		expect(t, name, load(t, kolk.Config{}, name+"="+values[1]).err, "no security setting")
	}
}

func TestLongListOfExtensionsIsNotCopiedForEachElement(t *testing.T) {
	l, value := newLoader(nil), value{text: "a=b" + strings.Repeat(",c", 50_000), order: 1}
	l.values[ofOAuth+"extensions"] = value
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	got := l.extensions()
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; got["a"] != value.text[2:] || used > 10e6 {
		t.Errorf("%.20q after %d bytes", got, used)
	}
}

func TestLaterPlacesWin(t *testing.T) {
	t.Chdir(t.TempDir())
	must(0, os.WriteFile("a", []byte("application.id=a\nclient.rack=a\nprocessing.guarantee=at_least_once\nmax.task.idle.ms=-1\n"+
		"commit.interval.ms=0\nreplication.factor=-1\ntopic.min.insync.replicas=2"), 0o600))
	must(0, os.WriteFile("b", []byte("rack=b\nkolk.memory=1GB\nclose.idle=1m"), 0o600))
	defaults := kolk.Config{Application: "x", StateDir: "x", InternalTopics: kolk.InternalTopics{Replicas: 3, Config: map[string]string{"x": "y"}}}
	got, reg, err := Load(defaults, Sources{
		Files: []string{"a", ""}, Flags: map[string]string{"num-stream-threads": "4"},
		Environ: []string{"KOLK_PROPERTIES=b", "KOLK_MEMORY=512Mi", "KOLK_WORKERS=2", "KOLK_STATE_DIR=", "KOLK_HTTP_LOG_KEYS=Yes",
			"KOLK_SKIP_RECORDS=in/0@1, in/1@2", "KOLK_ON_DECODE_ERROR=dead-letter:Bad_ones", "KOLK_ON_PROCESS_ERROR=Skip", "RACK=no"},
	})
	want := kolk.Config{Application: "a", StateDir: "x", Rack: "b", Memory: 512 << 20, Workers: 4, Guarantee: kolk.AtLeastOnce,
		MaxIdle: -1, CommitEvery: time.Millisecond, CloseIdle: time.Minute, HTTP: kolk.HTTP{LogKeys: true},
		SkipRecords: []string{"in/0@1", "in/1@2"}, OnDecodeError: topology.DeadLetter("Bad_ones"), OnProcessError: topology.Skip,
		InternalTopics: kolk.InternalTopics{Config: map[string]string{"x": "y", "min.insync.replicas": "2"}}}
	if !reflect.DeepEqual(got, want) || reg != nil || len(defaults.InternalTopics.Config) != 1 {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestEveryFieldOfConfigHasAVariable(t *testing.T) {
	others := strings.Fields("Logger KafkaLogger Hooks Kafka HTTP.TLS HTTP.Authorize HTTP.Transport InternalTopics.Config")
	var walk func(prefix string, of reflect.Type, index []int)
	walk = func(prefix string, of reflect.Type, index []int) {
		for f := range of.Fields() {
			path, index := prefix+f.Name, slices.Concat(index, f.Index)
			switch i := slices.IndexFunc(Table, func(s Setting) bool { return s.Field == path }); {
			case i >= 0:
				if !slices.ContainsFunc([]string{"1", "1s", "skip", "at_least_once"}, func(text string) bool {
					c, _, _ := Load(kolk.Config{}, Sources{Environ: []string{Variable(Table[i].Name) + "=" + text}})
					return !reflect.ValueOf(c).FieldByIndex(index).IsZero()
				}) {
					t.Errorf("%s does not set %s", Table[i].Name, path)
				}
			case f.Type.Kind() == reflect.Struct:
				walk(path+".", f.Type, index)
			case !slices.Contains(others, path):
				t.Errorf("Config.%s needs a row in table.go; then run these tests with -update", path)
			}
		}
	}
	walk("", reflect.TypeFor[kolk.Config](), nil)
}

var update = flag.Bool("update", false, "write the table of docs/settings.md")

func TestPageListsEverySetting(t *testing.T) {
	const path, mark = "../../../docs/settings.md",
		"<!-- The rest is generated: go test ./internal/tools/setup -run Page -update -->\n"
	page := string(must(os.ReadFile(path)))
	want, _, _ := strings.Cut(page, mark)
	want += mark
	for i, rows := range [][]Setting{configRows, clientRows, tlsRows, saslRows, registryRows} {
		want += "\n| " + []string{"Application", "Kafka clients", "TLS", "SASL", "Registry"}[i] + " | Meaning |\n|---|---|\n"
		for _, s := range rows {
			want += fmt.Sprintf("| `%s` | %s |\n", strings.Join(append([]string{s.Name}, s.Aliases...), "`, `"), s.Help)
		}
	}
	if *update {
		must(0, os.WriteFile(path, []byte(want), 0o644))
	} else if page != want {
		t.Error("docs/settings.md is out of date; run this test with -update")
	}
}
