package maven

// KeepCompilerThreads is an option for a JVM whose CPU time is measured without its JIT compiler.
// Linux has no figure for a thread that has ended, so its time could not be left out.
const KeepCompilerThreads = "-XX:-UseDynamicNumberOfCompilerThreads"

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
