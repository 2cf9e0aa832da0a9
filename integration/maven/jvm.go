package maven

// QuickJVM returns options that save CPU time in a JVM that lives for minutes at most. They lower its
// peak speed, so a benchmark of throughput must not use them.
func QuickJVM() []string {
	return []string{
		"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-XX:MetaspaceSize=128m", // otherwise loading classes causes full collections
		"-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote",
		"-XX:+IgnoreUnrecognizedVMOptions", "-XX:+UseTransparentHugePages", // only Linux knows the latter
	}
}
