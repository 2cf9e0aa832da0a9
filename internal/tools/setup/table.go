package setup

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
)

// Setting is a row of Table.
type Setting struct {
	Name    string
	Aliases []string // what other clients call it
	Help    string
	Secret  bool   // the value must not be shown, and should not be a flag
	Field   string // of kolk.Config, such as "HTTP.Listen"; empty for a setting of a client

	apply func(*kolk.Config, value) error // nil if the setting is read together with others
}

const (
	jaasConfig  = "sasl.jaas.config"
	registryURL = "schema.registry.url"
	hostCheck   = "ssl.endpoint.identification.algorithm"

	// The prefixes of the settings for the registry, and for the token endpoints of both.
	ofRegistry = "schema.registry."
	ofOAuth    = "sasl.oauthbearer."
	ofBearer   = "bearer.auth."

	ofHTTP = "http." // the built-in server, and requests to it
)

// Table has every setting.
var Table = slices.Concat(configRows, clientRows, tlsRows, saslRows, registryRows,
	prefixed(ofRegistry, tlsRows), prefixed(ofOAuth, tlsRows), prefixed(ofHTTP, tlsRows))

var configRows = []Setting{
	field("Application", "application application.id", "name of the application"),
	{
		Field: "Brokers", Name: "brokers", Aliases: []string{"bootstrap.servers", "metadata.broker.list"},
		Help: "addresses of some brokers",
	},
	field("StateDir", "state.dir", "directory of the local stores"),
	field("Guarantee", "guarantee processing.guarantee", "exactly_once or at_least_once"),
	field("CommitEvery", "commit.every commit.interval.ms", "time between commits"),
	field("CheckpointEvery", "checkpoint.every", "time between checkpoints"),
	field("Workers", "workers num.stream.threads", "number of goroutines that run tasks"),
	field("Memory", "memory", "size of the memory for all stores"),
	field("Standbys", "standbys num.standby.replicas", "number of standbys of each task"),
	field("InstanceID", "instance.id group.instance.id", "id of a static member of the group"),
	field("SessionTimeout", "session.timeout session.timeout.ms", "time that the group waits for a silent instance"),
	field("TransactionTimeout", "transaction.timeout transaction.timeout.ms", "time that a transaction may stay open"),
	field("CloseTimeout", "close.timeout", "time that a stop may take"),
	field("InternalTopics.Replicas", "replication.factor", "replicas of internal topics"),
	field("MaxIdle", "max.idle max.task.idle.ms", "time to wait for an input without records, or -1"),
	field("MaxAhead", "max.ahead", "time by which a record may be ahead of the clock"),
	field("CloseIdle", "close.idle", "time without records after which windows close"),
	field("OnDecodeError", "on.decode.error", policies),
	field("OnProcessError", "on.process.error", policies),
	field("OnProduceError", "on.produce.error", policies),
	field("SkipRecords", "skip.records", "poison records, as topic/partition@offset"),
	field("SharedOutputs", "shared.outputs", "topics that other kolk applications may write too"),
	field("MinFreeDisk", "min.free.disk", "size that must stay free on the disk"),
	field("Rack", "rack client.rack", "rack of this instance"),
	field("AllowMovedOffsets", "allow.moved.offsets", "true accepts state that does not fit the offsets"),
	field("AllowDroppedFields", "allow.dropped.fields", "true accepts the loss of stored JSON fields, for a rollback"),
	field("HTTP.Listen", "http.listen", "address of the built-in server"),
	field("HTTP.URL", "http.url", "where other instances reach this one"),
	field("HTTP.Token", "http.token", "token of the built-in server").secret(),
	field("HTTP.MetricsToken", "http.metrics.token", "token that reads only /metrics").secret(),
	field("HTTP.WriteToken", "http.write.token", "token that allows changes of state over HTTP").secret(),
	field("HTTP.CopyStores", "http.copy.stores", "true lets new replicas copy their stores from other instances"),
	field("HTTP.LogKeys", "http.log.keys", "true logs the keys of queries"),
	field("HTTP.ShowRecords", "http.show.records", "who sees records on the page: auto, always or never"),
}

var clientRows = []Setting{
	row("security.protocol", "PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"),
	option(kgo.ClientID, "client.id", "id of all clients, as for quotas"),
	option(func(c kgo.CompressionCodec) kgo.Opt { return kgo.ProducerBatchCompression(c) },
		"compression.type compression.codec", codecs),
	option(kgo.ProducerLinger, "linger.ms", "time that a batch waits for more records"),
	option(cluster.MaxRequestSize, "max.request.size message.max.bytes", "bytes of the largest batch and request"),
	option(kgo.FetchMaxBytes, "fetch.max.bytes", "bytes of a fetch"),
	option(kgo.FetchMaxPartitionBytes, "max.partition.fetch.bytes", "bytes of a fetch for one partition"),
}

var tlsRows = []Setting{
	row("ssl.truststore.location ssl.ca.location", "file of the trusted CAs, or a directory of such files"),
	row("ssl.truststore.certificates ssl.ca.pem", "the trusted CAs, as PEM"),
	row("ssl.truststore.password", "password of the trust store").secret(),
	row("ssl.truststore.type", "JKS, PKCS12 or PEM; the content decides"),
	row("ssl.keystore.location", "file with the client's key and certificate"),
	row("ssl.keystore.password", "password of the key store").secret(),
	row("ssl.keystore.type", "JKS, PKCS12 or PEM; the content decides"),
	row("ssl.certificate.location", "file of the client's certificate"),
	row("ssl.keystore.certificate.chain ssl.certificate.pem", "the client's certificate, as PEM"),
	row("ssl.key.location", "file of the client's key"),
	row("ssl.keystore.key ssl.key.pem", "the client's key, as PEM").secret(),
	row("ssl.key.password", "password of the key").secret(),
	row(hostCheck, "https checks the server's name; none does not"),
	row("enable.ssl.certificate.verification", "false accepts every server"),
	row("ssl.protocol", "TLS, TLSv1.2 or TLSv1.3; the newest enabled version is used"),
	row("ssl.enabled.protocols", "TLSv1.2, TLSv1.3, or both"),
	row("ssl.cipher.suites", "cipher suites, by their IANA names"),
}

var saslRows = []Setting{
	row("sasl.mechanism sasl.mechanisms", "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER"),
	row("sasl.username", "user for PLAIN and SCRAM"),
	row("sasl.password", "password for PLAIN and SCRAM").secret(),
	row("sasl.tokenauth", "true if user and password are a delegation token"),
	row(jaasConfig, "login module with its options").secret(),
	row("sasl.login.callback.handler.class", "Kafka's or Strimzi's handler for OAUTHBEARER"),
	row("sasl.client.callback.handler.class", "refused, unless the program sets the mechanism"),
	row(ofOAuth+"method", "oidc"),
	row(ofOAuth+"token.endpoint.url", "URL that issues tokens, or a file: URL of a token"),
	row(ofOAuth+"client.id "+ofOAuth+"client.credentials.client.id", "client at the token endpoint"),
	row(ofOAuth+"client.secret "+ofOAuth+"client.credentials.client.secret", "secret of that client").secret(),
	row(ofOAuth+"header.urlencode", "true tries id and secret URL-encoded first"),
	row(ofOAuth+"scope", "scope of the token"),
	row(ofOAuth+"audience", "audience of the token"),
	row(ofOAuth+"token", "a fixed token").secret(),
	row(ofOAuth+"extensions", "name=value, with commas between them"),
}

var registryRows = []Setting{
	row(registryURL, "URLs of the registry's servers").secret(),
	row("basic.auth.credentials.source", "USER_INFO, URL or SASL_INHERIT"),
	row("basic.auth.user.info", "user:password").secret(),
	row(ofBearer+"credentials.source", "STATIC_TOKEN, OAUTHBEARER or SASL_OAUTHBEARER_INHERIT"),
	row(ofBearer+"token", "a fixed token").secret(),
	row(ofBearer+"issuer.endpoint.url", "URL that issues tokens"),
	row(ofBearer+"client.id", "client at that URL"),
	row(ofBearer+"client.secret", "secret of that client").secret(),
	row(ofBearer+"scope", "scope of the token"),
	row(ofBearer+"logical.cluster", "id of the registry in Confluent Cloud"),
	row(ofBearer+"identity.pool.id", "identity pool in Confluent Cloud"),
}

var byName = func() map[string]Setting {
	all := make(map[string]Setting)
	for _, s := range Table {
		for _, name := range append([]string{s.Name}, s.Aliases...) {
			all[name] = s
		}
	}
	for _, s := range registryRows[1:] {
		all[ofRegistry+s.Name] = s
	}
	all["https.ca.location"], all["https.ca.pem"] = all[ofOAuth+"ssl.ca.location"], all[ofOAuth+"ssl.ca.pem"]
	return all
}()

// row takes the name and its aliases with spaces between them.
func row(names, help string) Setting {
	all := strings.Fields(names)
	return Setting{Name: all[0], Aliases: all[1:], Help: help}
}

func (s Setting) secret() Setting {
	s.Secret = true
	return s
}

func prefixed(prefix string, rows []Setting) (all []Setting) {
	for _, s := range rows {
		with := Setting{Name: prefix + s.Name, Help: s.Help, Secret: s.Secret}
		for _, alias := range s.Aliases {
			with.Aliases = append(with.Aliases, prefix+alias)
		}
		all = append(all, with)
	}
	return all
}
