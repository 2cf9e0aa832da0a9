package verbs

// These lists say which flags keep their value if the program has one of the same name: see claim.
// They are closed. A new flag needs no entry, and then gives way to the program's.

// The keys that are no path of a command.
const (
	ofRoot        = ""
	ofAllCommands = "*"
)

// firstFlags has, by command, the flags of 0.4.0, and those of the command that 0.5.0 has added.
var firstFlags = map[string]string{
	ofRoot: "create from listen skip url state version",
	ofAllCommands: `output properties log-level application brokers state-dir guarantee commit-every
		checkpoint-every workers memory standbys instance-id session-timeout transaction-timeout
		close-timeout replication-factor max-idle max-ahead close-idle on-decode-error
		on-process-error on-produce-error skip-records shared-outputs min-free-disk rack
		allow-moved-offsets http-listen http-url http-log-keys security-protocol client-id
		compression-type linger-ms max-request-size fetch-max-bytes max-partition-fetch-bytes
		ssl-truststore-location ssl-truststore-certificates ssl-truststore-type
		ssl-keystore-location ssl-keystore-type ssl-certificate-location
		ssl-keystore-certificate-chain ssl-key-location ssl-endpoint-identification-algorithm
		enable-ssl-certificate-verification ssl-protocol ssl-enabled-protocols ssl-cipher-suites
		sasl-mechanism sasl-username sasl-tokenauth sasl-login-callback-handler-class
		sasl-client-callback-handler-class sasl-oauthbearer-method
		sasl-oauthbearer-token-endpoint-url sasl-oauthbearer-client-id
		sasl-oauthbearer-header-urlencode sasl-oauthbearer-scope sasl-oauthbearer-audience
		sasl-oauthbearer-extensions basic-auth-credentials-source bearer-auth-credentials-source
		bearer-auth-issuer-endpoint-url bearer-auth-client-id bearer-auth-scope
		bearer-auth-logical-cluster bearer-auth-identity-pool-id
		schema-registry-ssl-truststore-location schema-registry-ssl-truststore-certificates
		schema-registry-ssl-truststore-type schema-registry-ssl-keystore-location
		schema-registry-ssl-keystore-type schema-registry-ssl-certificate-location
		schema-registry-ssl-keystore-certificate-chain schema-registry-ssl-key-location
		schema-registry-ssl-endpoint-identification-algorithm
		schema-registry-enable-ssl-certificate-verification schema-registry-ssl-protocol
		schema-registry-ssl-enabled-protocols schema-registry-ssl-cipher-suites
		sasl-oauthbearer-ssl-truststore-location sasl-oauthbearer-ssl-truststore-certificates
		sasl-oauthbearer-ssl-truststore-type sasl-oauthbearer-ssl-keystore-location
		sasl-oauthbearer-ssl-keystore-type sasl-oauthbearer-ssl-certificate-location
		sasl-oauthbearer-ssl-keystore-certificate-chain sasl-oauthbearer-ssl-key-location
		sasl-oauthbearer-ssl-endpoint-identification-algorithm
		sasl-oauthbearer-enable-ssl-certificate-verification sasl-oauthbearer-ssl-protocol
		sasl-oauthbearer-ssl-enabled-protocols sasl-oauthbearer-ssl-cipher-suites
		http-ssl-truststore-location http-ssl-truststore-certificates http-ssl-truststore-type
		http-ssl-keystore-location http-ssl-keystore-type http-ssl-certificate-location
		http-ssl-keystore-certificate-chain http-ssl-key-location
		http-ssl-endpoint-identification-algorithm http-enable-ssl-certificate-verification
		http-ssl-protocol http-ssl-enabled-protocols http-ssl-cipher-suites`,
	"backfill":           "allow-erased-history allow-missing-history execute max-pause no-save save send-past start",
	"describe":           "format",
	"dev":                "listen partitions schema serve topic",
	"dlq dismiss":        "except execute show state topic",
	"dlq list":           "except show state topic",
	"dlq replay":         "by-key except execute show state topic",
	"doctor":             "abort execute role",
	"dualrun compare":    "execute max-pause max-records show stream table tolerance wait",
	"dualrun cutover":    "back execute max-pause resend wait",
	"dualrun start":      "convert execute from max-pause savepoint sole-writer wait",
	"explain":            "end show since start tolerance until zone",
	"pause":              "at execute no-drain reason wait",
	"reconcile":          "column dates decimal end file header show since start store table tolerance topic until zone",
	"reset":              "dead-letters delete execute from keep",
	"resume":             "execute",
	"run":                "create from listen skip url state",
	"savepoint catch-up": "execute",
	"savepoint create":   "execute max-pause retired wait",
	"savepoint inspect":  "rows",
	"savepoint restore":  "allow-empty assume-partitions by-key convert execute from retire rows",
	"state erase":        "all-stores execute expect instance partition reason rows-gone wait window",
	"state get":          "at changelog from instance limit to",
	"state scan":         "changelog from instance limit prefix to",
	"state set":          "execute expect instance partition reason wait window",
	"state top":          "changelog instance limit",
	"state verify":       "show",
	"status":             "all instance timeout watch",
	"topics":             "acls partitions",
}

// flagsAddedIn050 has the flags that 0.5.0 has added to commands of 0.4.0.
var flagsAddedIn050 = map[string]string{
	ofRoot:            "allow-future until-end",
	ofAllCommands:     "allow-dropped-fields http-copy-stores http-show-records",
	"dev":             "end",
	"dualrun compare": "store stores",
	"dualrun cutover": "show store stores tolerance",
	"plan":            "sinks",
	"run":             "allow-future until-end",
	"state erase":     "except",
}
