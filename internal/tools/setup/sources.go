package setup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/properties"
)

const maxFile = 1 << 20

var (
	// security matches the names that must not be ignored.
	security = regexp.MustCompile(`ssl|sasl|tls|secur|auth|jaas|kerberos|passw|secret|token|credential|` +
		`(key|trust)\.?store|user\.?(name|info)|protocol$|mechanism|cert|encrypt|api\.key`)
	// harmless matches what providers put into their files, and what kolk does in its own way.
	harmless = regexp.MustCompile(`^(acks|retries|enable\.idempotence|client\.dns\.lookup|group\.protocol|` +
		`config\.providers.*|(default\.)?(key|value)\.(serde|(de)?serializer))$`)
	// tuning matches settings of Java, librdkafka and Strimzi without which no connection is weaker.
	tuning = regexp.MustCompile(`^(schema\.registry\.)?(connections\.max\.reauth\.ms|` +
		`sasl\.login\.((connect|read)\.timeout\.ms|retry\.backoff(\.max)?\.ms|` +
		`refresh\.(window\.(factor|jitter)|(min\.period|buffer)\.seconds))|` +
		`sasl\.kerberos\.(service\.name|kinit\.cmd|min\.time\.before\.relogin|` +
		`ticket\.renew\.(jitter|window\.factor))|` +
		`ssl\.((key|trust)manager\.algorithm|secure\.random\.implementation)|` +
		`(sasl\.oauthbearer|bearer\.auth)\.((scope|sub)\.claim\.name|(clock\.skew|cache\.expiry\.buffer)\.seconds|` +
		`jwks\.endpoint\.(refresh|retry\.backoff(\.max)?)\.ms|(fallback\.)?username\.(claim|prefix)|` +
		`access\.token\.is\.jwt|(max\.token\.expiry|(connect|read)\.timeout)\.seconds|` +
		`http\.(retries|retry\.pause\.millis)|include\.accept\.header|enable\.metrics|config\.id))$`)
	// usualOAuth matches name=value for librdkafka's OAuth settings that ask for what kolk does.
	usualOAuth = regexp.MustCompile(`(?i)^(enable\.sasl\.oauthbearer\.unsecure\.jwt=(false|f|0)|sasl\.oauthbearer\.(` +
		`metadata\.authentication\.type=none|grant\.type=client_credentials|config=|` +
		// Only another grant type has an assertion.
		`assertion\.(algorithm=RS256|claim\.((exp|nbf)\.seconds=\d+|jti\.include=false)|[a-z.]+=)))$`)
	// usualManager matches the algorithms of Java that read the stores. Others bring CAs or keys.
	usualManager = regexp.MustCompile(`(?i)^"?(PKIX|(New)?SunX509|)"?$`)
	// ofService matches the ends of the variables that Kubernetes makes for a Service.
	ofService = regexp.MustCompile(`^_(SERVICE_(HOST|PORT(_\w+)?)|PORT(_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)?)$`)
	// showable matches unknown names that end in a word of Kafka's, and so not in a part of a secret.
	showable = regexp.MustCompile(`^([a-z]+\.)+(ms|seconds|bytes|size|id|reset|commit|records|level|class(es)?|type|` +
		`name|location|password|protocols?|providers?|algorithm|config|url|uri|keytab|principal|servers?|file|enable)$`)
	swallowed = regexp.MustCompile(`(?i)[._](password|secret|token|jaas.config|user.info|key|pem|protocol)\s*=|` +
		`(sasl\.(password|jaas\.config)|security\.protocol|(store|key)\.password|client\.secret|user\.info)[\s:]`)
	placeholder = regexp.MustCompile(`^\{\{ *\w+ *\}\}|\$\{\w+:[^}]+\}|^\$\{[A-Z_]+\}$`)
	fromEnv     = regexp.MustCompile(`\$\{env:(\w+)\}`)
	comment     = regexp.MustCompile(`\s#`)
	topicName   = regexp.MustCompile(`^topic\.([a-z.]+)$`)

	onlyJava = regexp.MustCompile(`jaas|truststore|keystore\.(type|key|certificate)|handler\.class`)
	onlyC    = regexp.MustCompile(`^(sasl\.(username|password|mechanisms|oauthbearer\.(method|client\.(id|secret)))|` +
		`ssl\.(ca|certificate|key)\.(location|pem)|metadata\.broker\.list)$`)

	dots = strings.NewReplacer("_", ".", "-", ".")
)

// Variable returns the environment variable of a setting.
func Variable(name string) string {
	return "KOLK_" + strings.ToUpper(strings.ReplaceAll(name, ".", "_"))
}

func normal(name string) string {
	return strings.TrimPrefix(dots.Replace(strings.ToLower(name)), "kolk.")
}

func (l *loader) read(from Sources) {
	env := make(map[string]string)
	for _, pair := range from.Environ {
		name, text, _ := strings.Cut(pair, "=")
		env[name] = strings.TrimSpace(text)
	}
	for _, path := range from.Files {
		l.file(path, path, env)
	}
	// The variable may hold the content of a file by mistake.
	l.file(env["KOLK_PROPERTIES"], "KOLK_PROPERTIES", env)
	for _, name := range slices.Sorted(maps.Keys(env)) {
		if strings.HasPrefix(name, "KOLK_") && name != "KOLK_PROPERTIES" && env[name] != "" && !isOfService(name, env) {
			l.add(value{name: normal(name), text: env[name], place: name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(from.Flags)) {
		if text := strings.TrimSpace(from.Flags[name]); text != "" {
			l.add(value{name: normal(name), text: text, place: "--" + name})
		}
	}
}

// isOfService reports whether Kubernetes has set a variable for a Service, such as kolk-auth.
func isOfService(name string, env map[string]string) bool {
	for i := range len(name) {
		if ofService.MatchString(name[i:]) && env[name[:i]+"_SERVICE_HOST"] != "" {
			return true
		}
	}
	return false
}

func (l *loader) file(path, place string, env map[string]string) {
	if path == "" {
		return
	}
	content, err := readText(path)
	l.check(value{place: place, name: "the file"}, err)
	all := properties.Parse(content)
	has := func(names *regexp.Regexp) bool {
		return slices.ContainsFunc(all, func(p properties.Property) bool { return names.MatchString(normal(p.Name)) })
	}
	isC := has(onlyC) && !has(onlyJava)
	for _, p := range all {
		v := value{name: normal(p.Name), text: p.Value, place: fmt.Sprintf("%s:%d", path, p.Line)}
		s, known := byName[v.name]
		known = known || harmless.MatchString(v.name) || tuning.MatchString(v.name) || showable.MatchString(v.name)
		switch {
		case !p.Assigned && (!known || p.Value == ""):
			l.fail(value{place: v.place, name: "the line"},
				"is not name=value; begin a comment with #, and end a line that continues with a backslash")
			continue
		case !utf8.ValidString(p.Value):
			// A guess at the encoding could change a password.
			v.err = errors.New("is not UTF-8; save the file as UTF-8")
		case !isC && !onlyC.MatchString(v.name):
			v.text, v.err = properties.Unescape(v.text)
		case p.Flush && s.Secret && !strings.HasSuffix(v.name, ".pem"):
			l.fail(v, "ends in a backslash; if the line continues, indent the next one; "+
				"if the backslash belongs to the value, move the value to %s", Variable(v.name))
		}
		v.text = fromEnv.ReplaceAllStringFunc(strings.TrimSpace(v.text), func(ref string) string {
			return cmp.Or(env[fromEnv.FindStringSubmatch(ref)[1]], ref)
		})
		l.add(v)
	}
}

func (l *loader) add(v value) {
	name := v.name
	s, known := byName[name]
	if !known && !showable.MatchString(name) && !tuning.MatchString(name) {
		v.name = "the name"
	}
	hasSyntax := !s.Secret || s.Name == registryURL // a password may have any character
	// Env files of Docker keep their quotes.
	if n := len(v.text) - 1; n > 0 && v.text[0] == v.text[n] && (v.text[0] == '"' || v.text[0] == '\'') {
		if hasSyntax || name == jaasConfig {
			v.text = v.text[1:n]
		} else {
			l.log.Warn("quotes count as a part of a secret; remove them if they are not", "setting", name, "place", v.place)
		}
	}
	switch {
	case hasSyntax && swallowed.MatchString(v.text):
		l.fail(v, "has another setting in its value; give each one a line, without a backslash between them")
	case known:
		if hasSyntax && comment.MatchString(v.text) {
			v.err = errors.New("has a # after its value; give a comment a line of its own")
		}
		if s.Name == "brokers" {
			_, demands, _ := cluster.ParseBrokers(v.text)
			l.schemes |= demands
		}
		l.count++
		v.order = l.count
		l.set(s.Name, v)
	case harmless.MatchString(name), usualOAuth.MatchString(name + "=" + v.text):
	case tuning.MatchString(name) && strings.HasSuffix(name, "manager.algorithm") && !usualManager.MatchString(v.text):
		l.fail(v, "must be PKIX, SunX509 or NewSunX509; give the CAs and the key in files, as docs/settings.md says")
	case tuning.MatchString(name):
		l.ignore(v)
	case security.MatchString(name):
		l.fail(v, "is no security setting that kolk knows; correct it by docs/settings.md, or remove it")
	case topicName.MatchString(name) && !strings.HasPrefix(name, "topic.metadata.") && name != "topic.blacklist":
		l.topic[strings.TrimPrefix(name, "topic.")] = v.text
	default:
		if v.name != name {
			v.name = "unknown"
		}
		l.ignore(v)
	}
}

func (l *loader) set(name string, v value) {
	if name != jaasConfig && placeholder.MatchString(v.text) {
		v.err = fmt.Errorf("has a placeholder that is not filled in; write the value, or set %s", Variable(name))
	}
	emptyCounts := name == "security.protocol" || strings.HasSuffix(name, hostCheck)
	if (v.text != "" || emptyCounts) && v.order >= l.values[name].order {
		l.values[name] = v
	}
}

// readFile returns errors without the path: people put a key where its path belongs.
func readFile(path string) (data []byte, err error) {
	f, err := os.Open(path)
	if err == nil {
		defer f.Close()
		data, err = io.ReadAll(io.LimitReader(f, maxFile+1))
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err
	}
	if len(data) > maxFile {
		err = errors.New("it is larger than 1 MiB")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot be read: %w; check the path, which counts from the working directory", err)
	}
	return data, nil
}

func readText(path string) (string, error) {
	data, err := readFile(path)
	if err != nil {
		return "", err
	}
	data, err = io.ReadAll(text.UTF8(bytes.NewReader(data)))
	return string(data), err
}

func list(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }
