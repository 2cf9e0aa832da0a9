package kafka

import "fmt"

// User is the name, and the password, with which SASL/PLAIN lets a client in at Node.SASLAddr.
// Users of SCRAM-SHA-512, and all ACLs, are created at Node.Addr, whose clients may do everything.
const User = "tester"

// addSASL adds a listener with SASL, and an authorizer, to the node's properties.
func (n *Node) addSASL(props map[string]string, port int) {
	const listener, modules = "listener.name.sasl_plaintext.", "org.apache.kafka.common.security."
	n.SASLAddr = fmt.Sprintf("127.0.0.1:%d", port)
	props["listeners"] += ",SASL_PLAINTEXT://" + n.SASLAddr
	props["advertised.listeners"] += ",SASL_PLAINTEXT://" + n.SASLAddr
	props["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"
	props["sasl.enabled.mechanisms"] = "PLAIN,SCRAM-SHA-512"
	props[listener+"plain.sasl.jaas.config"] = fmt.Sprintf("%splain.PlainLoginModule required user_%s=%[2]q;", modules, User)
	props[listener+"scram-sha-512.sasl.jaas.config"] = modules + "scram.ScramLoginModule required;"
	props["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	props["super.users"] = "User:ANONYMOUS"
}
